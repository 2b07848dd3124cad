"""A killed tool leaks its staging directory only until the next run."""

import subprocess
import sys
from pathlib import Path

from samyama._base.directory import staged_file

WRITER = """
import pathlib, sys
from samyama._base.directory import staged_file
with staged_file(pathlib.Path(sys.argv[1])):
    input("started\\n")
"""


def test_only_the_directories_of_dead_processes_are_deleted(tmp_path: Path) -> None:
    command = [sys.executable, "-c", WRITER, str(tmp_path / "killed")]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as writer:
        assert writer.stdout is not None
        writer.stdout.readline()
        with staged_file(tmp_path / "first"):
            assert any(tmp_path.glob("*/*/killed"))
        writer.kill()
    assert any(tmp_path.glob("*/*/killed"))
    with staged_file(tmp_path / "second"):
        pass
    assert {path.name for path in tmp_path.iterdir()} == {"first", "second"}

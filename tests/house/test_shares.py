"""A file of tests that takes more than its share ends the run of the whole suite with a sentence."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest
from tests.paths import ROOT

PLUGIN = """
from tests.shares import Shares

def pytest_configure(config):
    config.pluginmanager.register(Shares(), "shares")
"""
#: Test files, and how many rounds of work each does.
WORK = "def test_it():\n    assert sum(i * i % 7 for i in range({rounds})) > 0\n"


@pytest.mark.parametrize(("rounds", "code", "workers"), [(3_000_000, 1, 2), (150_000, 0, 0)])
def test_one_file_that_takes_too_much(tmp_path: Path, rounds: int, code: int, workers: int) -> None:
    (tmp_path / "pytest.ini").write_text("[pytest]\ntestpaths = suite\n")
    suite = tmp_path / "suite"
    suite.mkdir()
    (suite / "conftest.py").write_text(PLUGIN)
    # With this many, a file whose processor time is measured three times too high is still within its share.
    for number in range(30):
        (suite / f"test_{number}.py").write_text(WORK.format(rounds=150_000))
    (suite / "test_large.py").write_text(WORK.format(rounds=rounds))
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "xdist", "-n", str(workers)],
        cwd=tmp_path,
        env={"PYTHONPATH": str(ROOT), "PATH": "", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
    )
    assert done.returncode == code, done.stdout
    assert "slowest files" in done.stdout
    assert ("suite/test_large.py takes" in done.stdout) == bool(code)

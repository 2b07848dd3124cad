"""The demo runs with piped output and cleans up after itself."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.cluster


def test_the_demo_succeeds_and_cleans_up() -> None:
    result = subprocess.run(
        [sys.executable, "-m", "samyama", "demo"],
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert result.returncode == 0, result.stdout[-3000:] + result.stderr[-1000:]
    assert "\x1b" not in result.stdout, "a pipe gets plain text"
    assert "missing now: 0, duplicated: 0" in result.stdout
    assert not result.stderr, result.stderr
    for pid in re.findall(r"│ \d+\s+│ (\d+)\s+│ 127", result.stdout):
        assert not Path(f"/proc/{pid}/cmdline").exists(), f"process {pid} still runs"

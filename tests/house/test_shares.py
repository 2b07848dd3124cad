"""A file of tests that takes more than its share ends the run of the whole suite with a sentence."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest
from tests.paths import ROOT

PLUGIN = """
import gc

from tests.shares import Shares

def pytest_configure(config):
    # One full collection takes as long as several of these files.
    gc.disable()
    config.pluginmanager.register(Shares(), "shares")
"""
#: A test that takes a given processor time, whatever the speed and the load of the machine.
WORK = """
import time

def test_it():
    until_s = time.process_time() + {work_s}
    while time.process_time() < until_s:
        pass
"""
SMALL_S = 0.04


@pytest.mark.parametrize(("work_s", "code", "workers"), [(0.6, 1, 2), (SMALL_S, 0, 0)])
def test_one_file_that_takes_too_much(
    tmp_path: Path, work_s: float, code: int, workers: int
) -> None:
    (tmp_path / "pytest.ini").write_text("[pytest]\ntestpaths = suite\n")
    suite = tmp_path / "suite"
    suite.mkdir()
    (suite / "conftest.py").write_text(PLUGIN)
    # With this many, a file whose processor time is measured three times too high is still within its share.
    for number in range(30):
        (suite / f"test_{number}.py").write_text(WORK.format(work_s=SMALL_S))
    (suite / "test_large.py").write_text(WORK.format(work_s=work_s))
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

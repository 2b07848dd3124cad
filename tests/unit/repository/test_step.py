"""`make verify` runs through ``tools/step.py``, so that program must never hide a failure."""

from pathlib import Path

import pytest
from tools import step


@pytest.mark.parametrize("failure", ["exit 3", "kill -9 $$"])
def test_one_failure_fails_the_run(failure: str, capsys: pytest.CaptureFixture[str]) -> None:
    steps = ["A", "echo", "hidden", "--and", "B", "sh", "-c", f"echo reason >&2; {failure}"]
    assert step.main([*steps, "--and", "--show", "C", "printf", r"bar\rshown"]) == 1
    output = capsys.readouterr().out
    assert all(text in output for text in ("A: done", "reason", "B: FAILED", "shown")), output
    assert not any(text in output for text in ("hidden", "bar")), output


def test_failed_tests_are_named_last(capsys: pytest.CaptureFixture[str]) -> None:
    failures = ["FAILED tests/test_a.py::test_b - Timeout: waited 9 s", "log::torn --- FAILED"]
    output = "\n".join(["ERROR node 2 refused", *failures])
    assert step.main(["A", "sh", "-c", f"echo '{output}'; exit 1", "--and", "B", "true"]) == 1
    last = capsys.readouterr().out.splitlines()[-3:]
    assert last[0].endswith("B: done")
    assert last[1:] == [f"A: {failure}" for failure in failures]


def test_steps_run_in_parallel_and_log_plain_lines(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(step, "LOG_INTERVAL_S", 0)
    waits = ["A", "sh", "-c", "until test -e file; do sleep 0.05; done"]
    assert step.main([*waits, "--and", "B", "touch", "file"]) == 0
    output = capsys.readouterr().out
    assert "A: running\n" in output
    assert "\x1b" not in output


@pytest.mark.parametrize(
    ("output", "expected"),
    [
        ("Compiling a\n  Building [=> ] 6/29: a, b   \r", "6/29 compiled, now a, b"),
        ("  Building [=> ] 28/29: a\rFinished\n\n", "Finished"),
        ("bringing up nodes...\n\n..F.s [  7%]\n.E", "4 passed, 2 failed (7 % of the tests)"),
        ("running 9 tests\n..i 3/9\nlog::torn --- FAILED\n.", "3 passed, 1 failed"),
        ("..test log::slow has been running for over 60 seconds\n.", "3 passed, 0 failed"),
    ],
)
def test_progress_is_read_from_the_output(output: str, expected: str) -> None:
    assert step.progress(output) == expected


@pytest.mark.parametrize("unit_s", [1, 5])
def test_the_estimate_follows_the_speed_of_the_machine(unit_s: float) -> None:
    estimate = step.Estimate({"ours": 99})
    for done in range(10):
        estimate.update(step.CargoBar(done, 11, [f"dependency-{done}"]), unit_s)
    last = step.CargoBar(10, 11, ["ours"])
    assert estimate.update(last, 30 * unit_s) == 70 * unit_s
    assert estimate.update(last, 80 * unit_s) is None


def test_only_the_crates_of_the_engine_count_as_work() -> None:
    weights = step.engine_weights()
    assert weights["samyama-raft"] > weights["samyama-py"] > 0
    assert "samyama-sim" not in weights

"""A pytest plugin that reports the slowest files of a large run."""

from collections import defaultdict

import pytest

__all__ = ["Durations"]

_FILES_MAX = 12


class Durations:
    def __init__(self) -> None:
        self._elapsed_s: dict[str, float] = defaultdict(float)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._elapsed_s[report.nodeid.partition("::")[0]] += report.duration

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        if len(self._elapsed_s) > _FILES_MAX:
            terminalreporter.section("slowest files")
            for file in sorted(self._elapsed_s, key=self._elapsed_s.get, reverse=True)[:_FILES_MAX]:
                terminalreporter.write_line(f"{self._elapsed_s[file]:7.1f} s  {file}")

"""A test that is skipped shows nothing. So every run lists what it has skipped, and in CI a skip is a failure."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Generator

import pytest

__all__ = ["Skips"]

#: Parts of the reasons with which a test may be skipped in CI. No program that could be installed would help with them.
ALLOWED = (
    # The case does not exist.
    "one node has no minority",
    # It depends on the machine, and on the rights of the process.
    "needs root, to mount",
    "make a cgroup",
    "no spare core",
    "cannot fill the table",
    "no /dev/full",
    # This needs an engine of its own: `make long NAME=rocksdb`. CI only compiles it.
    "built without RocksDB",
    # NeoDash is in no registry of packages.
    "NEODASH names no folder",
)

Report = pytest.TestReport | pytest.CollectReport


class Skips:
    """A plugin of pytest."""

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self) -> Generator[None, Report, Report]:
        return _judged((yield))

    @pytest.hookimpl(wrapper=True)
    def pytest_make_collect_report(self) -> Generator[None, Report, Report]:
        return _judged((yield))

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        skipped = terminalreporter.stats.get("skipped", [])
        places = Counter((one.nodeid.partition("::")[0], _reason(one)) for one in skipped)
        if places:
            terminalreporter.section("NOT RUN", red=True, bold=True)
        for (file, reason), count in sorted(places.items()):
            terminalreporter.write_line(f"{count:4}  {file}: {reason}", red=True)


def _reason(report: Report) -> str:
    return report.longrepr[2].removeprefix("Skipped: ")


def _judged(report: Report) -> Report:
    is_skip = report.skipped and not hasattr(report, "wasxfail")
    if is_skip and os.environ.get("CI") == "true":
        reason = _reason(report)
        if not any(part in reason for part in ALLOWED):
            report.outcome = "failed"
            report.longrepr = f"Skipped in CI: {reason}\nInstall what is missing in .ci/run."
    return report

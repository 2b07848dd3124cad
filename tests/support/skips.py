"""Lists the skipped tests of every run, and turns skips into failures in CI."""

import os
from collections import Counter
from collections.abc import Generator

import pytest

__all__ = ["Skips"]

#: Substrings of the skip reasons that CI allows, because installing a program would not help.
ALLOWED = (
    # The case does not apply.
    "one node has no minority",
    # Depends on the machine and on process privileges.
    "needs root, to mount",
    "make a cgroup",
    "no spare core",
    "cannot fill the table",
    "no /dev/full",
    # NeoDash is not in any package registry.
    "NEODASH is not set",
)

Report = pytest.TestReport | pytest.CollectReport


class Skips:
    """The pytest plugin."""

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self) -> Generator[None, Report, Report]:
        return _fail_if_disallowed((yield))

    @pytest.hookimpl(wrapper=True)
    def pytest_make_collect_report(self) -> Generator[None, Report, Report]:
        return _fail_if_disallowed((yield))

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        skipped = terminalreporter.stats.get("skipped", [])
        counts = Counter((report.nodeid.partition("::")[0], _reason(report)) for report in skipped)
        if counts:
            terminalreporter.section("NOT RUN", red=True, bold=True)
        for (file, reason), count in sorted(counts.items()):
            terminalreporter.write_line(f"{count:4}  {file}: {reason}", red=True)


def _reason(report: Report) -> str:
    return report.longrepr[2].removeprefix("Skipped: ")


def _fail_if_disallowed(report: Report) -> Report:
    is_skip = report.skipped and not hasattr(report, "wasxfail")
    if is_skip and os.environ.get("CI") == "true":
        reason = _reason(report)
        if not any(part in reason for part in ALLOWED):
            report.outcome = "failed"
            report.longrepr = f"Skipped in CI: {reason}\nInstall what is missing in .ci/run."
    return report

"""After every test, the nodes that it has used must be at rest. A test that fails prints their logs.

This covers every ``Cluster``, however the test has made it. One that outlives the test is checked after it, and one
that is closed earlier is checked just before. ``samyama.testing.rest`` says what is checked.
"""

from __future__ import annotations

import sys
from collections.abc import Generator, Iterator
from functools import wraps
from typing import Any

import pytest

from samyama.testing import Cluster, wait_for_rest

__all__ = ["AtRest"]

LOG_LINES = 40
PANIC_LINES = 5
#: A node that has not come to rest after this time never will, also on a slow machine.
TIMEOUT_S = 90.0


class AtRest:
    """A plugin of pytest."""

    def __init__(self) -> None:
        self._open: list[Cluster] = []
        #: What is known of the clusters that the running test has closed. None between tests.
        self._problems: list[str] | None = None
        self._logs: list[tuple[str, str]] = []
        self._may_panic = False

    def pytest_configure(self, config: pytest.Config) -> None:
        make, close = Cluster.__init__, Cluster.close

        @wraps(make)
        def note_and_make(cluster: Cluster, *arguments: Any, **options: Any) -> None:
            make(cluster, *arguments, **options)
            self._open.append(cluster)

        @wraps(close)
        def check_and_close(cluster: Cluster) -> None:
            try:
                self._closing(cluster)
            finally:
                close(cluster)

        patch = pytest.MonkeyPatch()
        patch.setattr(Cluster, "__init__", note_and_make)
        patch.setattr(Cluster, "close", check_and_close)
        config.add_cleanup(patch.undo)

    def _closing(self, cluster: Cluster) -> None:
        if cluster in self._open:
            self._open.remove(cluster)
            # A test that is failing may have left anything behind.
            if self._problems is not None and sys.exception() is None:
                self._problems += self._unrest(cluster)
            self._logs += _logs(cluster)

    def _unrest(self, cluster: Cluster) -> list[str]:
        return [
            problem
            for node in cluster.all_nodes
            for problem in wait_for_rest(node, TIMEOUT_S, may_have_panicked=self._may_panic)
        ]

    @pytest.fixture(autouse=True)
    def _nodes_come_to_rest(self, request: pytest.FixtureRequest) -> Iterator[None]:
        self._problems, self._logs = [], []
        self._may_panic = request.node.get_closest_marker("panics") is not None
        yield
        problems, self._problems = self._problems, None
        problems += [problem for cluster in self._open for problem in self._unrest(cluster)]
        if problems:
            pytest.fail("Not at rest after the test:\n" + "\n".join(problems), pytrace=False)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        if report.failed:
            report.sections += self._logs + [log for one in self._open for log in _logs(one)]
        return report


def _logs(cluster: Cluster) -> list[tuple[str, str]]:
    return [
        (
            f"Log of node {node.id} at {node.bolt}",
            "\n".join([*node.panics()[:PANIC_LINES], node.log_tail(LOG_LINES)]),
        )
        for node in cluster.all_nodes
        if node.log_file.exists()
    ]

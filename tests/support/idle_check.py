"""Checks that nodes become idle after every test, and prints their logs if a test fails.

This covers every ``Cluster``, however it was created. A cluster is checked after the test or just before it closes,
whichever comes first. See ``samyama.testing.idle`` for the checks.
"""

import sys
from collections.abc import Generator, Iterator
from functools import wraps
from typing import Any

import pytest

from samyama.testing import Cluster, wait_until_idle

__all__ = ["IdleCheck"]

LOG_LINES = 40
PANIC_LINES = 5
#: Long enough even for a slow machine.
TIMEOUT_S = 90.0


class IdleCheck:
    """The pytest plugin."""

    def __init__(self) -> None:
        self._open: list[Cluster] = []
        #: Results for the clusters that the current test has closed. None between tests.
        self._problems: list[str] | None = None
        self._logs: list[tuple[str, str]] = []
        self._may_panic = False

    def pytest_configure(self, config: pytest.Config) -> None:
        init, close = Cluster.__init__, Cluster.close

        @wraps(init)
        def init_and_track(cluster: Cluster, *arguments: Any, **options: Any) -> None:
            init(cluster, *arguments, **options)
            self._open.append(cluster)

        @wraps(close)
        def check_and_close(cluster: Cluster) -> None:
            try:
                self._on_close(cluster)
            finally:
                close(cluster)

        patch = pytest.MonkeyPatch()
        patch.setattr(Cluster, "__init__", init_and_track)
        patch.setattr(Cluster, "close", check_and_close)
        config.add_cleanup(patch.undo)

    def _on_close(self, cluster: Cluster) -> None:
        if cluster in self._open:
            self._open.remove(cluster)
            # A test that is failing may have left anything behind.
            if self._problems is not None and sys.exception() is None:
                self._problems += self._find_problems(cluster)
            self._logs += _logs(cluster)

    def _find_problems(self, cluster: Cluster) -> list[str]:
        return [
            problem
            for node in cluster.all_nodes
            for problem in wait_until_idle(node, TIMEOUT_S, allow_panics=self._may_panic)
        ]

    @pytest.fixture(autouse=True)
    def _check_nodes_idle(self, request: pytest.FixtureRequest) -> Iterator[None]:
        self._problems, self._logs = [], []
        self._may_panic = request.node.get_closest_marker("panics") is not None
        yield
        problems, self._problems = self._problems, None
        problems += [problem for cluster in self._open for problem in self._find_problems(cluster)]
        if problems:
            pytest.fail("Not idle after the test:\n" + "\n".join(problems), pytrace=False)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        if report.failed:
            report.sections += self._logs + [
                log for cluster in self._open for log in _logs(cluster)
            ]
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

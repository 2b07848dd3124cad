"""Registers the plugins in ``tests/support``, and ``--update``, which regenerates golden files."""

import pytest
from tests.support.durations import Durations
from tests.support.idle_check import IdleCheck
from tests.support.skips import Skips


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--update", action="store_true", help="regenerate golden files")


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(Durations(), "durations by file")
    config.pluginmanager.register(IdleCheck(), "idle check")
    config.pluginmanager.register(Skips(), "skips")


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Run cluster test files first, so that no parallel worker starts a long file last."""
    with_clusters = {item.path for item in items if item.get_closest_marker("cluster")}
    items.sort(key=lambda item: item.path not in with_clusters)


@pytest.fixture
def update(request: pytest.FixtureRequest) -> bool:
    return bool(request.config.getoption("--update"))

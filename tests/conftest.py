"""What all tests share: `--update`, which writes golden files anew instead of comparing with them, and three plugins.

They watch what tests cost (`shares.py`), what they leave in nodes (`at_rest.py`), and what is skipped (`skips.py`).
"""

from __future__ import annotations

import pytest
from tests.at_rest import AtRest
from tests.shares import Shares
from tests.skips import Skips


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--update", action="store_true", help="write golden files anew")


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(Shares(), "shares")
    config.pluginmanager.register(AtRest(), "at rest")
    config.pluginmanager.register(Skips(), "skips")


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Files that start clusters come first: where workers share the files, a long one must not begin last."""
    with_clusters = {item.path for item in items if item.get_closest_marker("cluster")}
    items.sort(key=lambda item: item.path not in with_clusters)


@pytest.fixture
def update(request: pytest.FixtureRequest) -> bool:
    return bool(request.config.getoption("--update"))

"""An in-memory database fixture."""

from collections.abc import Iterator

import pytest

import samyama


@pytest.fixture
def db() -> Iterator[samyama.Database]:
    with samyama.open() as database:
        yield database

"""Procedures that ``test_python_procedures.py`` adds to the library, as a contributor adds a file."""

import contextlib
import itertools
from collections.abc import Callable, Iterator
from typing import Any

from samyama._engine.procedures import Context, Row, procedure

#: Callbacks that tests run inside a call, by name.
HOOKS: dict[str, Callable[[], object]] = {}


class Item(Row):
    value: Any


@procedure("sample.count")
def count(_: Context, first_value: int = 1) -> Iterator[Item]:
    """Counts forever."""
    try:
        yield from map(Item, itertools.count(first_value))
    finally:
        HOOKS["ended"]()


@procedure("sample.spin")
def spin(_: Context) -> None:
    try:
        HOOKS["began"]()
        while True:
            with contextlib.suppress(Exception):
                sum(range(100))
    finally:
        HOOKS["ended"]()


@procedure("sample.read")
def read(context: Context, query: str) -> Iterator[Item]:
    rows = context.run(query)
    HOOKS.get("has read", list)()
    yield from (Item(row["value"]) for row in rows)


@procedure("sample.write", mode="WRITE")
def write(context: Context, queries: list[str]) -> None:
    for query in queries:
        with contextlib.suppress(BaseException):
            context.run(query)


@procedure("sample.commit", mode="WRITE")
def commit(context: Context) -> None:
    context.commit("CREATE (:N)")


@procedure("sample.echo")
def echo(_: Context, value: Any) -> Iterator[Item]:
    yield Item(value)

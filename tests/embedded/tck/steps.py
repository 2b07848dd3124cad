"""Parses Gherkin steps into actions and expectations. An unknown step is an error."""

import re
from dataclasses import dataclass
from typing import Any

from tests.embedded.tck import literals
from tests.embedded.tck.suite import Step

__all__ = [
    "Action",
    "DefineProcedure",
    "Execute",
    "ExpectEffects",
    "ExpectError",
    "ExpectTable",
    "Given",
    "Parameters",
    "SetUp",
    "TableProcedure",
    "read",
]

EFFECTS = ("nodes", "relationships", "labels", "properties")


@dataclass(frozen=True, slots=True)
class TableProcedure:
    """A procedure that is a table; each row holds the arguments and then the columns."""

    signature: str
    rows: tuple[tuple[Any, ...], ...]

    @property
    def identity(self) -> str:
        return repr((self.signature, self.rows))


@dataclass(frozen=True, slots=True)
class Given:
    """``graph`` is a named graph, or None for an empty one."""

    graph: str | None


@dataclass(frozen=True, slots=True)
class SetUp:
    query: str


@dataclass(frozen=True, slots=True)
class Parameters:
    values: dict[str, Any]


@dataclass(frozen=True, slots=True)
class DefineProcedure:
    procedure: TableProcedure


@dataclass(frozen=True, slots=True)
class Execute:
    """The query under test, or a ``control`` query that inspects its effects."""

    query: str
    control: bool


@dataclass(frozen=True, slots=True)
class ExpectTable:
    """The expected table. ``in_order`` applies to rows, and ``list_order`` to list elements."""

    columns: tuple[str, ...]
    rows: tuple[tuple[Any, ...], ...]
    in_order: bool
    list_order: bool


@dataclass(frozen=True, slots=True)
class ExpectEffects:
    """Expected counts by side effect, such as ``+nodes``. The default is 0."""

    counts: dict[str, int]


@dataclass(frozen=True, slots=True)
class ExpectError:
    type: str
    phase: str
    detail: str


Action = (
    Given
    | SetUp
    | Parameters
    | DefineProcedure
    | Execute
    | ExpectTable
    | ExpectEffects
    | ExpectError
)

_ERROR = re.compile(r"an? (\w+) should be raised at (compile time|runtime|any time): (\S+)")
_RESULT = re.compile(
    r"the result should be(?P<how>, in any order|, in order|)(?P<lists> \(ignoring element order for lists\))?:"
)


def read(step: Step) -> Action:
    """Raises: ValueError: the step is unknown, or its table is malformed."""
    sentence = step.sentence
    if sentence in ("any graph", "an empty graph"):
        return Given(None)
    if match := re.fullmatch(r"the ([\w-]+) graph", sentence):
        return Given(match[1])
    if sentence == "having executed:":
        return SetUp(_text(step))
    if sentence == "parameters are:":
        return Parameters({name: literals.parse(value) for name, value in step.rows})
    if match := re.fullmatch(r"there exists a procedure (.+?)\s*:", sentence):
        return DefineProcedure(_procedure(match[1], step))
    if sentence in ("executing query:", "executing control query:"):
        return Execute(_text(step), "control" in sentence)
    if sentence == "the result should be empty":
        return ExpectTable((), (), in_order=True, list_order=True)
    if match := _RESULT.fullmatch(sentence):
        return _table(step, match["how"] == ", in order", match["lists"] is None)
    if sentence == "no side effects":
        return ExpectEffects({})
    if sentence == "the side effects should be:":
        counts = {name: int(count) for name, count in step.rows}
        unknown = set(counts) - {f"{sign}{kind}" for sign in "+-" for kind in EFFECTS}
        if unknown:
            raise ValueError(f"there is no side effect {', '.join(sorted(unknown))}")
        return ExpectEffects(counts)
    if match := _ERROR.fullmatch(sentence):
        return ExpectError(match[1], match[2], match[3])
    raise ValueError(f"unknown step `{sentence}`")


def _text(step: Step) -> str:
    if step.text is None:
        raise ValueError(f"`{step.sentence}` has no text below it")
    return step.text


def _table(step: Step, in_order: bool, list_order: bool) -> ExpectTable:
    header, *rows = step.rows
    values = tuple(tuple(literals.parse(cell) for cell in row) for row in rows)
    return ExpectTable(header, values, in_order, list_order)


def _procedure(signature: str, step: Step) -> TableProcedure:
    # A procedure without arguments and columns has one row with no cell.
    rows = [row for row in step.rows[1:] if row] if step.rows else []
    return TableProcedure(
        signature, tuple(tuple(literals.parse(cell) for cell in row) for row in rows)
    )

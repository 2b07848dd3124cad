"""Properties that must hold for any input to the parser or compiler.

Only CypherError is raised, with an in-range offset and a matching line and column. Excessive nesting has a specific
error, time is roughly linear, and valid input round-trips through its syntax tree.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from tests.support.generators.unparse import unparse
from tests.support.reference.tree import shape, walk

from samyama import _core
from samyama._cypher import ast
from samyama._cypher.compile import compile as compile_text
from samyama._cypher.errors import CypherError
from samyama._cypher.parser import parse

__all__ = ["PropertyViolation", "check_text"]

#: The time budget by input length, far above the measured 20 us per character.
SECONDS_MIN, SECONDS_PER_CHARACTER = 2.0, 0.001


@dataclass
class PropertyViolation(Exception):
    """A property that does not hold."""

    description: str
    text: str

    def __str__(self) -> str:
        excerpt = (
            self.text if len(self.text) < 2_000 else f"{self.text[:900]} ... {self.text[-900:]}"
        )
        return f"{self.description}\n{excerpt!r}"


_COMPILE = partial(compile_text, procedures=_core.built_in_procedures())


def check_text(text: str) -> bool:
    """Return whether the input parses. Raise PropertyViolation on a violation."""
    started = time.process_time()
    tree = _call_checked(text, parse, "parse")
    _call_checked(text, _COMPILE, "compile")
    seconds = time.process_time() - started
    if seconds > SECONDS_MIN + SECONDS_PER_CHARACTER * len(text):
        raise PropertyViolation(f"{seconds:.1f} s for {len(text)} characters", text)
    if isinstance(tree, ast.Statement) and not any(
        isinstance(node, ast.Command) for node in walk(tree)
    ):
        try:
            _check_round_trip(text, tree)
        except RecursionError:
            # A long sum is a deep tree. The printer recurses into it, unlike the parser.
            return True
    return tree is not None


def _call_checked(text: str, function: Callable[[str], object], name: str) -> object | None:
    """Return the function's result, or None if it rejects the input."""
    try:
        return function(text)
    except CypherError as error:
        _check_error(text, error)
        return None
    except Exception as error:
        raise PropertyViolation(f"{name}: {type(error).__name__}: {error}", text) from error


def _check_error(text: str, error: CypherError) -> None:
    if not 0 <= error.offset <= len(text):
        raise PropertyViolation(f"the error is at {error.offset}, the text has {len(text)}", text)
    before = text[: error.offset]
    line, column = before.count("\n") + 1, len(before) - (before.rfind("\n") + 1) + 1
    if (error.line, error.column) != (line, column):
        raise PropertyViolation(
            f"line {error.line}, column {error.column}; it is {line}, {column}", text
        )
    if not (error.error_type and error.phase and error.detail and error.summary):
        raise PropertyViolation("an error without type, phase, detail or message", text)


def _without_names(tree: ast.Statement) -> object:
    """Normalize a tree: unaliased columns are named after their source text, and LET or FILTER is printed as WITH."""
    for node in walk(tree):
        if isinstance(node, ast.Item) and not node.aliased:
            node.name = ""
        elif isinstance(node, ast.Projection):
            node.is_let = node.is_with = False
    return shape(tree)


def _check_round_trip(text: str, tree: ast.Statement) -> None:
    printed = unparse(tree)
    try:
        reparsed = parse(printed)
    except CypherError as error:
        if error.detail == "NestingTooDeep":
            return  # Parentheses are levels too.
        raise PropertyViolation(
            f"the printed query does not parse: {error.summary}: {printed}", text
        ) from None
    if _without_names(reparsed) != _without_names(tree):
        raise PropertyViolation(f"the printed query has a different tree: {printed}", text)

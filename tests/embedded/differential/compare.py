"""Compares the results of the engine and the reference, and describes any difference."""

import re
from dataclasses import dataclass

from tests.embedded.differential.canonical import as_bag, rows_differ
from tests.embedded.differential.results import QueryResult
from tests.support.generators.queries import Query

__all__ = ["Difference", "compare"]

#: These constructs may keep any of several equivalent values, such as 1 or 1.0.
_DEDUPLICATES = re.compile(
    r"DISTINCT|UNION\b(?! ALL)|\b(?:min|max|count|sum|avg|collect)\(", re.IGNORECASE
)


@dataclass
class Difference:
    kind: str
    engine: QueryResult
    reference: QueryResult


def compare(query: Query, engine: QueryResult, reference: QueryResult) -> Difference | None:
    kind = _difference(query, engine, reference)
    return None if kind is None else Difference(kind, engine, reference)


def _difference(query: Query, engine: QueryResult, reference: QueryResult) -> str | None:
    if engine.error is not None or reference.error is not None:
        return _errors(query, engine, reference)
    if engine.columns != reference.columns:
        return "columns"
    bags = [query.columns.get(name, "").startswith("bag of") for name in engine.columns]
    ours, theirs = (
        [
            tuple(as_bag(v) if bag else v for v, bag in zip(row, bags, strict=True))
            for row in result.rows
        ]
        for result in (engine, reference)
    )
    mixed = bool(_DEDUPLICATES.search(query.text))
    if rows_differ(ours, theirs, ordered=query.ordered, mixed=mixed):
        is_order = query.ordered and not rows_differ(ours, theirs, ordered=False, mixed=mixed)
        return "order" if is_order else "rows"
    if reference.graph is not None and engine.graph != reference.graph:
        return "graph"
    if reference.graph is not None and engine.counters != reference.counters:
        return "counters"
    return None


def _errors(query: Query, engine: QueryResult, reference: QueryResult) -> str | None:
    """Compare the errors. A query that was generated as safe must not fail.

    A risky query may fail at run time on one side only, because row order, operand order and the timing of type
    checks are unspecified.
    """
    errors = [error for error in (engine.error, reference.error) if error is not None]
    if query.risky and all(_depends_on_evaluation_order(error) for error in errors):
        return None
    if len(errors) == 1:
        return "error"
    if any(error[2] == "DeleteConnectedNode" for error in errors):
        # It is detected at the end of the statement, so another error may come first, depending on row order.
        return None if all(map(_depends_on_evaluation_order, errors)) else "kind of error"
    return None if errors[0][:2] == errors[1][:2] else "kind of error"


def _depends_on_evaluation_order(error: tuple[str, str, str]) -> bool:
    return error[1] == "runtime" or error[2] == "InvalidArgumentType"

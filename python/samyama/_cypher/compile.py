"""Compiles a query to the bytes of a plan. The engine calls :func:`compile`."""

from collections.abc import Mapping, Sequence, Set

from samyama._cypher import plan
from samyama._cypher.catalog import Catalog, decode
from samyama._cypher.depth import with_deep_recursion
from samyama._cypher.parser import parse
from samyama._cypher.planner import plan_statement
from samyama._cypher.procedures import Registry
from samyama._cypher.procedures.registry import decode as decode_registry
from samyama._cypher.semantic import analyse

__all__ = ["compile", "compile_plan", "do_nothing"]


def compile(
    text: str,
    literals: Sequence[tuple[int, int]] = (),
    parameter_types: Mapping[str, str] | None = None,
    catalog: bytes = b"",
    procedures: bytes = b"",
) -> bytes:
    """Compile one statement.

    Args:
        text: The query, as the client sent it.
        literals: Character spans of the literals that the plan cache stripped, in order; the plan refers to
            them by number.
        parameter_types: The type class of each parameter that was given.
        catalog: Names, counts and indexes, as MessagePack; empty: an empty graph.
        procedures: The declarations of all procedures, as MessagePack; empty: none.

    Raises: CypherError: the query is invalid or uses an unsupported feature.

    Example:
        >>> len(compile("RETURN 1 AS one")) > 0
        True
    """
    known = decode(catalog) if catalog else Catalog()
    registry = decode_registry(procedures)

    def compile_and_encode() -> bytes:
        return plan.encode(compile_plan(text, literals, known, registry, parameter_types))

    return with_deep_recursion(text, compile_and_encode)


def do_nothing() -> None:
    """Return immediately. Entering a function delivers any asynchronous exception pending for the thread."""


def compile_plan(
    text: str,
    literals: Sequence[tuple[int, int]] = (),
    catalog: Catalog | None = None,
    registry: Registry | None = None,
    parameter_types: Mapping[str, str] | None = None,
    disabled: Set[str] = frozenset(),
) -> plan.Plan:
    """Compiles like :func:`compile`, but returns the plan itself. ``disabled`` holds names of rules to disable."""
    spans = [(start, end) for start, end in literals]
    registry = registry or Registry()

    def run_phases() -> plan.Plan:
        statement = parse(text, spans)
        known = catalog or Catalog()
        analysis = analyse(text, statement, registry, parameter_types, known.composite)
        return plan_statement(text, statement, known, spans, registry, analysis, disabled)

    return with_deep_recursion(text, run_phases)

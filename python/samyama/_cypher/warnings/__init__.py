"""Warnings about queries that are valid but probably not what the user wants.

Each kind of warning has its own module, with a function that looks at the syntax tree after the
semantic analysis, and at the catalog. The function reports what it finds with ``Context.notify``
and changes nothing.

Warnings apply to the user's query, not to procedure bodies or the plan. The planner
itself reports hints that it cannot follow (``planner.hints``).
"""

from __future__ import annotations

from samyama._cypher import ast
from samyama._cypher.planner.context import Context
from samyama._cypher.warnings.cartesian_product import warn_of_products
from samyama._cypher.warnings.deprecated import warn_of_deprecated
from samyama._cypher.warnings.missing_index import warn_of_missing_indexes
from samyama._cypher.warnings.nodes import Nodes
from samyama._cypher.warnings.unbounded_length import warn_of_lengths
from samyama._cypher.warnings.unknown_names import warn_of_unknown_names

__all__ = ["warn"]

KINDS = (
    warn_of_products,
    warn_of_unknown_names,
    warn_of_lengths,
    warn_of_missing_indexes,
    warn_of_deprecated,
)


def warn(context: Context, query: ast.Query) -> None:
    """Adds warnings about a valid query to the context."""
    nodes = Nodes(query)
    for kind in KINDS:
        kind(context, nodes)
    context.notifications.sort(key=lambda notification: notification.offset)

"""Warnings about queries that are valid but probably not what the user wants.

Each kind of warning has its own module, with a function that examines the syntax tree after the semantic analysis, and
the catalog. The function reports what it finds with ``Context.notify`` and changes nothing.

Warnings apply to the user's query, not to procedure bodies or the plan. The planner
itself reports hints that it cannot follow (``planner.hints``).
"""

from samyama._cypher import ast
from samyama._cypher.planner.context import Context
from samyama._cypher.warnings.cartesian_product import check_products
from samyama._cypher.warnings.deprecated import check_deprecated
from samyama._cypher.warnings.missing_index import check_indexes
from samyama._cypher.warnings.nodes import Nodes
from samyama._cypher.warnings.unbounded_length import check_lengths
from samyama._cypher.warnings.unknown_names import check_names

__all__ = ["warn"]

KINDS = (
    check_products,
    check_names,
    check_lengths,
    check_indexes,
    check_deprecated,
)


def warn(context: Context, query: ast.Query) -> None:
    """Adds warnings about a valid query to the context."""
    nodes = Nodes(query)
    for kind in KINDS:
        kind(context, nodes)
    context.notifications.sort(key=lambda notification: notification.offset)

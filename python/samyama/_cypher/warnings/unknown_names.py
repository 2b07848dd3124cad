"""Warns about labels, relationship types and property keys that the graph does not have.

Such names are often typos. There is no warning about a name that the statement itself creates. The plan may be reused
after the name is created, so the notification contains it, and the engine then omits the warning.
"""

from collections.abc import Collection, Iterator

from samyama._base import codes
from samyama._cypher import ast
from samyama._cypher.errors import did_you_mean
from samyama._cypher.planner.context import Context
from samyama._cypher.semantic.types import NODE, RELATIONSHIP
from samyama._cypher.tree import walk
from samyama._cypher.warnings.nodes import Nodes

__all__ = ["check_names"]

#: For each kind of name: the code, title and GQL status of the warning, and the word for the name.
KINDS = {
    "label": (
        codes.UNKNOWN_LABEL_WARNING,
        "The provided label is not in the database.",
        "01N50",
        "label",
    ),
    "type": (
        codes.UNKNOWN_RELATIONSHIP_TYPE_WARNING,
        "The provided relationship type is not in the database.",
        "01N51",
        "relationship type",
    ),
    "key": (
        codes.UNKNOWN_PROPERTY_KEY_WARNING,
        "The provided property key is not in the database",
        "01N52",
        "property key",
    ),
}

#: Kinds of nodes that can use names.
CHECKED_NODES: tuple[type[ast.Node], ...] = (
    ast.NodePattern,
    ast.RelationshipPattern,
    ast.HasLabels,
    ast.Property,
    ast.MapProjection,
)
#: Kinds of nodes that can create names.
WRITTEN: tuple[type[ast.Node], ...] = (
    ast.Create,
    ast.Merge,
    ast.SetProperty,
    ast.SetProperties,
    ast.SetLabels,
)

#: The use of a name: its kind, the name, and the node where it appears.
Use = tuple[str, str, ast.Node]


def check_names(context: Context, nodes: Nodes) -> None:
    known: dict[str, Collection[str]] = {
        "label": context.catalog.labels,
        "type": context.catalog.types,
        "key": context.catalog.keys,
    }
    created = {
        id(part)
        for clause in (*nodes.of(ast.Create), *nodes.of(ast.Merge))
        for part in _created_elements(clause)
    }
    missing = [
        use
        for kind in CHECKED_NODES
        for node in nodes.of(kind)
        if id(node) not in created
        for use in _names_used(context, node)
        if use[1] not in known[use[0]]
    ]
    if not missing:
        return
    written = {use for kind in WRITTEN for node in nodes.of(kind) for use in _names_created(node)}
    for kind, name, location in missing:
        if context.has_max_notifications:
            return
        if (kind, name) not in written:
            _warn(context, kind, name, location, known[kind])


def _warn(context: Context, kind: str, name: str, node: ast.Node, known: Collection[str]) -> None:
    code, title, gql_status, noun = KINDS[kind]
    context.notify(
        node,
        code,
        title,
        f"There is no {noun} `{name}` in the graph{did_you_mean(name, known) or '.'}",
        "UNRECOGNIZED",
        gql_status,
        unknown=(kind, name),
    )


def _names_used(context: Context, node: ast.Node) -> Iterator[Use]:
    """Yields the names that the node itself uses."""
    match node:
        case ast.NodePattern():
            yield from _labels("label", node.labels)
            yield from _keys(node.properties)
        case ast.RelationshipPattern():
            yield from _labels("type", node.types)
            yield from _keys(node.properties)
        case ast.HasLabels():
            kind = _kind(context, node.entity)
            if kind is not None:
                yield from _labels(kind, node.labels)
        case ast.Property() if _kind(context, node.entity) is not None:
            yield "key", node.key, node
        case ast.MapProjection() if _kind(context, node.subject) is not None:
            for key, value in node.items:
                if value is None and key != "*":
                    yield "key", key, node


def _kind(context: Context, entity: ast.Expr) -> str | None:
    """Returns ``label`` for a node, ``type`` for a relationship, and None if it is neither or not known."""
    if not isinstance(entity, ast.Variable):
        return None
    return {NODE: "label", RELATIONSHIP: "type"}.get(context.analysis.types[entity.name])


def _labels(kind: str, labels: ast.LabelExpr | None) -> Iterator[Use]:
    if labels is not None:
        for node in walk(labels):
            if isinstance(node, ast.LabelName):
                yield kind, node.name, node


def _keys(properties: ast.Expr | None) -> Iterator[Use]:
    if isinstance(properties, ast.MapLiteral):
        for key, value in zip(properties.keys, properties.values, strict=True):
            yield "key", key, value


def _created_elements(node: ast.Node) -> Iterator[ast.Node]:
    """Yields the nodes and relationships that CREATE or MERGE can create."""
    paths = node.paths if isinstance(node, ast.Create) else []
    paths = [node.path] if isinstance(node, ast.Merge) else paths
    for path in paths:
        yield from path.nodes
        yield from path.relationships


def _names_created(node: ast.Node) -> Iterator[tuple[str, str]]:
    """Yields the names that a node can add to the graph, each with its kind."""
    match node:
        case ast.Create() | ast.Merge():
            for pattern in _created_elements(node):
                if isinstance(pattern, ast.NodePattern):
                    uses = [*_labels("label", pattern.labels), *_keys(pattern.properties)]
                elif isinstance(pattern, ast.RelationshipPattern):
                    uses = [*_labels("type", pattern.types), *_keys(pattern.properties)]
                yield from ((kind, name) for kind, name, _ in uses)
        case ast.SetProperty():
            yield "key", node.key
        case ast.SetProperties() if isinstance(node.value, ast.MapLiteral):
            yield from (("key", key) for key in node.value.keys)
        case ast.SetLabels():
            yield from (("label", label) for label in node.labels)

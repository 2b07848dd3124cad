"""Renders a plan as a tree of operators, each with a short description."""

import re
from collections.abc import Callable, Iterable
from typing import Any

from samyama._cypher import plan as p

__all__ = ["Names", "details", "render"]


class Names:
    """Names variables and stripped literals by their numbers.

    A subclass that knows the text of the query can return the names used in it.
    """

    def slot(self, number: int) -> str:
        return f"_{number}"

    def literal(self, number: int) -> str:
        return f"$#{number}"


#: Matches a placeholder for a slot (``_``) or a stripped literal (``#``), with its number.
#: Descriptions are built with placeholders, which :func:`details` replaces at the end. No query can
#: contain the character U+0000 that encloses a placeholder.
_PLACEHOLDER = re.compile("\0([_#])([0-9]+)\0")


def _slot(number: int) -> str:
    return f"\0_{number}\0"


def render(operator: Any, depth: int = 0) -> str:
    """Returns the tree as text: one line for each operator, its inputs below it and indented by two spaces."""
    description = details(operator)
    lines = ["  " * depth + type(operator).__name__ + (f" {description}" if description else "")]
    for name in ("input", "right", "body"):
        child = getattr(operator, name, None)
        if isinstance(child, p.Operator_) and not isinstance(child, p.Argument):
            lines.append(render(child, depth + 1))
    if isinstance(operator, p.Union):
        lines += [render(child, depth + 1) for child in operator.inputs]
    return "\n".join(lines)


def details(operator: Any, names: Names | None = None) -> str:
    """Describes what an operator does, for example ``_0:Person`` for a scan of a label. Its name is not included."""
    describe = _DETAILS.get(type(operator))
    if describe is None:
        return ""
    known = names or Names()
    calls = {"_": known.slot, "#": known.literal}
    return _PLACEHOLDER.sub(lambda found: calls[found[1]](int(found[2])), describe(operator))


def _arrow(direction: str, what: str) -> str:
    """Returns the relationship part of a pattern, which the caller puts between its two nodes."""
    before, after = _ARROWS[direction]
    return f"{before}[{what}]{after}"


def _relationship_scan(operator: p.RelationshipScan) -> str:
    what = f"{_slot(operator.relationship)}:{'|'.join(operator.types)}"
    pattern = f"({_slot(operator.start)}){_arrow(operator.direction, what)}({_slot(operator.end)})"
    return pattern + _id_bounds(operator.relationship, operator.ids)


def _id_bounds(slot: int, ids: p.IdBounds | None) -> str:
    if ids is None:
        return ""
    lower = "" if ids.lower is None else f"{_format(ids.lower)} <= "
    upper = "" if ids.upper is None else f" <= {_format(ids.upper)}"
    return f" WHERE {lower}id({_slot(slot)}){upper}"


def _relationship_seek(operator: p.RelationshipIndexSeek) -> str:
    what = f"{_slot(operator.relationship)}:{operator.type}({_seek(operator)})"
    return f"({_slot(operator.start)}){_arrow(operator.direction, what)}({_slot(operator.end)})"


def _walk(operator: p.Expand | p.VarLengthExpand) -> str:
    what = ":" + "|".join(operator.types) if operator.types else ""
    into = " into" if operator.into else ""
    if isinstance(operator, p.VarLengthExpand):
        what += f"*{operator.min}..{'' if operator.max is None else operator.max}"
        into += " pruned" if operator.distinct_ends else ""
        into += f" where {_format(operator.predicate)}" if operator.predicate else ""
        into += f" at most {_format_all(operator.longest)}" if operator.longest else ""
    return (
        f"({_slot(operator.from_)}){_arrow(operator.direction, what)}({_slot(operator.to)}){into}"
    )


def _stateful(operator: p.StatefulShortestPath) -> str:
    text = (
        f"{_format(operator.count)}{' groups' if operator.groups else ''} ({_slot(operator.from_)})"
    )
    for segment in operator.segments:
        text += "()".join(
            _arrow(step.direction, ":" * bool(step.types) + "|".join(step.types))
            for step in segment.steps
        )
        if segment.is_list:
            text += f"{{{segment.min},{'' if segment.max is None else segment.max}}}"
        text += f"({_slot(segment.end)})"
    return text + (" into" if operator.into else "")


def _pairs(left: Iterable[str], right: Iterable[p.Expression]) -> str:
    return ", ".join(f"{name} = {_format(other)}" for name, other in zip(left, right, strict=True))


def _aggregation(operator: p.Aggregation) -> str:
    parts = [
        f"{_slot(slot)} = {_format(key)}"
        for slot, key in zip(operator.key_slots, operator.keys, strict=True)
    ]
    for aggregate in operator.aggregates:
        parts.append(
            f"{_slot(aggregate.slot)} = {aggregate.function}({_format_all(aggregate.arguments)})"
        )
    return ", ".join(parts)


def _sort(operator: p.Sort) -> str:
    keys = [
        _format(key) + (" DESC" if descending else "")
        for key, descending in zip(operator.keys, operator.descending, strict=True)
    ]
    return ", ".join(keys) + (f" LIMIT {_format(operator.limit)}" if operator.limit else "")


def _seek(operator: p.NodeIndexSeek | p.RelationshipIndexSeek) -> str:
    """Describes an index seek's condition on each key."""
    texts = [
        f"{key} = {_format(value)}"
        for key, value in zip(operator.keys, operator.equal, strict=False)
    ]
    key = operator.keys[min(len(texts), len(operator.keys) - 1)]
    if operator.in_list is not None:
        texts.append(f"{key} in {_format(operator.in_list)}")
    if operator.prefix is not None:
        texts.append(f"{key} starts_with {_format(operator.prefix)}")
    if operator.fragment:
        texts.append(f"{key} may contain {_format(operator.fragment)}")
    if operator.area:
        texts.append(f"{key} may lie in {_format(operator.area)}")
    if operator.lower is not None:
        texts.append(f"{key} >{'=' if operator.lower_included else ''} {_format(operator.lower)}")
    if operator.upper is not None:
        texts.append(f"{key} <{'=' if operator.upper_included else ''} {_format(operator.upper)}")
    texts = texts or [f"{key} is not null"]
    if operator.descending is not None:
        texts.append("descending" if operator.descending else "ascending")
    return ", ".join(texts)


def _count_store(operator: p.CountStore) -> str:
    def node(label: str | None) -> str:
        return f"(:{label})" if label else "()"

    if operator.kind == "nodes":
        return node(operator.label)
    types = ":" + "|".join(operator.types) if operator.types else ""
    return f"{node(operator.start_label)}-[{types}]->{node(operator.end_label)}"


def _format_all(expressions: Iterable[p.Expression]) -> str:
    return ", ".join(map(_format, expressions))


def _format(expression: Any) -> str:
    formatter = _FORMATTERS.get(type(expression))
    return formatter(expression) if formatter is not None else type(expression).__name__


def _comparison(expression: p.Comparison) -> str:
    parts = [_format(expression.operands[0])]
    for operator, operand in zip(expression.operators, expression.operands[1:], strict=True):
        parts += [operator, _format(operand)]
    return " ".join(parts)


def _has_labels(expression: p.HasLabels) -> str:
    name = expression.labels.name if isinstance(expression.labels, p.LabelName) else "..."
    return f"{_format(expression.entity)}:{name}"


def _function(expression: p.Function) -> str:
    if expression.name in (p.HAS_ALL_LABELS, p.HAS_ANY_LABEL):
        entity, value = map(_format, expression.arguments)
        return f"{entity}:${'any' if expression.name == p.HAS_ANY_LABEL else ''}({value})"
    return f"{expression.name}({_format_all(expression.arguments)})"


def _run_on_graph(operator: p.RunOnGraph) -> str:
    graph = operator.graph
    name = graph.value if isinstance(graph, p.Literal) else _format(graph)
    pieces = (piece if isinstance(piece, str) else f"\0#{piece}\0" for piece in operator.text)
    return f"{name}: {''.join(pieces)}"


_ARROWS = {"out": ("-", "->"), "in": ("<-", "-"), "both": ("-", "-")}
#: Formatters by operator class. Other operators have no description.
_DETAILS: dict[type, Callable[[Any], str]] = {
    p.NodeByLabelScan: lambda o: f"{_slot(o.slot)}:{o.label}{_id_bounds(o.slot, o.ids)}",
    p.AllNodesScan: lambda o: f"{_slot(o.slot)}{_id_bounds(o.slot, o.ids)}",
    p.NodeByIdSeek: lambda o: f"{_slot(o.slot)} = {_format(o.ids)}",
    p.NodeIndexSeek: lambda o: f"{_slot(o.slot)}:{o.label}({_seek(o)})",
    p.RelationshipIndexSeek: _relationship_seek,
    p.RelationshipScan: _relationship_scan,
    p.HashJoin: lambda o: _pairs(map(_format, o.left_keys), o.right_keys),
    p.StatefulShortestPath: _stateful,
    p.Eager: lambda o: f"without {', '.join(map(_slot, o.dead))}" if o.dead else "",
    p.DynamicLabelNodeLookup: lambda o: (
        f"{_slot(o.slot)}:$({_format(o.labels)}) {_pairs(o.keys, o.values)}".strip()
    ),
    p.CountStore: lambda o: f"{_slot(o.slot)} = {_count_store(o)}",
    p.Delete: lambda o: _format_all(o.targets),
    p.Expand: _walk,
    p.VarLengthExpand: _walk,
    p.Filter: lambda o: _format(o.predicate),
    p.Projection: lambda o: _pairs(map(_slot, o.slots), o.expressions),
    p.Aggregation: _aggregation,
    p.Sort: _sort,
    p.Skip: lambda o: _format(o.count),
    p.Limit: lambda o: _format(o.count),
    p.Unwind: lambda o: f"{_slot(o.slot)} in {_format(o.list)}",
    p.Create: lambda o: f"{len(o.nodes)} nodes, {len(o.relationships)} relationships",
    p.ProcedureCall: lambda o: o.name,
    p.RunOnGraph: _run_on_graph,
}
#: Formatters by expression class. Other expressions are shown by class name.
_FORMATTERS: dict[type, Callable[[Any], str]] = {
    p.Literal: lambda e: "null" if e.value is None else repr(e.value),
    p.Parameter: lambda e: f"${e.name}",
    p.AutoParameter: lambda e: f"\0#{e.index}\0",
    p.Slot: lambda e: f"{_slot(e.slot)}",
    p.Property: lambda e: f"{_format(e.entity)}.{e.key}",
    p.Comparison: _comparison,
    p.Binary: lambda e: f"({_format(e.left)} {e.operator} {_format(e.right)})",
    p.And: lambda e: " AND ".join(map(_format, e.operands)),
    p.Or: lambda e: " OR ".join(map(_format, e.operands)),
    p.Unary: lambda e: f"{e.operator}({_format(e.operand)})",
    p.Function: _function,
    p.HasLabels: _has_labels,
    p.Once: lambda e: _format(e.value),
    p.ListLiteral: lambda e: f"[{_format_all(e.items)}]",
}

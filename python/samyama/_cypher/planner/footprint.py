"""Determines which labels, types and property keys an operator reads or writes, as far as the plan shows them.

A footprint is a conservative over-approximation. In place of a set of names, None means *any
name*. If the names are not known, as for a procedure, a deletion or a function that reads a whole
entity, the footprint contains any name, or is ``everything``.
"""

from dataclasses import dataclass, field
from typing import Any

from samyama._cypher import plan as p
from samyama._cypher.semantic.signatures import READS, Reads

__all__ = ["Footprint", "conflict", "names_read", "own_footprint"]

#: A set of names, or None for any name.
Names = set[str] | None
#: What each function reads, including planner-internal functions.
_FUNCTIONS = READS | {
    p.MAP_PROJECTION: frozenset([Reads.PROPERTIES]),
    p.RELATIONSHIPS_BY_ID: frozenset([Reads.RELATIONSHIPS]),
    p.HAS_ALL_LABELS: frozenset([Reads.LABELS]),
    p.HAS_ANY_LABEL: frozenset([Reads.LABELS]),
}
#: Arguments that cannot be entities: `point({x: 1, y: 2})` reads nothing from the graph.
_NO_ENTITIES = (p.MapLiteral, p.Literal, p.AutoParameter)
_DELETIONS_AND_COMMANDS = (
    p.Delete,
    p.ProcedureCall,
    p.RunOnGraph,
    p.CreateIndex,
    p.DropIndex,
    p.CreateConstraint,
    p.DropConstraint,
)
_WALKS = (
    p.RelationshipScan,
    p.Expand,
    p.VarLengthExpand,
    p.ShortestPath,
    p.BoundRelationships,
    p.SegmentStep,
)


def _add(first: Names, other: Names) -> Names:
    return None if first is None or other is None else first | other


def _overlap(first: Names, other: Names) -> bool:
    """Returns whether both can contain the same name. An empty set contains no name, even if the other side is any."""
    if first is None:
        return other is None or bool(other)
    return bool(first) if other is None else bool(first & other)


@dataclass(slots=True)
class Footprint:
    """What one or several operators read and write."""

    #: The labels that are scanned.
    scanned: Names = field(default_factory=set)
    #: The labels that are tested.
    tested: Names = field(default_factory=set)
    #: The types of relationships that are followed.
    walked: Names = field(default_factory=set)
    #: The keys of properties that are read.
    read: Names = field(default_factory=set)
    #: The labels of created nodes. A node without a label counts as "", which only a scan of all nodes can match.
    created: Names = field(default_factory=set)
    #: The labels that are added to or removed from nodes.
    labelled: Names = field(default_factory=set)
    #: The types of created relationships.
    related: Names = field(default_factory=set)
    #: The keys of properties that are set or removed.
    written: Names = field(default_factory=set)
    #: The operator is a deletion, a procedure or a schema command. It conflicts with everything
    #: that reads or writes.
    everything: bool = False

    def add(self, other: Footprint) -> None:
        self.scanned = _add(self.scanned, other.scanned)
        self.tested = _add(self.tested, other.tested)
        self.walked = _add(self.walked, other.walked)
        self.read = _add(self.read, other.read)
        self.created = _add(self.created, other.created)
        self.labelled = _add(self.labelled, other.labelled)
        self.related = _add(self.related, other.related)
        self.written = _add(self.written, other.written)
        self.everything = self.everything or other.everything

    @property
    def writes(self) -> bool:
        writes = (self.created, self.labelled, self.related, self.written)
        return self.everything or any(names is None or names for names in writes)


def conflict(first: Footprint, other: Footprint) -> bool:
    """Returns whether the result can depend on how the rows of the two sides are interleaved.

    If so, one side must process all rows before the other starts. A create conflicts with neither another create nor a
    property update: each row creates its own entities, which no other row can see.
    """
    if (first.everything and _touches(other)) or (other.everything and _touches(first)):
        return True
    return (
        _sees(first, other)
        or _sees(other, first)
        or _overlap(first.written, other.written)
        or _overlap(first.labelled, other.labelled)
    )


def _touches(footprint: Footprint) -> bool:
    """Returns whether the footprint reads or writes anything."""
    reads = (footprint.scanned, footprint.tested, footprint.walked, footprint.read)
    return footprint.writes or any(names is None or names for names in reads)


def _sees(reader: Footprint, writer: Footprint) -> bool:
    """Returns whether the reader can find something that the writer changes."""
    return (
        _overlap(reader.scanned, writer.created)
        or _overlap(reader.scanned, writer.labelled)
        or _overlap(reader.tested, writer.labelled)
        or _overlap(reader.walked, writer.related)
        or _overlap(reader.read, writer.written)
    )


def own_footprint(operator: Any) -> Footprint:
    """Returns the footprint of an operator without its input.

    Its expressions, the plans inside them, and its right side or body are included.
    """
    found = Footprint()
    _visit_own(operator, found)
    return found


def names_read(root: p.Operator) -> p.NamesRead:
    """Returns the property keys and relationship types that a whole plan may read."""
    _visit(root, found := Footprint())
    return p.NamesRead(
        *(None if names is None else sorted(names) for names in (found.read, found.walked))
    )


def _visit(value: Any, found: Footprint) -> None:
    if isinstance(value, list):
        for item in value:
            _visit(item, found)
    elif hasattr(value, "__struct_fields__"):
        _visit_own(value, found)
        source = getattr(value, "input", None)
        if source is not None:
            _visit(source, found)


def _visit_own(node: Any, found: Footprint) -> None:
    kind = type(node)
    if kind in _LEAVES:
        return
    _record_reads(node, found)
    _record_writes(node, found)
    if kind in _WALKS:
        found.walked = _add(found.walked, set(node.types) or None)
    elif kind in _DELETIONS_AND_COMMANDS:
        found.everything = True
    for name in node.__struct_fields__:
        if name not in ("input", "info"):
            _visit(getattr(node, name), found)


_LEAVES = (p.Slot, p.Literal, p.Parameter, p.AutoParameter, p.Argument)


def _labels_of(expression: Any) -> Names:
    match expression:
        case p.LabelName():
            return {expression.name}
        case p.LabelNot():
            return _labels_of(expression.operand)
        case p.LabelAnd() | p.LabelOr():
            names: Names = set()
            for operand in expression.operands:
                names = _add(names, _labels_of(operand))
            return names
        case _:
            return None


def _function(node: p.Function, found: Footprint) -> None:
    reads = _FUNCTIONS.get(node.name)
    if reads is None:
        return
    if reads == {Reads.PROPERTIES} and isinstance(node.arguments[0], _NO_ENTITIES):
        return
    if Reads.PROPERTIES in reads:
        found.read = None
    if Reads.LABELS in reads:
        found.tested = None
    if Reads.RELATIONSHIPS in reads:
        found.walked = None


def _record_reads(node: Any, found: Footprint) -> None:
    match node:
        case p.Property():
            found.read = _add(found.read, {node.key})
        case p.Function():
            _function(node, found)
        case p.HasLabels():
            found.tested = _add(found.tested, _labels_of(node.labels))
        case p.Index():
            found.read = None
        case p.AllNodesScan() | p.NodeByIdSeek():
            found.scanned = None
        case p.DynamicLabelNodeLookup():
            found.scanned, found.read = None, _add(found.read, set(node.keys))
        case p.NodeByLabelScan():
            found.scanned = _add(found.scanned, {node.label})
        case p.NodeIndexSeek():
            found.scanned = _add(found.scanned, {node.label})
            found.read = _add(found.read, set(node.keys))
        case p.RelationshipIndexSeek():
            found.walked = _add(found.walked, {node.type})
            found.read = _add(found.read, set(node.keys))
        case p.CountStore(kind="nodes"):
            found.scanned = _add(found.scanned, None if node.label is None else {node.label})
        case p.CountStore():
            found.walked = _add(found.walked, set(node.types) or None)
            ends = {label for label in (node.start_label, node.end_label) if label is not None}
            found.tested = _add(found.tested, ends)


def _record_writes(node: Any, found: Footprint) -> None:
    match node:
        case p.CreateNode():
            labels = None if node.label_values else set(node.labels) or {""}
            found.created = _add(found.created, labels)
        case p.CreateRelationship():
            found.related = _add(found.related, None if node.type is None else {node.type})
        case p.SetProperty():
            for key in node.keys:
                names = {key.value} if isinstance(key, p.Literal) else None
                found.written = _add(found.written, names)  # type: ignore[arg-type]
        case p.RemoveProperty():
            found.written = _add(found.written, {node.key})
        case p.SetProperties(value=p.MapLiteral(keys=keys)):
            found.written = _add(found.written, None if node.replace else set(keys))
        case p.SetProperties():
            # The value can be a node or relationship, whose properties are then all read.
            found.read = found.written = None
        case p.SetLabels() | p.RemoveLabels():
            found.labelled = _add(found.labelled, None if node.values else set(node.labels))

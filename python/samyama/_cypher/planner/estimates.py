"""Cardinality estimation from the store's exact counts.

The counts by label, by type, and by label, type and direction are exact. Predicates are assumed to be independent,
and to have a fixed selectivity unless there is an index.

The cost of a plan is the number of rows that its operators produce.
"""

from collections.abc import Iterable

from samyama._cypher import plan as p
from samyama._cypher.catalog import Catalog
from samyama._cypher.planner.access import Access
from samyama._cypher.planner.query_graph import QueryGraph, Relationship

__all__ = [
    "DEFAULT_FILE_ROWS",
    "GROUPS_PER_ROW",
    "DEFAULT_LIST_LENGTH",
    "Estimates",
    "label_of",
    "list_length",
    "path_rows",
]

#: The default selectivity of an equality, and of any other predicate.
EQUALITY_SELECTIVITY, DEFAULT_SELECTIVITY = 0.1, 0.5
#: The assumed length of an unbounded path.
DEFAULT_PATH_LENGTH = 5
#: Default estimates: the length of a list or procedure result, the lines in a file, and the groups per input row.
DEFAULT_LIST_LENGTH, DEFAULT_FILE_ROWS, GROUPS_PER_ROW = 10.0, 1_000.0, 0.3


def label_of(expression: p.Expression, slot: int) -> str | None:
    """Returns the label if the predicate tests exactly one label of the node in ``slot``, else None."""
    if (
        isinstance(expression, p.HasLabels)
        and isinstance(expression.labels, p.LabelName)
        and expression.entity == p.Slot(slot)
    ):
        return expression.labels.name
    return None


class Estimates:
    """The estimates for one MATCH. Its predicates are read once."""

    def __init__(self, catalog: Catalog, graph: QueryGraph) -> None:
        self.catalog = catalog
        #: The rarest label of each node, by slot.
        self.labels: dict[int, str] = {}
        #: The combined selectivity of the other predicates, by slot.
        self.selectivities: dict[int, float] = {}
        #: Costs cached by ``expand_direction``, keyed by relationship slot and whether it is expanded from the left.
        self.costs: dict[tuple[int, bool], float] = {}
        single = [(min(q.needs), q.expression) for q in graph.predicates if len(q.needs) == 1]
        for slot, expression in single:
            if (label := label_of(expression, slot)) is not None:
                self._record_label(slot, label)
        if len(graph.relationships) > 1:
            self._infer_labels(graph.relationships)
        for slot, expression in single:
            if label_of(expression, slot) is None:
                self.selectivities[slot] = self.selectivities.get(slot, 1.0) * self._selectivity(
                    slot, expression
                )

    def _record_label(self, slot: int, label: str) -> None:
        """Keeps the rarest label of a node, because it gives the best estimate."""
        known, counts = self.labels.get(slot), self.catalog.labels
        if known is None or counts.get(label, 0) < counts.get(known, 0):
            self.labels[slot] = label

    def _infer_labels(self, relationships: Iterable[Relationship]) -> None:
        """Assumes a label for a node without one, if all relationships of a type have it at that end."""
        labelled = set(self.labels)
        for rel in relationships:
            if not rel.types or (rel.length and rel.length[0] == 0):
                continue
            for end in {rel.left, rel.right} - labelled:
                for label in self.catalog.patterns:
                    if self._label_fraction(rel, end, label) == 1.0:
                        self._record_label(end, label)

    def _selectivity(self, slot: int, expression: p.Expression) -> float:
        """Returns a predicate's selectivity. For an equality, index statistics are used if available."""
        if isinstance(expression, p.Comparison) and expression.operators == ["="]:
            for index in self.catalog.indexes:
                has_label = (index.entity, index.label) == ("node", self.labels.get(slot))
                if (
                    has_label
                    and index.kind == "range"
                    and index.distinct
                    and len(index.keys) == 1
                    and p.Property(p.Slot(slot), index.keys[0]) in expression.operands
                ):
                    return 1 / index.distinct
        return default_selectivity(expression)

    def fan_out(self, relationship: Relationship, start: int) -> float:
        """Returns the rows per node in ``start``, before the predicates on the other end."""
        is_left = start == relationship.left
        degree = self._degree(relationship, self.labels.get(start), is_left)
        if relationship.length is None:
            return degree
        return path_rows(
            *relationship.length, degree, self._intermediate_fan_out(relationship, is_left)
        )

    def _degree(self, relationship: Relationship, label: str | None, is_left: bool) -> float:
        """Returns the number of relationships of a node with this label, as seen from the start of a step."""
        catalog, types = self.catalog, relationship.types
        if label is not None and label in catalog.patterns:
            total = sum(self._sides(label, name, relationship, is_left) for name in types or ("",))
            return total / max(1, catalog.labels.get(label, 0))
        return self._total(relationship) / max(1, catalog.nodes)

    def _intermediate_fan_out(self, relationship: Relationship, is_left: bool) -> float:
        """Returns the estimated fan-out at the intermediate nodes of a path.

        Intermediate nodes can have different labels from the endpoints. In a tree of comments under articles, for
        example, only the first hop has an article's degree. So the degrees of all known labels are averaged, weighted
        by how often a relationship ends at each.
        """
        types = relationship.types or ("",)
        total = self._total(relationship)
        reached, degrees = 0.0, 0.0
        for label in {*self.labels.values()} & self.catalog.patterns.keys():
            ends = sum(self._sides(label, name, relationship, not is_left) for name in types)
            reached += ends
            degrees += ends * self._degree(relationship, label, is_left)
        # Where the known labels do not account for all ends, the others have the average degree.
        rest = max(0.0, total - reached)
        degrees += rest * self._degree(relationship, None, is_left)
        return degrees / max(1.0, reached + rest)

    def _total(self, relationship: Relationship) -> int:
        directions = 2 if relationship.direction == "both" else 1
        return directions * self.catalog.count_relationships(relationship.types)

    def _sides(self, label: str, name: str, relationship: Relationship, is_left: bool) -> int:
        """Returns the number of relationships at nodes with a label, in the direction in which they are followed.

        ``name`` is the type, and empty for any type.
        """
        by_type = self.catalog.patterns[label]
        out, into = by_type.get(name, (0, 0))
        if relationship.direction == "both":
            return out + into
        return out if (relationship.direction == "out") == is_left else into

    def step_selectivity(self, relationship: Relationship, end: int) -> float:
        """Returns the fraction of a step's rows that satisfy the predicates on the relationship and its end node."""
        selectivity = self.selectivities.get(end, 1.0) * self.selectivities.get(
            relationship.slot, 1.0
        )
        label = self.labels.get(end)
        if label is None:
            return selectivity
        if label in self.catalog.patterns:
            ends = self._label_fraction(relationship, end, label)
            if relationship.length is None or ends == 1.0:
                return selectivity * ends
        return selectivity * self.catalog.labels.get(label, 0) / max(1, self.catalog.nodes)

    def _label_fraction(self, relationship: Relationship, end: int, label: str) -> float:
        """Returns the fraction of all such relationships that have the label at this end."""
        total = self._total(relationship)
        is_left, types = end == relationship.left, relationship.types or ("",)
        ends = sum(self._sides(label, name, relationship, is_left) for name in types)
        return min(1.0, ends / max(1, total))

    def into_selectivity(self, relationship: Relationship) -> float:
        """Returns the fraction of rows whose two bound nodes have the relationship."""
        ends = self.catalog.labels.get(self.labels.get(relationship.right, ""), self.catalog.nodes)
        return min(1.0, self.fan_out(relationship, relationship.left) / max(1, ends))

    def residual_selectivity(self, access: Access) -> float:
        """Returns the fraction of an access's rows that satisfy the predicates it does not cover."""
        selectivity = 1.0
        covered = [q.expression for q in access.covers]
        for slot in access.binds:
            label = self.labels.get(slot)
            if access.relationship is not None and label in self.catalog.patterns:
                selectivity *= self._label_fraction(access.relationship, slot, label)
            elif label is not None and not any(label_of(q, slot) for q in covered):
                selectivity *= self.catalog.labels.get(label, 0) / max(1, self.catalog.nodes)
            selectivity *= self.selectivities.get(slot, 1.0)
            for predicate in access.covers:
                if predicate.needs == {slot} and label_of(predicate.expression, slot) is None:
                    selectivity /= self._selectivity(slot, predicate.expression)
        return min(1.0, selectivity)


def path_rows(low: int, high: int | None, degree: float, onward: float) -> float:
    """Returns the estimated number of paths of ``low`` to ``high`` relationships from one node.

    ``degree`` is the start node's degree, and ``onward`` the degree of subsequent nodes.
    """
    longest = DEFAULT_PATH_LENGTH if high is None else min(high, DEFAULT_PATH_LENGTH)
    if high is None or low <= high:
        longest = max(low, longest)
    # Longer paths would change no decision, and their number would overflow.
    lengths = range(max(1, low), longest + 1)
    rows = sum(degree * onward ** min(length - 1, 20) for length in lengths)
    return min(rows + (low == 0), 1e12)


def list_length(expression: p.Expression) -> float:
    """Returns the number of elements of a list, which is known only if it is a literal."""
    return (
        float(len(expression.items))
        if isinstance(expression, p.ListLiteral)
        else DEFAULT_LIST_LENGTH
    )


def default_selectivity(expression: p.Expression) -> float:
    if isinstance(expression, p.Comparison) and expression.operators == ["="]:
        return EQUALITY_SELECTIVITY
    return DEFAULT_SELECTIVITY

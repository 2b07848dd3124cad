"""Native projections, which select nodes by label and relationships by type."""

import math
from collections.abc import Mapping
from typing import Annotated, Any

import msgspec

from samyama._base.escaping import quoted_name
from samyama._engine.gds import operations as ops
from samyama._engine.gds.configuration import Config, Count, Name, as_map, parse_names, read
from samyama._engine.gds.engine import Array, Engine
from samyama._engine.gds.projection import (
    ALL,
    NAMES_MAX,
    NodeProperty,
    Projection,
    RelationshipProperty,
    Relationships,
)
from samyama._engine.procedures import ProcedureError

__all__ = [
    "AGGREGATIONS",
    "ORIENTATIONS",
    "NativeConfig",
    "NativeProjection",
    "SizeConfig",
    "choice",
]

ORIENTATIONS = ("NATURAL", "REVERSE", "UNDIRECTED")
AGGREGATIONS = ("DEFAULT", "NONE", "SINGLE", "SUM", "MIN", "MAX", "COUNT")
_NEUTRAL_ELEMENTS = {"SUM": 0.0, "MIN": math.inf, "MAX": -math.inf}
#: A long list default counts as several properties.
_PROPERTIES_MAX = 2_000
_SAMPLE_NODES = 1_000


def _label_test(name: str) -> str:
    return "" if name == "*" else f":{quoted_name(name)}"


def choice(config: str, choices: tuple[str, ...], what: str) -> str:
    """Returns a word in upper case, which must be among the choices."""
    if config.upper() not in choices:
        raise ProcedureError(f"`{what}` must be one of {', '.join(choices)}, got `{config[:100]}`")
    return config.upper()


class NativeConfig(Config, kw_only=True):
    #: Additional properties for all labels, and for all types.
    node_properties: Any = None
    relationship_properties: Any = None
    #: Whether a relationship to a node that is not projected is an error.
    validate_relationships: bool = False


class SizeConfig(Config, kw_only=True):
    """The size of a graph that does not exist yet, for an estimate."""

    node_count: Count | None = None
    relationship_count: Annotated[int, msgspec.Meta(ge=0, le=2**62)] | None = None


class _NodePropertyConfig(Config, kw_only=True):
    property: Name
    default_value: int | float | list[int | float] | None = None


class _RelationshipPropertyConfig(Config, kw_only=True):
    property: Name
    default_value: float | None = None
    aggregation: str = "DEFAULT"

    def fallback(self) -> float:
        """Returns the value for a relationship that lacks the property."""
        if self.aggregation == "COUNT":
            return 1.0 if self.property == "*" else 0.0
        if self.default_value is None or math.isnan(self.default_value):
            return _NEUTRAL_ELEMENTS.get(self.aggregation, math.nan)
        return self.default_value


class _LabelConfig(Config, kw_only=True):
    label: Name
    properties: Any = None


class _TypeConfig(Config, kw_only=True):
    type: Name
    orientation: str = "NATURAL"
    aggregation: str = "DEFAULT"
    #: A hint. An algorithm that needs the incoming relationships finds them either way.
    index_inverse: bool = False
    properties: Any = None


def _entries(config: object, kind: type[Config], what: str) -> dict[str, Any]:
    """Reads a name, a map from new names to names or to keys, or a list of these. The first key is the name."""
    found, first_key = dict[str, Any](), kind.__struct_encode_fields__[0]
    for item in [] if config is None else config if isinstance(config, list) else [config]:
        if isinstance(item, str):
            item = {ALL if item == "*" and first_key != "property" else item: item}
        if not isinstance(item, Mapping):
            raise ProcedureError(f"{what} must be a name, a map, or a list of these")
        for name, conf in item.items():
            if len(found) >= NAMES_MAX:
                raise ProcedureError(f"{what} has more than {NAMES_MAX} names")
            if name in found or name == "*" or not isinstance(conf, str | Mapping):
                raise ProcedureError(f"{what} must have `{name[:100]}` once, with a name or a map")
            parse_names(name, what)
            conf = {first_key: conf} if isinstance(conf, str) else conf
            has_first = any(key.lower() == first_key for key in conf)
            found[name] = read(conf if has_first else {first_key: name, **conf}, kind)
    return found


def _properties(specific: object, common: object, kind: type[Config]) -> dict[str, Any]:
    both = [
        item
        for part in (specific, common)
        if part is not None
        for item in (part if isinstance(part, list) else [part])
    ]
    return _entries(both, kind, "`properties`")


def _aggregations(name: str, conf: _TypeConfig) -> tuple[str, ...] | None:
    """Sets the aggregation of each property, and returns them. Returns None if parallel relationships are kept."""
    conf.aggregation = choice(conf.aggregation, AGGREGATIONS, "aggregation")
    for mapping in conf.properties.values():
        mapping.aggregation = choice(mapping.aggregation, AGGREGATIONS, "aggregation").replace(
            "DEFAULT", conf.aggregation
        )
        if mapping.property == "*" and mapping.aggregation != "COUNT":
            raise ProcedureError("the property `*` can only have the aggregation COUNT")
    found = tuple(mapping.aggregation for mapping in conf.properties.values())
    keeps_parallel = {
        aggregation in ("DEFAULT", "NONE") for aggregation in found or [conf.aggregation]
    }
    if len(keeps_parallel) > 1:
        raise ProcedureError(f"either all properties of `{name}` need an aggregation, or none")
    if not found and conf.aggregation in ("SUM", "MIN", "MAX", "COUNT"):
        raise ProcedureError(
            f"the aggregation {conf.aggregation} of `{name}` needs a property; SINGLE does not"
        )
    return None if keeps_parallel.pop() else found


class NativeProjection:
    """A projection specification. The constructor validates it and counts the nodes and relationships."""

    def __init__(
        self, engine: Engine, nodes: object, relationships: object, conf: NativeConfig
    ) -> None:
        self._engine, self._conf = engine, conf
        self._labels: dict[str, _LabelConfig] = _entries(nodes, _LabelConfig, "`nodeProjection`")
        self._types: dict[str, _TypeConfig] = _entries(
            relationships, _TypeConfig, "`relationshipProjection`"
        )
        if not self._labels or not self._types:
            raise ProcedureError(
                "a projection needs at least one label and one type. `*` selects all"
            )
        self._values = 0
        for label in self._labels.values():
            label.properties = self._count_properties(
                _properties(label.properties, conf.node_properties, _NodePropertyConfig)
            )
        for spec in self._types.values():
            spec.orientation = choice(spec.orientation, ORIENTATIONS, "orientation")
            spec.properties = self._count_properties(
                _properties(
                    spec.properties, conf.relationship_properties, _RelationshipPropertyConfig
                )
            )
        self._aggregations = {name: _aggregations(name, spec) for name, spec in self._types.items()}
        self._check_names()
        self._label_counts = [self._count("(n{})", spec.label) for spec in self._labels.values()]
        self._type_counts = {
            name: self._count("()-[r{}]->()", spec.type)
            * (2 if spec.orientation == "UNDIRECTED" else 1)
            for name, spec in self._types.items()
        }
        #: Upper bounds.
        self.node_count = min(sum(self._label_counts), self._count("(n{})", "*"))
        self.relationship_count = sum(self._type_counts.values())

    def _count_properties(self, properties: dict[str, Any]) -> dict[str, Any]:
        """Common properties are repeated for each label and type, in unaccounted memory."""
        defaults = (mapping.default_value for mapping in properties.values())
        self._values += sum(
            1 + (len(default) // 8 if isinstance(default, list) else 0) for default in defaults
        )
        if self._values > _PROPERTIES_MAX:
            raise ProcedureError(
                f"all labels and types together can have at most {_PROPERTIES_MAX} properties"
            )
        return properties

    def override_counts(self, size: SizeConfig) -> None:
        """Replaces the counts, for an estimate."""
        if size.node_count is not None:
            self.node_count, self._label_counts = size.node_count, [size.node_count]
        if size.relationship_count is not None:
            self.relationship_count = size.relationship_count
            self._type_counts = dict.fromkeys(
                self._types, self.relationship_count // len(self._types)
            )

    def _count(self, pattern: str, name: str) -> int:
        query = f"MATCH {pattern.format(_label_test(name))} RETURN count(*) AS count"
        return int(self._engine.context.run(query)[0]["count"])

    def _check_names(self) -> None:
        """A misspelled name would silently make an empty projection."""
        entries: list[_LabelConfig | _TypeConfig] = [*self._labels.values(), *self._types.values()]
        for procedure, what, requested in (
            ("db.labels", "labels", {spec.label for spec in self._labels.values()}),
            (
                "db.relationshipTypes",
                "relationship types",
                {spec.type for spec in self._types.values()},
            ),
            (
                "db.propertyKeys",
                "properties",
                {
                    mapping.property
                    for spec in entries
                    for mapping in spec.properties.values()
                    if mapping.default_value is None
                },
            ),
        ):
            rows = self._engine.context.call(procedure) if requested - {"*"} else []
            if missing := requested - {"*", *(name for row in rows for name in row.values())}:
                raise ProcedureError(
                    f"Invalid projection, one or more {what} not found: {sorted(missing)[:10]}"
                )

    def _nodes_bytes(self) -> int:
        return 40 * sum(self._label_counts) + 32 * self.node_count

    def _relationships_bytes(self, name: str) -> int:
        return 48 * self.node_count + 3 * self._type_counts[name] * (
            4 + 8 * len(self._types[name].properties)
        )

    def estimate_bytes(self) -> int:
        properties = len({name for spec in self._labels.values() for name in spec.properties})
        total = self._nodes_bytes() + 48 * properties * self.node_count
        for spec, count in zip(self._labels.values(), self._label_counts, strict=False):
            total += sum(
                count * self._sample_bytes(spec.label, mapping)
                for mapping in spec.properties.values()
            )
        return total + sum(map(self._relationships_bytes, self._types))

    def _sample_bytes(self, label: str, mapping: _NodePropertyConfig) -> int:
        """Returns the mean size of a projected value, which for a list depends on its length and precision."""
        query = f"""
            MATCH (n{_label_test(label)}) WHERE n[$key] IS NOT NULL OR $default IS NOT NULL
            RETURN id(n) AS id LIMIT {_SAMPLE_NODES}"""
        rows = self._engine.context.run(query, key=mapping.property, default=mapping.default_value)
        ids, positions = (
            self._engine.array(row["id"] for row in rows),
            self._engine.array(range(len(rows))),
        )
        sources = ((positions, mapping.property, mapping.default_value),)
        sample = self._engine.compute(
            ops.ReadNodeProperty(ids=ids, name=mapping.property, sources=sources)
        )
        return sample.memory_bytes // max(1, len(rows))

    def describe(self) -> dict[str, Any]:
        return {
            "nodeProjection": {name: as_map(spec) for name, spec in self._labels.items()},
            "relationshipProjection": {name: as_map(spec) for name, spec in self._types.items()},
            "validateRelationships": self._conf.validate_relationships,
        }

    def load(self) -> Projection:
        names = tuple(spec.label for spec in self._labels.values())
        ids, positions = self._engine.compute(ops.ReadNodes(labels=names), self._nodes_bytes())
        labels = dict(zip(self._labels, positions, strict=True))
        keys = dict.fromkeys(name for spec in self._labels.values() for name in spec.properties)
        return Projection(
            ids,
            labels,
            {name: self._load_property(name, ids, labels) for name in keys},
            {name: self._load_relationships(name, ids) for name in self._types},
            self.describe(),
        )

    def _load_property(self, name: str, ids: Array, labels: Mapping[str, Array]) -> NodeProperty:
        owners = {
            label: spec.properties[name]
            for label, spec in self._labels.items()
            if name in spec.properties
        }
        sources = tuple(
            (labels[label], mapping.property, mapping.default_value)
            for label, mapping in owners.items()
        )
        values = self._engine.compute(
            ops.ReadNodeProperty(ids=ids, name=name, sources=sources), 48 * ids.count
        )
        default = sources[0][2]
        return NodeProperty(
            values,
            frozenset(owners),
            None if isinstance(default, list) else default,
            is_persistent=True,
        )

    def _load_relationships(self, name: str, ids: Array) -> Relationships:
        conf = self._types[name]
        adjacency, arrays = self._engine.compute(
            ops.ReadRelationships(
                ids=ids,
                type_name=conf.type,
                orientation=conf.orientation,
                # No property has an empty key, so `*` always has its default.
                properties=tuple(
                    ("" if mapping.property == "*" else mapping.property, mapping.fallback())
                    for mapping in conf.properties.values()
                ),
                aggregations=self._aggregations[name],
                validates=self._conf.validate_relationships,
            ),
            self._relationships_bytes(name),
        )
        properties = {
            key: RelationshipProperty(
                values,
                spec.default_value,
                spec.aggregation.replace("DEFAULT", "NONE"),
                is_persistent=True,
            )
            for (key, spec), values in zip(conf.properties.items(), arrays, strict=True)
        }
        return Relationships(adjacency, conf.orientation == "UNDIRECTED", properties)

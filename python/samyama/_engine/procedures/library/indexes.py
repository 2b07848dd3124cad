"""Procedures that list, create and drop indexes and constraints."""

from collections.abc import Iterator
from typing import Any, NamedTuple

from samyama._base.escaping import quoted_name
from samyama._engine.procedures import EMPTY, Context, Map, ProcedureError, Row, procedure
from samyama._engine.procedures.library.options import Options, read_options


@procedure("db.index.fulltext.awaitEventuallyConsistentIndexRefresh")
def await_refresh(context: Context) -> None:
    """No-op: full-text indexes are updated synchronously."""


@procedure("db.resampleIndex")
def resample_index(context: Context, index_name: str) -> None:
    """No-op: index statistics are exact."""


@procedure("db.resampleOutdatedIndexes")
def resample_outdated_indexes(context: Context) -> None:
    """No-op: index statistics are exact."""


@procedure("db.index.vector.createNodeIndex", mode="SCHEMA", privileges=["create_index"])
def create_vector_index(
    context: Context,
    index_name: str,
    label: str,
    property_key: str,
    vector_dimension: int,
    vector_similarity_function: str,
) -> None:
    """Create a node vector index, like CREATE VECTOR INDEX."""
    pattern, properties = _Rule(label, (property_key,), is_unique=False).target()
    config = {
        "vector.dimensions": vector_dimension,
        "vector.similarity_function": vector_similarity_function,
    }
    command = f"CREATE VECTOR INDEX $name FOR {pattern} ON {properties} OPTIONS $options"
    context.run(command, name=index_name, options={"indexConfig": config})


class NodeIndex(Row):
    name: str
    label: Any
    properties: list[str]
    status: str
    type: str
    failure: str = "NO FAILURE"
    population_progress: float = 0.0
    size: int = 0
    values_selectivity: float = 0.0
    user_description: str = ""


class _LabelFilter(Options):
    labels: tuple[str, ...] = ()
    exclude_labels: tuple[str, ...] = ()


class _TypeFilter(Options):
    relationships: tuple[str, ...] = ()
    exclude_relationships: tuple[str, ...] = ()


def _schema(
    context: Context, entity: str, included: tuple[str, ...], excluded: tuple[str, ...]
) -> Iterator[NodeIndex]:
    """Yields the constraints and then the indexes. APOC names each by what it covers."""
    if included and excluded:
        raise ProcedureError("`config` can either include or exclude names")
    statistics = {index["name"]: index for index in context.call("engine.indexes", False)}
    for entry in context.call("show.constraints", [], []) + context.call("show.indexes", [], []):
        names, keys = sorted(entry["labelsOrTypes"] or []), entry["properties"] or []
        if (
            entry["entityType"] != entity
            or {*names} & {*excluded}
            or (included and not {*names} & {*included})
        ):
            continue
        covered = names or ["<any-labels>" if entity == "NODE" else "<any-types>"]
        label = covered[0] if len(covered) == 1 else covered
        row = NodeIndex(
            f":{','.join(covered)}({','.join(keys)})",
            label,
            keys,
            entry.get("state", ""),
            entry["type"],
        )
        row.user_description = entry["createStatement"] or entry["name"]
        if "state" in entry:
            counts = statistics.get(entry["name"], {"entries": 0, "distinct": 0})
            row.population_progress, row.size = entry["populationPercent"], counts["entries"]
            row.values_selectivity = counts["distinct"] / row.size if row.size else 1.0
        yield row


@procedure("apoc.schema.nodes", privileges=["show_index", "show_constraint"])
def schema_nodes(context: Context, config: Map = EMPTY) -> Iterator[NodeIndex]:
    """Indexes and constraints of nodes. `config`: `labels` or `excludeLabels`."""
    options = read_options(config, _LabelFilter)
    rows = _schema(context, "NODE", options.labels, options.exclude_labels)
    # APOC sorts the constraints, which have no status, and then the indexes by their labels.
    yield from sorted(rows, key=lambda row: (row.status != "", str(row.label)))


class RelationshipIndex(Row):
    name: str
    type: str
    properties: list[str]
    status: str
    relationship_type: Any


@procedure("apoc.schema.relationships", privileges=["show_index", "show_constraint"])
def schema_relationships(context: Context, config: Map = EMPTY) -> Iterator[RelationshipIndex]:
    """Indexes and constraints of relationships. `config`: `relationships` or `excludeRelationships`."""
    options = read_options(config, _TypeFilter)
    for index in _schema(
        context, "RELATIONSHIP", options.relationships, options.exclude_relationships
    ):
        yield RelationshipIndex(index.name, index.type, index.properties, index.status, index.label)


#: The memory per (label, key) pair in a set. A full-text index has every combination.
_PAIR_BYTES = 128


class ValueCount(Row):
    label: str
    key: str
    value: Any
    count: int


@procedure("apoc.schema.properties.distinctCount")
def distinct_count(context: Context, label: str = "", key: str = "") -> Iterator[ValueCount]:
    """Value counts for an indexed node property. An empty string selects all labels or keys."""
    indexes = context.call("engine.indexes", False)
    context.allocate(
        _PAIR_BYTES * sum(len(index["labels"]) * len(index["keys"]) for index in indexes)
    )
    indexed = {
        (index_label, index_key)
        for index in indexes
        for index_label in index["labels"]
        for index_key in index["keys"]
        if index["entityType"] == "NODE" and label in ("", index_label) and key in ("", index_key)
    }
    query = (
        "MATCH (n:$($label)) WITH n[$key] AS value WHERE value IS NOT NULL RETURN value, count(*)"
    )
    for index_label, index_key in sorted(indexed):
        for row in context.run(query, label=index_label, key=index_key):
            yield ValueCount(index_label, index_key, *row.values())


class Values(Row):
    value: list[Any]


@procedure("apoc.schema.properties.distinct")
def distinct(context: Context, label: str, key: str) -> Iterator[Values]:
    """The distinct values of an indexed node property."""
    counts: Any = distinct_count.function(context, label, key)
    yield Values([row.value for row in counts])


class AssertRow(Row):
    label: Any
    key: str | None
    keys: list[str]
    unique: bool
    action: str


#: Escaping can expand a character to six four-byte characters, and a command is copied four times.
_COMMAND_BYTES_PER_CHARACTER = 96


class _Rule(NamedTuple):
    """A range index or a uniqueness constraint on nodes."""

    label: str
    keys: tuple[str, ...]
    is_unique: bool

    def target(self) -> tuple[str, str]:
        """Returns the pattern and the properties for a command, which cannot have them as parameters."""
        properties = ", ".join(f"n.{quoted_name(key)}" for key in self.keys)
        return f"(n:{quoted_name(self.label)})", f"({properties})"

    def row(self, action: str) -> AssertRow:
        key = self.keys[0] if len(self.keys) == 1 else None
        return AssertRow(self.label, key, list(self.keys), self.is_unique, action)


def _parse_rules(by_label: Map | None, *, is_unique: bool) -> Iterator[_Rule]:
    """Reads an argument such as ``{Person: ['name', ['born', 'city']]}``."""
    for label, listed in (by_label or {}).items():
        for item in listed if isinstance(listed, list) else [listed]:
            keys = tuple(item) if isinstance(item, list) else (item,)
            if not keys or not all(isinstance(key, str) for key in keys):
                raise ProcedureError(f"the keys of `{label}` must be strings or lists of strings")
            yield _Rule(label, keys, is_unique)


def _existing_rules(context: Context) -> Iterator[tuple[str, _Rule]]:
    indexes = sorted(context.call("show.indexes", [], []), key=lambda entry: entry["id"])
    constraints = {entry["name"]: entry for entry in context.call("show.constraints", [], [])}
    # APOC lists them in the order of their creation.
    for entry in indexes + [constraints[row["name"]] for row in context.call("engine.constraints")]:
        is_unique = entry["type"] == "UNIQUENESS"
        if is_unique or (
            entry["type"] == "RANGE"
            and entry["entityType"] == "NODE"
            and not entry["owningConstraint"]
        ):
            yield (
                entry["name"],
                _Rule(entry["labelsOrTypes"][0], tuple(entry["properties"]), is_unique),
            )


@procedure(
    "apoc.schema.assert",
    mode="SCHEMA",
    privileges=["create_index", "drop_index", "create_constraint", "drop_constraint"],
)
def assert_schema(
    context: Context,
    indexes: Map | None,
    constraints: Map | None,
    drop_existing: bool | None = True,
) -> Iterator[AssertRow]:
    """Ensure that these node range indexes and uniqueness constraints exist, and drop the others."""
    if drop_existing is None:
        raise ProcedureError("`dropExisting` must be true or false")
    missing = dict.fromkeys(
        [*_parse_rules(indexes, is_unique=False), *_parse_rules(constraints, is_unique=True)]
    )
    for name, rule in _existing_rules(context):
        if rule in missing:
            del missing[rule]
            yield rule.row("KEPT")
        elif drop_existing:
            context.run(
                "DROP CONSTRAINT $name" if rule.is_unique else "DROP INDEX $name", name=name
            )
            yield rule.row("DROPPED")
    for rule in missing:
        context.allocate(_COMMAND_BYTES_PER_CHARACTER * sum(map(len, (rule.label, *rule.keys))))
        pattern, properties = rule.target()
        if rule.is_unique:
            context.run(f"CREATE CONSTRAINT FOR {pattern} REQUIRE {properties} IS UNIQUE")
        else:
            context.run(f"CREATE INDEX FOR {pattern} ON {properties}")
        yield rule.row("CREATED")

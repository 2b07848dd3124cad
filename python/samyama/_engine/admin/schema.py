"""The OPTIONS of CREATE INDEX, and the rows of SHOW INDEXES and SHOW CONSTRAINTS, as in Neo4j 5."""

import reprlib
import zlib
from collections.abc import Iterator
from typing import Any

from samyama._base import codes
from samyama._base.escaping import quoted_name
from samyama._engine.procedures import Context, Map, Row, procedure
from samyama._engine.procedures.context import StatusError
from samyama._engine.procedures.defined import constant

VECTOR_DIMENSIONS_MAX = 4_096
#: These settings only tune Neo4j's own indexes, and do not affect results here.
_IGNORED_SETTINGS = ("spatial.", "fulltext.eventually_consistent")
#: The name in the engine, the types and the maximum of each numeric setting. The minimum is 1.
_VECTOR_TUNING = {
    "vector.hnsw.m": ("m", (int,), 512),
    "vector.hnsw.ef_construction": ("efConstruction", (int,), 3_200),
    "vector.default_search_expansion_factor": ("expansionFactor", (int, float), 10_000),
}
_IS_QUANTIZED = "vector.quantization.enabled"
#: The token lookup indexes are part of the store. They have the names that Neo4j gives them.
_LOOKUPS = (
    ("index_343aff4e", "NODE", "(n) ON EACH labels(n)"),
    ("index_f7700477", "RELATIONSHIP", "()-[r]-() ON EACH type(r)"),
)


def _require(condition: bool, message: str) -> None:
    if not condition:
        raise StatusError((codes.ARGUMENT_ERROR, "22003"), message)


class IndexSettings(Row):
    settings: Map


@procedure("admin.indexOptions", is_internal=True)
def index_options(context: Context, kind: str, options: Any) -> Iterator[IndexSettings]:
    """Checks ``{indexProvider: '...', indexConfig: {...}}``, and yields the settings for CreateIndex."""
    options = {} if options is None else options
    _require(isinstance(options, dict), f"OPTIONS takes a map, got {reprlib.repr(options)}")
    for name in options:
        is_known = name in ("indexConfig", "indexProvider")
        _require(is_known, f"unknown option `{name}`: expected indexConfig or indexProvider")
    config, settings = options.get("indexConfig", {}), dict[str, object]()
    _require(isinstance(config, dict), f"indexConfig must be a map, got {reprlib.repr(config)}")
    for name, value in config.items():
        match kind, name, value:
            case "fulltext", "fulltext.analyzer", str():
                settings["analyzer"] = value
            case "vector", "vector.dimensions", int() if not isinstance(value, bool):
                problem = (
                    f"vector.dimensions must be from 1 to {VECTOR_DIMENSIONS_MAX}, got {value}"
                )
                _require(1 <= value <= VECTOR_DIMENSIONS_MAX, problem)
                settings["dimensions"] = value
            case "vector", "vector.similarity_function", str():
                problem = f"unknown similarity function `{value}`: expected cosine or euclidean"
                _require(value.lower() in ("cosine", "euclidean"), problem)
                settings["isEuclidean"] = value.lower() == "euclidean"
            case "vector", _, _ if name in _VECTOR_TUNING:
                key, kinds, highest = _VECTOR_TUNING[name]
                problem = f"{name} must be from 1 to {highest}, got {reprlib.repr(value)}"
                _require(type(value) in kinds and 1 <= value <= highest, problem)
                settings[key] = value
            case "vector", "vector.quantization.enabled", bool():
                _set_quantized(settings, value)
            case "vector", "vector.quantization.type", str():
                problem = f"unsupported quantization type `{value}`: expected scalar or none"
                _require(value.lower() in ("scalar", "none"), problem)
                _set_quantized(settings, value.lower() == "scalar")
            case _:
                problem = f"`{name}` is not a setting for this kind of index, or cannot be {reprlib.repr(value)}"
                _require(name.startswith(_IGNORED_SETTINGS), problem)
    yield IndexSettings(settings)


def _set_quantized(settings: dict[str, object], is_quantized: bool) -> None:
    problem = f"{_IS_QUANTIZED} contradicts vector.quantization.type"
    _require(settings.setdefault("isQuantized", is_quantized) == is_quantized, problem)


_TUNING_NAMES = {key: name for name, (key, _, _) in _VECTOR_TUNING.items()} | {
    "isQuantized": _IS_QUANTIZED
}


def _options(index: Map) -> Map:
    config = {_TUNING_NAMES[key]: value for key, value in (index.get("tuning") or {}).items()}
    if index.get("analyzer"):
        config = {"fulltext.analyzer": index["analyzer"], "fulltext.eventually_consistent": False}
    if index.get("isEuclidean") is not None:
        config["vector.similarity_function"] = "EUCLIDEAN" if index["isEuclidean"] else "COSINE"
    if index.get("dimensions"):
        config["vector.dimensions"] = index["dimensions"]
    return {"indexProvider": index["provider"], "indexConfig": config}


def _target(definition: Map) -> tuple[str, str]:
    """Returns ``name FOR (n:Label)`` or ``name FOR ()-[r:TYPE]-()``, and the list of the properties."""
    labels, variable = (
        "|".join(map(quoted_name, definition["labels"])),
        definition["entityType"][0].lower(),
    )
    pattern = f"(n:{labels})" if variable == "n" else f"()-[r:{labels}]-()"
    keys = ", ".join(f"{variable}.{quoted_name(key)}" for key in definition["keys"])
    return f"{quoted_name(definition['name'])} FOR {pattern}", keys


class IndexRow(Row, kw_only=True):
    id: int
    name: str
    state: str
    population_percent: float
    type: str
    entity_type: str
    labels_or_types: list[str] | None
    properties: list[str] | None
    index_provider: str
    owning_constraint: str | None
    last_read: Any = None
    read_count: int | None = None
    tracked_since: Any = None
    options: Map
    failure_message: str = ""
    create_statement: str | None


def _all_indexes(context: Context) -> Iterator[tuple[Map, str | None]]:
    """Yields each index with the command that creates it, which is None if a constraint does."""
    for id, (name, entity, target) in enumerate(_LOOKUPS, 1):
        lookup = {"id": id, "name": name, "type": "LOOKUP", "entityType": entity, "progress": 1.0}
        yield lookup | {"provider": "token-lookup-1.0"}, f"CREATE LOOKUP INDEX {name} FOR {target}"
    for index in context.call("engine.indexes", True):
        (target, keys), kind = _target(index), index["type"]
        keys = f"EACH [{keys}]" if kind == "FULLTEXT" else f"({keys})"
        options = f" OPTIONS {constant(_options(index))}" if kind in ("FULLTEXT", "VECTOR") else ""
        statement = None if index["owner"] else f"CREATE {kind} INDEX {target} ON {keys}{options}"
        yield index | {"id": index["id"] + len(_LOOKUPS) + 1}, statement


@procedure("show.indexes", is_internal=True)
def indexes(context: Context, names: list[str], kinds: list[str]) -> Iterator[IndexRow]:
    for index, statement in sorted(_all_indexes(context), key=lambda pair: pair[0]["name"]):
        if not kinds or index["type"] in kinds:
            yield IndexRow(
                id=index["id"],
                name=index["name"],
                # Searches compare all vectors until half of the HNSW graph is built.
                state="POPULATING"
                if index.get("isPopulating") or index["progress"] < 0.5
                else "ONLINE",
                population_percent=index["progress"] * 100 // 1,
                type=index["type"],
                entity_type=index["entityType"],
                labels_or_types=index.get("labels"),
                properties=index.get("keys"),
                index_provider=index["provider"],
                owning_constraint=index.get("owner"),
                options=_options(index),
                create_statement=statement,
            )


class ConstraintRow(Row):
    id: int
    name: str
    type: str
    entity_type: str
    labels_or_types: list[str]
    properties: list[str]
    owned_index: str | None
    property_type: str | None
    options: Map | None
    create_statement: str


@procedure("show.constraints", is_internal=True)
def constraints(context: Context, names: list[str], kinds: list[str]) -> Iterator[ConstraintRow]:
    for constraint in sorted(context.call("engine.constraints"), key=lambda row: row["name"]):
        # No id is stored, and the order of the constraints differs between replicas.
        id = zlib.crc32(constraint["name"].encode())
        name, kind, entity, labels, properties, has_index, value_type = constraint.values()
        if not all(word in f"{entity} {kind}" for word in kinds):
            continue
        rules = {"UNIQUENESS": "UNIQUE", "EXISTENCE": "NOT NULL", "KEY": f"{entity} KEY"}
        (target, keys), rule = (
            _target(constraint),
            rules.get(kind.rpartition("_")[2], f":: {value_type}"),
        )
        statement = f"CREATE CONSTRAINT {target} REQUIRE ({keys}) IS {rule}"
        index, options = (name, _options({"provider": "range-1.0"})) if has_index else (None, None)
        yield ConstraintRow(
            id, name, kind, entity, labels, properties, index, value_type, options, statement
        )

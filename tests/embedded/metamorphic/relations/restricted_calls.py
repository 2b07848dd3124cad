"""Procedures, full-text search and vector search show a user nothing that is hidden from that user.

They are compared as in :mod:`~tests.embedded.metamorphic.relations.restricted`. The scores of full-text search must
be equal as well: they depend on all documents, so they could leak hidden ones.
"""

from tests.embedded.metamorphic.check import Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.relations.restricted import compare_with_visible
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Query, generate_query
from tests.support.generators.schema import LABELS, TYPES

__all__ = ["RestrictedCalls"]

_LABELS, _TYPES = "|".join(LABELS), "|".join(TYPES)
#: The indexes that the queries search.
SEARCHES = (
    f"CREATE FULLTEXT INDEX texts IF NOT EXISTS FOR (n:{_LABELS}) ON EACH [n.s, n.m]",
    f"CREATE FULLTEXT INDEX links IF NOT EXISTS FOR ()-[r:{_TYPES}]-() ON EACH [r.s, r.m]",
    "CREATE VECTOR INDEX vectors IF NOT EXISTS FOR (n:A) ON (n.l) "
    "OPTIONS {indexConfig: {`vector.dimensions`: 2, `vector.similarity_function`: 'cosine'}}",
    "CREATE VECTOR INDEX arrows IF NOT EXISTS FOR ()-[r:R]-() ON (r.l) "
    "OPTIONS {indexConfig: {`vector.dimensions`: 2, `vector.similarity_function`: 'euclidean'}}",
)
_SEARCH_TERMS = ("a", "b", "ab", "a OR b", "a AND NOT ab", "a*", "s:a", "m:b", "10 OR 1.5", "ab~1")
#: More than any graph has. With fewer, the choice between equally near vectors would be unspecified.
_ALL = 100

#: Calls with the columns to compare. ``nodes`` and ``relationships`` of a schema exist only in the result.
_CALLS: tuple[tuple[str, str], ...] = (
    ("db.labels()", "label"),
    ("db.relationshipTypes()", "relationshipType"),
    (
        "db.schema.nodeTypeProperties()",
        "nodeType, nodeLabels, propertyName, propertyTypes, mandatory",
    ),
    ("db.schema.relTypeProperties()", "relType, propertyName, propertyTypes, mandatory"),
    ("db.schema.visualization()", "size(nodes) AS nodes, size(relationships) AS relationships"),
    ("apoc.meta.data()", "label, property, count, type, array, left, right, other, otherLabels"),
    ("apoc.meta.graph()", "size(nodes) AS nodes, size(relationships) AS relationships"),
    (
        "apoc.meta.nodeTypeProperties()",
        "nodeType, nodeLabels, propertyName, propertyTypes, mandatory, propertyObservations, totalObservations",
    ),
    (
        "apoc.meta.relTypeProperties()",
        "relType, sourceNodeLabels, targetNodeLabels, propertyName, propertyObservations, totalObservations",
    ),
    ("apoc.meta.schema()", "value"),
    ("apoc.meta.stats()", "nodeCount, relCount, labels, relTypes, relTypesCount"),
)


#: Columns with lists whose order is unspecified.
_BAGS = ("other", "otherLabels")


def _columns(returned: str) -> dict[str, str]:
    names = [item.split()[-1] for item in returned.split(", ")]
    return {name: "bag of string" if name in _BAGS else "any" for name in names}


def _search(choices: Choices) -> Query:
    entity = choices.pick(("node", "relationship"))
    procedure = "queryNodes" if entity == "node" else "queryRelationships"
    if choices.chance(60):
        index = "texts" if entity == "node" else "links"
        call = f"db.index.fulltext.{procedure}('{index}', '{choices.pick(_SEARCH_TERMS)}')"
    else:
        index = "vectors" if entity == "node" else "arrows"
        vector = choices.pick(("[1, 2]", "[2.0, 1.0]", "[-1, 0.5]"))
        call = f"db.index.vector.{procedure}('{index}', {_ALL}, {vector})"
    return Query(
        [f"CALL {call} YIELD {entity}, score", f"RETURN {entity}, score"], _columns("x, score")
    )


def _walk(choices: Choices) -> Query:
    start = f"MATCH (start:{choices.pick(LABELS)})"
    level, label, kind = choices.between(1, 3), choices.pick(LABELS), choices.pick(TYPES)
    options = f"{{maxLevel: {level}, labelFilter: '{choices.pick(('', '-', '>', '/'))}{label}'}}"
    last = "YIELD path WITH start, last(nodes(path)) AS node"
    calls = (
        f"apoc.path.subgraphNodes(start, {{maxLevel: {level}}}) YIELD node",
        f"apoc.path.subgraphNodes(start, {options}) YIELD node",
        f"apoc.path.expandConfig(start, {options}) {last}",
        f"apoc.neighbors.tohop(start, '{kind}', {level}) YIELD node",
        "apoc.nodes.get(start) YIELD node",
    )
    call = f"CALL {choices.pick(calls)}"
    return Query([start, call, "RETURN start, node"], {"start": "node", "node": "node"})


def _run(choices: Choices) -> Query:
    """A dynamic query."""
    inner = generate_query(choices)
    text = inner.text.replace("\\", "\\\\").replace('"', '\\"')
    call = f'CALL apoc.cypher.run("{text}", {{}}) YIELD value'
    items = [f"value.`{name}` AS `{name}`" for name in inner.columns]
    return Query([call, f"RETURN {', '.join(items)}"], inner.columns)


def _table(choices: Choices) -> Query:
    call, returned = choices.pick(_CALLS)
    yields = ", ".join(
        item.split(" AS ")[0].removeprefix("size(").rstrip(")") for item in returned.split(", ")
    )
    return Query([f"CALL {call} YIELD {yields}", f"RETURN {returned}"], _columns(returned))


class RestrictedCalls:
    name, weight = "restricted_calls", 4

    def make(self, choices: Choices) -> Query:
        return choices.weighted((50, _search), (15, _walk), (15, _run), (20, _table))(choices)

    def run(self, harness: Harness, query: Query, choices: Choices) -> Violation | None:
        engine = harness.engine
        engine.prepare(SEARCHES)
        return compare_with_visible(
            harness,
            query,
            choices,
            set_role=engine.set_role,
            run_query=engine.run_query,
            indexes=SEARCHES,
        )

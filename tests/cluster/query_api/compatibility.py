"""Requests whose responses are compared with Neo4j 2026.08.1.

``python -m tests.cluster.query_api.compatibility`` queries Neo4j, and writes its responses to ``neo4j_responses.txt``.
"""

import json
import re
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

from tests.cluster.query_api.client import QUERY, request
from tests.embedded.against_neo4j.neo4j import CURRENT, Neo4j

from samyama.testing.ports import PortBlock

__all__ = ["RESPONSES", "transcript"]

RESPONSES = Path(__file__).with_name("neo4j_responses.txt")
_OLD = "/db/neo4j/tx"
_TYPED = "application/vnd.neo4j.query"
_ENTITIES = "CREATE p = (a:A {x: 1})<-[r:R {y: [1.5]}]-(b) RETURN a, r, p, [a, {k: r}] AS nested"
_SCALARS = """RETURN [null, true, 1, 1.0, 1e21, -0.0, 0.0 / 0, -1 / 0.0, 'é\\n"'] AS plain,
    [date('2020-01-02'), time('12:00+01:00'), localtime('12:00:01.5'), datetime('2020-01-01T12:00Z'),
    datetime('2020-01-01T12:00:00.1234[Europe/Berlin]'), localdatetime('-0001-01-01T12:00:30'),
    duration('P1Y2M3DT4H5M6.5S'),
    duration('PT-1.5S')] AS temporal, point({x: 1, y: 2.5}) AS flat, point({longitude: 1, latitude: 2, height: 3}) AS
    high"""
_NEW_TYPES = (
    "CYPHER 25 RETURN vector([1, 2], 2, INT8) AS a, vector([0.1], 1, FLOAT32) AS b, uuid(1, 2) AS c"
)
_PARAMETERS = [
    ("Null", None),
    ("Integer", "-9223372036854775808"),
    ("Float", "0.30000000000000004"),
    ("Base64", "AQL/"),
    ("Time", "01:02:03.000000004-05:30"),
    ("ZonedDateTime", "2020-10-25T02:30:00+01:00[Europe/Berlin]"),
    ("Duration", "P-1Y2DT0.5S"),
    ("Point", "SRID=4979;POINT Z (1.0 2.0 3.0)"),
    ("Vector", {"coordinatesType": "INT16", "coordinates": ["-300"]}),
    ("Map", {"a": {"$type": "List", "_value": [{"$type": "Boolean", "_value": True}]}}),
    ("Integer", "1.5"),
    ("Colour", "red"),
]

#: The path, the body, and the headers. ``{id}`` is the last transaction.
_Request = tuple[str, Any, dict[str, str]]


def _query_api() -> Iterator[_Request]:
    for statement in (_ENTITIES, _SCALARS, _NEW_TYPES):
        for media_type in ("application/json", f"{_TYPED}.v1.2", "application/jsonl"):
            yield QUERY, {"statement": statement}, {"Accept": media_type}
    for name, content in _PARAMETERS:
        body = {"statement": "RETURN $p", "parameters": {"p": {"$type": name, "_value": content}}}
        yield QUERY, body, {"Accept": f"{_TYPED}.v1.1", "Content_Type": f"{_TYPED}.v1.1"}
    bodies: list[Any] = [
        {
            "statement": "RETURN $p",
            "parameters": {"p": [1, 1.0, 2.2250738585072011e-308, {"$type": "Integer"}]},
        },
        {"statement": "RETURN $p", "parameters": {"p": 2**63}},
        {
            "statement": "CREATE (:B {x: 1})",
            "includeCounters": True,
            "maxExecutionTime": 60,
            "txMetadata": {"a": 1},
        },
        {"statement": "CALL () { CREATE () } IN TRANSACTIONS"},
        {
            "statement": "MATCH (n:Missing) RETURN n",
            "notificationsFilter": {"minimumSeverityLevel": "OFF"},
        },
        {"statement": "CREATE ()", "accessMode": "READ"},
        {"statement": "RETURN 1", "accessMode": "sideways"},
        {"statement": "RETURN 1", "colour": "red"},
        {"statement": "RETRUN"},
        {},
        "{",
    ]
    yield from ((QUERY, body, {}) for body in bodies)
    simple = {"statement": "RETURN 1"}
    yield "/db/missing/query/v2", simple, {}
    yield QUERY, simple, {"Content_Type": "text/plain"}
    yield QUERY, simple, {"Accept": "text/xml"}
    yield f"{QUERY}/tx", simple, {}
    yield f"{QUERY}/tx/{{id}}", {}, {}
    yield f"{QUERY}/tx/{{id}}", {"statement": "CREATE (:Kept)"}, {}
    yield f"{QUERY}/tx/{{id}}/commit", simple, {}
    yield f"{QUERY}/tx/{{id}}/commit", None, {}
    yield f"{QUERY}/tx", {"statement": "CREATE (:Kept)"}, {}
    yield f"{QUERY}/tx/{{id}}", None, {"method": "DELETE"}
    yield f"{QUERY}/tx/{{id}}", None, {"method": "DELETE"}
    yield QUERY, {"statement": "MATCH (n:Kept) RETURN count(n)"}, {}


def _transactional_api() -> Iterator[_Request]:
    def body(*statements: str, **options: Any) -> dict[str, Any]:
        return {"statements": [{"statement": text, **options} for text in statements]}

    yield f"{_OLD}/commit", body(_ENTITIES, _SCALARS, includeStats=True), {}
    yield (
        f"{_OLD}/commit",
        body("CREATE p = (:A)<-[:R]-() RETURN p", resultDataContents=["row", "graph"]),
        {},
    )
    yield f"{_OLD}/commit", body("CREATE (:Old)", "UNWIND [0] AS x RETURN 1 / x", "RETURN 2"), {}
    yield f"{_OLD}/commit", body("CREATE (:Old)"), {"Access_Mode": "READ"}
    yield f"{_OLD}/commit", body(), {}
    yield "/db/missing/tx/commit", body(), {}
    yield _OLD, body("CREATE (:Old)"), {}
    yield f"{_OLD}/{{id}}", body(), {}
    yield f"{_OLD}/{{id}}/commit", body("RETURN $a", parameters={"a": [1]}), {}
    yield f"{_OLD}/{{id}}/commit", body(), {}
    yield _OLD, body("CREATE (:Old)"), {}
    yield f"{_OLD}/{{id}}", None, {"method": "DELETE"}
    yield f"{_OLD}/commit", body("MATCH (n:Old) RETURN count(n)"), {}


def _mask(value: Any, key: str = "") -> Any:
    """Mask the parts of a response that vary between servers: ids, times, bookmarks and messages."""
    match value:
        case dict():
            # Neo4j adds a deprecation warning to every response of the older API.
            return {
                name: _mask(item, name)
                for name, item in sorted(value.items())
                if name != "notifications"
            }
        case list():
            return [_mask(item, key) for item in value]
        case _ if re.search(
            "(?i)^id$|element_?id|Node$|After$|bookmarks|expires|message|^commit$", key
        ):
            return f"<{type(value).__name__}>"
    return value


def transcript(address: str) -> str:
    """Send all requests to an empty database, and return them with their responses."""
    lines, id = [], ""
    for path, body, headers in (*_query_api(), *_transactional_api()):
        response = request(
            address, path.replace("{id}", id), body, **{"Accept": "application/json", **headers}
        )
        documents = [json.loads(line) for line in response.text.splitlines() if line.strip()]
        if path.endswith("/tx"):
            id = (
                documents[0]["transaction"].get("id")
                or response.headers["Location"].rpartition("/")[2]
            )
        lines.append(f"{path} {json.dumps(body)} {headers or ''}".strip())
        lines += [f"    {response.status} {json.dumps(_mask(document))}" for document in documents]
    return "".join(f"{line}\n" for line in lines)


if __name__ == "__main__":
    with (
        closing(PortBlock(1)) as block,
        Neo4j(options=["-Xmx1g", f"-DhttpPort={block.ports[0]}"], version=CURRENT),
    ):
        RESPONSES.write_text(transcript(f"127.0.0.1:{block.ports[0]}"), "utf-8")

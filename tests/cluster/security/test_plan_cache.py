"""The plan cache is invisible: a node that has seen similar requests responds like one that caches nothing."""

import random
import re
from collections.abc import Iterator
from contextlib import ExitStack
from typing import Any, NamedTuple

import pytest
from tests.cluster.security.tenants import administer, connect, create_user, secure_cluster

from samyama.testing import Node
from samyama.testing.bolt import BoltConnection, BoltFailure

pytestmark = pytest.mark.cluster

ROLES = {"editor": ["publisher"], "limited": ["reader", "limited"], "outsider": ["outsider"]}
SETUP = [
    "CREATE (:N {k: 0, a: 'a'})-[:R]->(:N {k: 1, a: 'b'})-[:R]->(:N {k: 2})-[:R]->(:Secret {k: 3})",
    "CREATE ROLE limited",
    "DENY TRAVERSE ON GRAPH * NODES Secret TO limited",
    "CREATE ROLE outsider",
    "DENY ACCESS ON DATABASE neo4j TO outsider",
    "CREATE DATABASE other WAIT",
    "GRANT ACCESS ON DATABASE other TO outsider",
]

#: `#` stands for a number, `@` for a string, and `~` for optional white space.
TEMPLATES = [
    "RETURN #~+~#, @",
    "RETURN #, #, @, @",
    "RETURN # UNION RETURN #",
    "RETURN #, # AS `1`",
    "RETURN~# ORDER BY `1`",
    "RETURN $p~+~#",
    "RETURN [0, 1, 2][#~..~#] AS slice, {a: #}[~@] AS item",
    "RETURN vector([1, 2], 2, INTEGER) IS :: VECTOR<INTEGER>(#) AS fits",
    "RETURN CASE # WHEN #, # THEN @ WHEN > # THEN @ END AS branch",
    "CYPHER # RETURN -~# AS number",
    "USE other RETURN #~*~#",
    "UNWIND [1, 2, 3] AS x RETURN sum(x + #) AS a, sum(x + #) AS b",
    "UNWIND [1, 2, 3] AS x RETURN DISTINCT x % # AS y ORDER BY x % #",
    "UNWIND [1, 2, 3] AS x RETURN # - x AS x ORDER BY # - x",
    "UNWIND [1, 2, 3] AS x WITH DISTINCT x + # AS x WHERE x + # > 3 RETURN x",
    "UNWIND [1, 2, 3] AS x RETURN x SKIP # LIMIT toInteger(#)",
    "MATCH ({k: 0})-[*~#~..~#]->(b) RETURN count(~b)",
    "MATCH ({k: 0})-->{~#~,~#}(b) RETURN count(b)",
    "MATCH ({k: 0})-->{~,~#}(b) RETURN count(b)",
    "MATCH SHORTEST # ({k: 0})-->+(b) RETURN count(b)",
    "MATCH ()-[:R~|~Unknown]->(n {k: #}) RETURN n[~@], id(n) >= #",
    "MATCH (n:$(@)) RETURN [a IN [n] WHERE a:N | @] AS found",
    "MATCH (n {k: #}) SET n[~@] = # RETURN n.a, n.b",
    "MATCH (n {k: $p}) DETACH DELETE n",
    "CALL apoc.cypher.run('RETURN #~+~#', {}) YIELD value RETURN value",
]
CHOICES = {
    "#": [*"0112235", "1.0", ".5", "0x1", "01", "\x11"],
    "@": ["'a'", "'a'", '"a"', "'b'", "'N'", r"'\u0061'", "'//'", "\x13"],
    "~": ["", "", " ", " ", "\n", "/* : */", "/* secret */", "//\n", "\x1c", "\xa0"],
}
ENDS = ["", "", "", " ", "\n", "/* é */", "// note\n", "/* open"]
VALUES = [0, 1, 1.5, "a", None, True, [1], {"a": 1}]


class Request(NamedTuple):
    text: str
    parameters: dict[str, Any] | None = None
    user: str = "editor"


def similar_requests(template: str, rng: random.Random, count: int) -> Iterator[Request]:
    """Yield requests that differ from a common one in a single position, and in their users."""
    parts = [CHOICES.get(part, [part]) for part in re.split("([#@~])", template)]
    slots: list[list[Any]] = [VALUES, ENDS, *parts, ENDS]
    # The first choices are the valid ones, so the common request usually has a plan.
    common = [rng.choice(choices[:5]) for choices in slots]
    variable = [i for i, choices in enumerate(slots) if len(choices) > 1]
    for _ in range(count):
        selected, i = common.copy(), rng.choice(variable)
        selected[i] = rng.choice(slots[i])
        request = Request("".join(selected[1:]), {"p": selected[0]}, rng.choice(["editor", *ROLES]))
        yield request
        if rng.random() < 0.1:
            yield from ambiguous_pair(request.text, "RETURN 0", rng.choice(list(ROLES)))


def ambiguous_pair(malicious: str, benign: str, user: str) -> list[Request]:
    """Return two requests that are equal if parameter names, types and text are joined with control characters."""
    separator = "\x02INTEGER\x00"
    return [
        Request(f"{malicious} //{separator}{benign}", {"p": 1}, user),
        Request(benign, {f"p{separator}{malicious} //": 1}),
    ]


def response(connection: BoltConnection, request: Request) -> object:
    """Return all of a response but timings and log positions. Only the editor can write, and rolls back."""
    try:
        if request.user == "editor":
            connection.begin()
        reply = connection.run(request.text, request.parameters)
        if request.user == "editor":
            connection.rollback()
    except BoltFailure as failure:
        return failure.metadata
    del reply.summary["t_last"], reply.summary["statuses"][0]["diagnostic_record"]
    return reply.fields, repr(reply.rows), reply.summary


class Nodes(NamedTuple):
    cached: Node
    uncached: Node
    connections: dict[str, list[BoltConnection]]

    def compare(self, requests: list[Request]) -> None:
        for i, request in enumerate(requests):
            cached, uncached = (
                response(connection, request) for connection in self.connections[request.user]
            )
            assert cached == uncached, f"{request} after {requests[:i]}"


@pytest.fixture(scope="module")
def nodes() -> Iterator[Nodes]:
    with ExitStack() as stack:
        cached = stack.enter_context(secure_cluster(1, None)).node(1)
        uncached = stack.enter_context(
            secure_cluster(1, None, limits={"plan_cache_bytes_max": 1})
        ).node(1)
        connections: dict[str, list[BoltConnection]] = {user: [] for user in ROLES}
        for node in (cached, uncached):
            administer(node, *SETUP)
            for user, roles in ROLES.items():
                create_user(node, user, *roles)
                connections[user].append(stack.enter_context(connect(node, user)))
        yield Nodes(cached, uncached, connections)


@pytest.mark.parametrize("user", ["outsider", "limited"])
def test_a_parameter_name_cannot_select_the_plan_of_another_user(nodes: Nodes, user: str) -> None:
    nodes.compare(ambiguous_pair("MATCH (n) DETACH DELETE n", f"RETURN 0 AS {user}", user))


@pytest.mark.parametrize(
    ("template", "first", "second"),
    [
        ("MATCH ({k: 0})-->{,%s}(b) RETURN count(b)", "1", "3"),
        ("RETURN 1 %s + 2", "/* secret */", ""),
        ("MATCH (n) DETACH DELETE n %s", "", "/* open"),
        ("RETURN %s AS x", "1", "\x11"),
        ("UNWIND [1, 2] AS x RETURN 2 - x AS x ORDER BY %s - x", "5", "2"),
        ("RETURN 1, %s", "2", "1"),
        ("RETURN 1 UNION RETURN %s", "1", "2"),
        ("MATCH (n {k: 9}) SET n[ '%s'] = 1 RETURN n.b", "b", "a"),
    ],
)
def test_queries_that_mean_different_things_do_not_share_a_plan(
    nodes: Nodes, template: str, first: str, second: str
) -> None:
    nodes.compare([Request(template % first), Request(template % second)])


@pytest.mark.parametrize("rounds", [2, pytest.param(40, marks=pytest.mark.long)])
def test_similar_requests_get_the_same_responses_without_a_cache(nodes: Nodes, rounds: int) -> None:
    rng = random.Random(rounds)
    for template in TEMPLATES * rounds:
        nodes.compare(list(similar_requests(template, rng, 12)))
    assert nodes.cached.metrics()["samyama_plan_cache_entries"] > 0
    assert nodes.uncached.metrics()["samyama_plan_cache_entries"] == 0


def test_nothing_is_compiled_in_a_database_without_access(nodes: Nodes) -> None:
    outsider = nodes.connections["outsider"][0]
    before = nodes.cached.metrics()["samyama_plan_compilations_total"]
    for text in ("RETURN 1 AS new", "MATCH (n:N) USING INDEX n:N(k) WHERE n.k = 1 RETURN n"):
        with pytest.raises(BoltFailure, match="no privilege `access`"):
            outsider.run(text)
    with pytest.raises(BoltFailure, match="no privilege `access`"):
        outsider.run("USE neo4j RETURN 1", db="other")
    assert outsider.run("USE other RETURN 1").value == 1
    assert nodes.cached.metrics()["samyama_plan_compilations_total"] == before

"""The Query API matches Neo4j's responses, and has the same privileges, limits and durability as Bolt."""

import http.client
import json
from collections.abc import Iterator
from contextlib import ExitStack, closing
from typing import Any

import pytest
from tests.cluster.query_api.client import ARROW, QUERY, TYPED, Response, request
from tests.cluster.query_api.compatibility import RESPONSES, transcript
from tests.cluster.security.tenants import (
    PASSWORD,
    administer,
    basic_auth,
    create_user,
    secure_cluster,
)
from tests.cluster.steady import STEADY

from samyama.testing import Cluster, Node, wait_until

pytestmark = pytest.mark.cluster

BODY_BYTES_MAX = 1 << 20
ENDLESS = "UNWIND range(1, 4000000000000) AS i"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    directory = tmp_path_factory.mktemp("query-api")
    cluster = secure_cluster(3, directory, limits={"message_bytes_max": BODY_BYTES_MAX}, **STEADY)
    with pytest.MonkeyPatch.context() as patch, cluster:
        patch.setenv("SAMYAMA_PASSWORD", PASSWORD)
        create_user(cluster.leader(), "ada", "publisher")
        create_user(cluster.leader(), "bob", "reader")
        yield cluster


def send_query(
    node: Node, statement: str | None, user: str = "ada", path: str = QUERY, **fields: Any
) -> Response:
    return request(
        node.http, path, {"statement": statement, **fields}, Authorization=basic_auth(user)
    )


def begin(node: Node, statement: str, **fields: Any) -> str:
    """Return the path of a new transaction."""
    return f"{QUERY}/tx/{send_query(node, statement, path=f'{QUERY}/tx', **fields).json['transaction']['id']}"


def running_transactions(node: Node, text: str) -> list[list[Any]]:
    show = f"SHOW TRANSACTIONS YIELD transactionId, currentQuery WHERE currentQuery STARTS WITH '{text}'"
    return administer(node, show).rows


def test_responses_match_neo4j_and_cross_origin_requests_are_rejected() -> None:
    with Cluster(1) as cluster:
        address, body = cluster.nodes[0].http, {"statement": "CREATE (:Forged)"}
        assert transcript(address).splitlines() == RESPONSES.read_text("utf-8").splitlines()
        assert request(address, QUERY, body, Origin="http://evil.example").status == 403
        assert request(address, QUERY, body, Host="evil.example").status == 403
        assert request(address, QUERY, {"statement": "MATCH (n:Forged) RETURN n"}).values == []


def test_a_user_has_the_same_privileges_as_over_bolt(cluster: Cluster) -> None:
    node, body = cluster.followers()[0], {"statement": "RETURN 1"}
    for path in (QUERY, f"{QUERY}/tx", "/db/neo4j/tx/commit"):
        for credentials in ("", "Basic bm9ib2R5Ong=", "Bearer x", "samyama-forwarded ada"):
            response = request(node.http, path, body, Authorization=credentials)
            assert (response.status, response.headers["Connection"]) == (401, "close")
    assert send_query(node, "CREATE ()", "bob").error == (403, "Forbidden")
    assert send_query(node, "CREATE ()", "neo4j", impersonatedUser="bob").error == (
        403,
        "Forbidden",
    )
    assert send_query(node, "RETURN 1", "bob", impersonatedUser="neo4j").error == (403, "Forbidden")
    assert request(
        node.http, QUERY, body, Authorization=basic_auth("bob"), Host="balancer.example"
    ).values == [[1]]


def test_a_forwarded_statement_has_its_notifications(cluster: Cluster) -> None:
    statement = "MATCH (n:Missing) SET n.seen = true"
    on_leader, forwarded = (
        json.loads(send_query(node, statement).body)["notifications"]
        for node in (cluster.leader(), cluster.followers()[0])
    )
    assert forwarded == on_leader
    assert on_leader[0]["code"].endswith("UnknownLabelWarning")
    assert on_leader[0]["position"] == {"offset": 9, "line": 1, "column": 10}


def test_a_transaction_belongs_to_its_user_and_its_database(cluster: Cluster) -> None:
    node, other = cluster.followers()
    path = begin(node, "CREATE (:Owned)")
    assert send_query(node, None, "neo4j", f"{path}/commit").status == 404
    assert send_query(node, "CREATE (:Owned)", path=path.replace("neo4j", "system")).status == 404
    assert send_query(other, None, path=f"{path}/commit").status == 404
    # Bad input changes nothing, so the transaction stays open.
    assert send_query(node, "CREATE (:Owned)", path=path, accessMode="READ").error == (
        400,
        "Invalid",
    )
    bookmarks = send_query(node, None, path=f"{path}/commit").json["bookmarks"]
    assert send_query(other, "MATCH (n:Owned) RETURN count(n)", bookmarks=bookmarks).values == [[1]]


def test_a_failure_or_an_operator_ends_a_transaction(cluster: Cluster) -> None:
    node = cluster.leader()
    path = begin(node, "CREATE (:Lost)")
    assert send_query(node, "UNWIND [1, 0] AS x RETURN 1 / x", path=path).error == (
        400,
        "ArithmeticError",
    )
    assert send_query(node, None, path=f"{path}/commit").status == 404
    path = begin(node, "CREATE (:Lost)", txMetadata={"mine": True})
    ((id,),) = administer(
        node,
        "SHOW TRANSACTIONS YIELD transactionId, metaData WHERE metaData.mine RETURN transactionId",
    ).rows
    administer(node, f"TERMINATE TRANSACTION '{id}'")
    assert send_query(node, None, path=f"{path}/commit").error == (400, "Terminated")
    assert send_query(node, "MATCH (n:Lost) RETURN n").values == []


def test_a_long_response_streams_and_ends_with_its_client(cluster: Cluster) -> None:
    node = cluster.followers()[0]
    headers = {
        "Authorization": basic_auth("ada"),
        "Content-Type": "application/json",
        "Accept": "application/jsonl",
    }
    for end in ("RETURN i", "WITH i WHERE i < 0 RETURN i"):
        with closing(http.client.HTTPConnection(node.http, timeout=120)) as connection:
            connection.request(
                "POST", QUERY, json.dumps({"statement": f"{ENDLESS} {end}"}), headers
            )
            wait_until("the query to run", lambda: running_transactions(node, ENDLESS), 120)
            if end == "RETURN i":
                with connection.getresponse() as response:
                    lines = [json.loads(response.readline())["_body"] for _ in range(3)]
                assert lines == [{"fields": ["i"]}, [1], [2]]
            else:
                connection.send(b"GET /health/live HTTP/1.1\r\n")  # It waits behind the query.
        wait_until("the query to end", lambda: not running_transactions(node, ENDLESS), 120)


def test_a_failure_after_the_first_rows_is_reported_at_the_end(cluster: Cluster) -> None:
    response = send_query(cluster.leader(), "UNWIND range(100000, 0, -1) AS i RETURN i, 1 / i")
    assert response.error == (202, "ArithmeticError")
    assert response.json["data"]["values"][0] == [100_000, 0]
    assert "bookmarks" not in response.json


def test_large_and_deep_requests_are_rejected(cluster: Cluster) -> None:
    node, deep = cluster.leader(), json.loads("[" * 100 + "]" * 100)
    assert send_query(node, "RETURN $p", parameters={"p": deep}).error == (400, "Invalid")
    assert send_query(node, "RETURN $p", parameters={"p": 2**64}).error == (400, "Invalid")
    assert send_query(node, "RETURN 1" + " " * BODY_BYTES_MAX).error == (413, "Invalid")


def test_a_typed_number_above_64_bits_is_a_valid_float(cluster: Cluster) -> None:
    def echo(name: str) -> Response:
        body = {"statement": "RETURN $p", "parameters": {"p": {"$type": name, "_value": 2**64}}}
        headers = {"Authorization": basic_auth("ada"), "Content_Type": TYPED}
        return request(cluster.leader().http, QUERY, body, **headers)

    assert echo("Float").values == [[2.0**64]]
    assert echo("Integer").error == (400, "Invalid")


def test_authenticated_connections_do_not_evict_each_other(cluster: Cluster) -> None:
    node = cluster.leader()
    with ExitStack() as stack:
        slow = stack.enter_context(closing(http.client.HTTPConnection(node.http, timeout=120)))
        headers = {"Authorization": basic_auth("ada"), "Content-Type": "application/json"}
        slow.request("POST", QUERY, json.dumps({"statement": f"{ENDLESS} RETURN sum(0)"}), headers)
        ((id, _),) = wait_until(
            "the query to run", lambda: running_transactions(node, ENDLESS), 120
        )
        for _ in range(100):
            anonymous = stack.enter_context(
                closing(http.client.HTTPConnection(node.http, timeout=120))
            )
            assert request(anonymous, "/health/live", method="GET").status == 200
        administer(node, f"TERMINATE TRANSACTION '{id}'")
        assert b"Terminated" in slow.getresponse().read()


def test_probes_find_the_leader_and_a_transaction_outlives_it(cluster: Cluster) -> None:
    def roles(node: Node) -> list[str]:
        names = ("available", "writable", "read-only")
        return [
            name
            for name in names
            if request(node.http, f"/db/neo4j/cluster/{name}", method="GET").status == 200
        ]

    leader, node = cluster.leader(), cluster.followers()[0]
    wait_until(
        "the probes",
        lambda: (
            [roles(leader), roles(node)] == [["available", "writable"], ["available", "read-only"]]
        ),
        120,
    )
    assert request(node.http, "/", method="GET").json["bolt_direct"] == node.bolt_uri
    path = begin(node, "CREATE (:Survivor)")
    leader.kill()
    cluster.wait_for_leader(other_than=leader.id)
    cluster.wait_for_leader(other_than=leader.id, database="system")
    wait_until("logins to work again", lambda: send_query(node, "RETURN 1").status == 202, 120)
    assert send_query(node, None, path=f"{path}/commit").status == 202
    assert send_query(node, "MATCH (n:Survivor) RETURN count(n)").values == [[1]]
    leader.restart()


def test_an_arrow_stream_is_never_silently_truncated(cluster: Cluster) -> None:
    node, many = cluster.followers()[0], "UNWIND range(150000, 0, -1) AS i"

    def arrow(statement: str, path: str = QUERY, **fields: Any) -> Response:
        body = {"statement": statement, **fields}
        return request(node.http, path, body, Accept=ARROW, Authorization=basic_auth("ada"))

    late = f"{many} RETURN i, CASE WHEN i = 0 THEN 'last' END AS late"
    response = arrow(late, columnTypes={"late": "STRING"})
    assert response.headers["Content-Type"] == ARROW
    assert response.table["i"].to_pylist() == list(range(150_000, -1, -1))
    assert response.table["late"].drop_null().to_pylist() == ["last"]
    assert arrow("UNWIND [] AS x RETURN x").table.column_names == ["x"]
    for statement, code in [(late, "TypeError"), (f"{many} RETURN 1 / i", "ArithmeticError")]:
        response = arrow(statement)
        with pytest.raises(ValueError, match="Expected to read"):
            _ = response.table
        assert json.loads(response.body.rpartition(b"\n")[2])["errors"][0]["code"].endswith(code)
    assert arrow("UNWIND [1, 'a'] AS x RETURN x").error == (400, "TypeError")
    assert arrow(f"{ENDLESS} RETURN time()").error == (400, "TypeError")
    assert arrow("CREATE (n:FromArrow) RETURN n").error == (400, "AccessMode")
    for rejected in (
        arrow("RETURN 1", f"{QUERY}/tx"),
        arrow("RETURN 1", accessMode="WRITE"),
        arrow("RETURN 1 AS x", columnTypes={"y": "FLOAT"}),
        send_query(node, "RETURN 1 AS x", columnTypes={"x": "FLOAT"}),
    ):
        assert rejected.error == (400, "Invalid")

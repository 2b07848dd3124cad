"""Authentication, with real nodes and the official driver."""

import base64
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import neo4j
import pytest
from neo4j.exceptions import AuthError, ClientError, Forbidden
from tests.cluster.security.tenants import PASSWORD, audit, secure_cluster

from samyama._client.admin import Admin
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure

pytestmark = pytest.mark.cluster

ADMIN = ("neo4j", PASSWORD)
CURRENT_USER = "SHOW CURRENT USER YIELD user RETURN user"
PREFIX = "Neo.ClientError.Security."


def with_authentication(size: int, directory: Path, *, links: bool = False) -> Cluster:
    """Create a cluster with authentication, without starting it."""
    log = {"slow_query_ms": 1, "slow_query_parameters": True}
    return secure_cluster(size, directory, links=links, log=log)


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    with with_authentication(1, tmp_path_factory.mktemp("one")) as cluster:
        yield cluster.nodes[0]


def driver(node: Node, auth: tuple[str, str] | None = ADMIN) -> neo4j.Driver:
    return neo4j.GraphDatabase.driver(node.bolt_uri, auth=auth, max_transaction_retry_time=0)


def run_query(
    node: Node, query: str, auth: tuple[str, str] | None = ADMIN, **parameters: Any
) -> Any:
    """Run a query on a new connection. Return the only value of each row."""
    with driver(node, auth) as client, client.session() as session:
        return session.run(query, parameters).value()


def rejection_code(node: Node, auth: tuple[str, str] | None, query: str = "RETURN 1") -> str:
    """Return the code with which a query is rejected, without its common prefix."""
    with pytest.raises(neo4j.exceptions.Neo4jError) as caught:
        run_query(node, query, auth)
    assert caught.value.code is not None
    return caught.value.code.removeprefix(PREFIX)


def test_the_queries_of_procedures_have_the_privileges_of_their_caller(node: Node) -> None:
    caller = ("caller", "the password of the caller")
    run_query(node, "CREATE USER caller SET PASSWORD $p CHANGE NOT REQUIRED", p=caller[1])
    run_query(node, "CREATE ROLE calling")
    run_query(node, "GRANT MATCH {*} ON GRAPH * NODES Shown TO calling")
    run_query(node, "GRANT ROLE calling TO caller")
    run_query(node, "CREATE (:Shown {k: 1}), (:Concealed {k: 1})")
    assert run_query(node, "CALL apoc.meta.data() YIELD label RETURN label", caller) == ["Shown"]
    iterate = "CALL apoc.periodic.iterate('MATCH (n) RETURN n', 'DELETE n') YIELD operations RETURN operations"
    (operations,) = run_query(node, iterate, caller)
    assert (operations["total"], operations["committed"]) == (1, 0)
    for call in (
        "apoc.cypher.doIt('MATCH (n:Shown) DELETE n', {})",
        "apoc.cypher.doIt('SHOW USERS', {})",
        "apoc.periodic.iterate('SHOW USERS', 'RETURN 1')",
        "apoc.periodic.iterate('RETURN 1 AS i', 'CALL samyama.node() YIELD id RETURN id')",
        "samyama.node()",
    ):
        assert rejection_code(node, caller, f"CALL {call}") == "Forbidden", call
    assert run_query(node, "MATCH (n:Shown|Concealed) DELETE n RETURN count(*)") == [2]
    run_query(node, "DROP USER caller")


def test_login_requires_the_correct_password(node: Node) -> None:
    assert run_query(node, CURRENT_USER) == ["neo4j"]
    assert rejection_code(node, None) == "Unauthorized"
    assert rejection_code(node, ("nobody", PASSWORD)) == "Unauthorized"
    events = [(event["event"], event["user"]) for event in audit(node)]
    assert {("logged_in", "neo4j"), ("login_failed", "nobody")} <= set(events)


def test_login_throttling_leaks_nothing_and_locks_out_no_other_client(node: Node) -> None:
    def guess(password: str) -> str:
        auth = {"scheme": "basic", "principal": "neo4j", "credentials": password}
        with pytest.raises(BoltFailure) as caught:
            BoltConnection(node.bolt, auth=auth, source="127.0.0.2")
        return caught.value.code.removeprefix(PREFIX)

    assert run_query(node, CURRENT_USER) == ["neo4j"], "the correct password is now cached"
    assert [guess("wrong") for _ in range(3)] == ["Unauthorized"] * 3
    assert guess(PASSWORD) == guess("wrong") == "AuthenticationRateLimit"
    assert run_query(node, CURRENT_USER) == ["neo4j"], (
        "the user at another address is not locked out"
    )


def test_impersonation_is_granted_for_exactly_the_named_user(node: Node) -> None:
    for name in ("deputy", "ben", "Ben"):
        run_query(node, f"CREATE USER {name} SET PASSWORD 'one of three' CHANGE NOT REQUIRED")
    run_query(node, "CREATE ROLE acting")
    run_query(node, "GRANT IMPERSONATE (ben) ON DBMS TO acting")
    run_query(node, "GRANT ROLE acting TO deputy")
    with driver(node, ("deputy", "one of three")) as client:
        with client.session(impersonated_user="ben") as session:
            assert session.run(CURRENT_USER).value() == ["ben"]
        with client.session(impersonated_user="Ben") as session, pytest.raises(Forbidden):
            session.run(CURRENT_USER).consume()


def test_an_idempotency_key_belongs_to_its_user(node: Node) -> None:
    run_query(node, "CREATE USER kim SET PASSWORD 'has own keys' CHANGE NOT REQUIRED")
    run_query(node, "GRANT ROLE publisher TO kim")
    order = neo4j.Query("CREATE (:Order)", metadata={"samyama.idempotency_key": "k" * 128})
    for auth in (ADMIN, ("kim", "has own keys")) * 2:
        with driver(node, auth) as client, client.session() as session:
            session.run(order).consume()
    assert run_query(node, "MATCH (o:Order) RETURN count(o)") == [2]


def test_a_new_user_changes_the_password_first(node: Node) -> None:
    run_query(node, "CREATE USER ada SET PASSWORD $given", given="from the admin")
    run_query(node, "GRANT ROLE reader TO ada")
    old, new = ("ada", "from the admin"), ("ada", "her own choice")
    assert rejection_code(node, old) == "CredentialsExpired"
    change = "ALTER CURRENT USER SET PASSWORD FROM '{}' TO 'her own choice'"
    with pytest.raises(ClientError, match="Invalid principal or credentials"):
        run_query(node, change.format("not the old one"), old)
    run_query(node, change.format("from the admin"), old)
    assert rejection_code(node, old) == "Unauthorized"
    assert run_query(node, CURRENT_USER, new) == ["ada"]


def test_open_connections_see_changes_to_their_user(node: Node) -> None:
    create = "CREATE USER {} SET PASSWORD 'not for long' CHANGE NOT REQUIRED"
    for name, end in {"bob": "DROP USER bob", "eve": "ALTER USER eve SET STATUS SUSPENDED"}.items():
        run_query(node, create.format(name))
        with driver(node, (name, "not for long")) as client, client.session() as session:
            assert session.run(CURRENT_USER).value() == [name]
            run_query(node, end)
            with pytest.raises(AuthError):
                session.run(CURRENT_USER).consume()
        assert rejection_code(node, (name, "not for long")) == "Unauthorized"


def test_a_connection_can_be_used_by_another_user(node: Node) -> None:
    run_query(node, "CREATE USER carl SET PASSWORD 'second user' CHANGE NOT REQUIRED")
    with driver(node) as client:
        for auth in (("carl", "second user"), ADMIN, ("carl", "second user")):
            with client.session(auth=auth) as session:
                assert session.run(CURRENT_USER).value() == [auth[0]]
        assert client.verify_authentication(("carl", "second user"))
        assert not client.verify_authentication(("carl", "something else"))
        with client.session(impersonated_user="carl") as session:
            assert session.run(CURRENT_USER).value() == ["carl"]
        with client.session(impersonated_user="nobody") as session, pytest.raises(Forbidden):
            session.run(CURRENT_USER).consume()


def test_passwords_are_never_written_to_disk(node: Node) -> None:
    secret = "never_to_be_seen"
    sleep = "CALL apoc.util.sleep(5)"
    run_query(node, f"CREATE USER dora SET PASSWORD '{secret}'")
    run_query(node, "ALTER USER dora SET PASSWORD $secret", secret=secret)
    with pytest.raises(ClientError):
        run_query(node, f"ALTER USER dora SET PASSWORD '{secret}' {sleep}")
    url = f"https://user:{secret}@host/file.csv"
    run_query(node, f"{sleep} RETURN '{url}'")
    run_query(node, f"{sleep} RETURN $url", url=url)
    run_query(node, f'{sleep} RETURN "https://o\'brien:{secret}@host"')
    with (
        driver(node) as client,
        client.session() as session,
        session.begin_transaction() as transaction,
    ):
        transaction.run(f"ALTER USER dora SET PASSWORD '{secret}'").consume()
        row = run_query(
            node, "SHOW TRANSACTIONS YIELD username, currentQuery RETURN [username, currentQuery]"
        )
        assert ["neo4j", "ALTER USER dora SET PASSWORD '******'"] in row
    changes = [event["detail"] for event in audit(node) if event["event"] == "accounts_changed"]
    assert "CREATE USER dora SET PASSWORD '******'" in changes
    wait_until("the slow query", lambda: "ALTER USER dora" in node.log_text())
    files = [path for path in node.directory.rglob("*") if path.is_file()]
    assert len(files) > 3, "the log, the audit log and the data"
    for path in files:
        assert secret.encode() not in path.read_bytes(), path


def test_wrong_passwords_do_not_delay_others(node: Node) -> None:
    def guess(number: int) -> str:
        return rejection_code(node, (f"user {number}", "a guess"))

    with driver(node) as client, client.session() as session, ThreadPoolExecutor(40) as guessers:
        session.run("RETURN 1").consume()
        guesses = [guessers.submit(guess, number) for number in range(40)]
        for _ in range(20):
            session.run("RETURN 1").consume()
        assert run_query(node, CURRENT_USER) == ["neo4j"], "a recently verified password is cached"
        assert not all(guess.done() for guess in guesses), "the guesses were not faster"
        assert {guess.result() for guess in guesses} == {"Unauthorized"}


def test_http_requires_an_administrator(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    for path in ("/metrics", "/health/live", "/health/ready"):
        assert Admin(node.http).get(path)[0] == 200
    for path in ("/status", "/fingerprints", "/log/1"):
        assert Admin(node.http).get(path)[0] == 401
    monkeypatch.setenv("SAMYAMA_PASSWORD", "wrong")
    assert Admin(node.http).get("/status")[0] == 401
    monkeypatch.setenv("SAMYAMA_PASSWORD", PASSWORD)
    assert node.status().id == node.id


def test_http_rejects_cross_origin_requests(node: Node) -> None:
    import http.client

    token = base64.b64encode(":".join(ADMIN).encode()).decode()

    def code(method: str, path: str, **headers: str) -> int:
        connection = http.client.HTTPConnection(node.http, timeout=10)
        try:
            connection.request(method, path, headers={"Authorization": f"Basic {token}", **headers})
            return connection.getresponse().status
        finally:
            connection.close()

    assert code("GET", "/status") == 200
    assert code("GET", "/status", Origin=f"http://{node.http}") == 200
    assert code("GET", "/status", Origin="http://evil.example") == 403
    assert code("GET", "/metrics", Host="evil.example") == 403
    assert code("POST", "/leadership/transfer") == 403, "the confirmation header is missing"
    wait_until(
        "the log line",
        lambda: any(event["event"] == "administration" for event in audit(node)),
    )


def test_three_nodes_have_the_same_users(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SAMYAMA_PASSWORD", PASSWORD)
    with with_authentication(3, tmp_path) as cluster:
        leader = cluster.leader()
        first, second = cluster.followers()
        for node in cluster:
            assert run_query(node, CURRENT_USER) == ["neo4j"]
        run_query(first, "CREATE USER ada SET PASSWORD 'on one node' CHANGE NOT REQUIRED")
        run_query(first, "GRANT ROLE publisher TO ada")
        assert run_query(second, CURRENT_USER, ("ada", "on one node")) == ["ada"], (
            "immediately on every node"
        )
        # The write is forwarded with the user's identity.
        with (
            driver(first, ("ada", "on one node")) as client,
            client.session() as session,
            session.begin_transaction() as transaction,
        ):
            transaction.run("MERGE (n:Seen) RETURN n").consume()
            assert "ada" in run_query(leader, "SHOW TRANSACTIONS YIELD username RETURN username")
        events = audit(cluster.leader(database="system"))
        (created,) = [event for event in events if "CREATE USER ada" in event["detail"]]
        assert (created["event"], created["user"]) == ("accounts_changed", "neo4j")
        # Only a member may assert the identity of a client.
        with pytest.raises(BoltFailure, match="samyama-forwarded"):
            BoltConnection(first.bolt, auth={"scheme": "samyama-forwarded", "principal": "neo4j"})
        users = {node.id: run_query(node, "SHOW USERS YIELD user RETURN user") for node in cluster}
        assert set(map(tuple, users.values())) == {("ada", "neo4j")}


def test_a_lagging_node_honours_a_new_grant(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SAMYAMA_PASSWORD", PASSWORD)
    with with_authentication(3, tmp_path, links=True) as cluster:
        leader, lagging = cluster.leader(), cluster.followers()[0]
        run_query(leader, "CREATE USER ada SET PASSWORD 'from the admin'")
        cluster.wait_converged()
        with (
            driver(lagging, ("ada", "from the admin")) as as_ada,
            driver(lagging) as as_admin,
            driver(leader) as changes,
        ):
            for client in (as_ada, as_admin):
                client.verify_connectivity()
            cluster.links.delay(leader.id, lagging.id, 80)

            changes.execute_query("ALTER USER ada SET PASSWORD CHANGE NOT REQUIRED")
            with as_ada.session() as session:
                assert session.run("RETURN 1").value() == [1]

            changes.execute_query("GRANT ROLE admin TO ada")
            with as_ada.session() as session:
                assert session.run("SHOW USERS YIELD user").value() == ["ada", "neo4j"]

            changes.execute_query("CREATE USER bob SET PASSWORD 'never used'")
            with (
                as_admin.session(impersonated_user="bob") as session,
                session.begin_transaction() as transaction,
            ):
                assert transaction.run(CURRENT_USER).value() == ["bob"]


def test_a_lagging_node_honours_a_new_deny(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SAMYAMA_PASSWORD", PASSWORD)
    count = "MATCH (n) RETURN count(n)"
    run, pull = 0x10, (0x3F, {"n": -1})
    with (
        with_authentication(3, tmp_path, links=True) as cluster,
        driver(cluster.leader()) as changes,
    ):
        lagging = cluster.followers()[0]
        changes.execute_query("CREATE (:A), (:B), (:C)")
        changes.execute_query("CREATE USER ada SET PASSWORD 'a reader' CHANGE NOT REQUIRED")
        changes.execute_query("GRANT ROLE reader TO ada")
        cluster.wait_converged()
        auth = {"scheme": "basic", "principal": "ada", "credentials": "a reader"}
        with (
            BoltConnection(lagging.bolt, auth=auth) as ada,
            BoltConnection(lagging.bolt, auth=auth) as other,
        ):
            assert ada.run(count).value == 3
            cluster.links.delay(cluster.leader().id, lagging.id, 80)

            changes.execute_query("DENY TRAVERSE ON GRAPH * NODES A TO reader")
            ada.begin(mode="r")
            assert ada.run(count).value == 2, "in a transaction"
            ada.commit()

            changes.execute_query("DENY TRAVERSE ON GRAPH * NODES B TO reader")
            ada.send((run, count, {}, {}))
            ada.summary()
            assert other.run(count).value == 1, "a read that waits for its read index"
            rows: list[list[int]] = []
            ada.send(pull)
            ada.summary(rows)
            assert rows == [[1]], "a read that finds the read index of another"


def test_a_generated_password_is_printed_once_and_has_to_be_changed(tmp_path: Path) -> None:
    settings = {"security": {"authentication": "on"}}
    with Cluster(1, settings=settings, directory=tmp_path) as cluster:
        node = cluster.nodes[0]
        pattern = re.compile(r"user `neo4j` with the password (\S+)")
        (generated,) = wait_until("the password", lambda: pattern.findall(node.log_text()))
        assert rejection_code(node, ("neo4j", generated)) == "CredentialsExpired"
        change = f"ALTER CURRENT USER SET PASSWORD FROM '{generated}' TO '{PASSWORD}'"
        run_query(node, change, ("neo4j", generated))
        node.restart()
        assert run_query(node, CURRENT_USER) == ["neo4j"]
        assert pattern.findall(node.log_text()) == [generated]


def test_authentication_begins_with_the_first_administrator(tmp_path: Path) -> None:
    with Cluster(1, directory=tmp_path) as cluster:
        node = cluster.nodes[0]
        wait_until("the notice", lambda: "authentication is off" in node.log_text())
        with driver(node, ("ada", "her password")) as before, before.session() as session:
            create = "CREATE USER ada SET PASSWORD 'her password' CHANGE NOT REQUIRED"
            session.run(create).consume()
            assert run_query(node, "RETURN 1", None) == [1], (
                "ada may not create users, so an administrator is needed"
            )
            session.run("GRANT ROLE admin TO ada").consume()
            assert rejection_code(node, None) == "Unauthorized"
            # The credentials that the driver has sent at the beginning are checked now.
            assert session.run(CURRENT_USER).value() == ["ada"]


def test_http_reports_login_throttling(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SAMYAMA_USER", "guesser")
    monkeypatch.setenv("SAMYAMA_PASSWORD", "wrong")
    assert [Admin(node.http).get("/status")[0] for _ in range(4)] == [401, 401, 401, 429]

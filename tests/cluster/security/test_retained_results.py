"""Retained results are returned only to a user who may still read them."""

from collections.abc import Iterator
from typing import Any

import pytest
from tests.cluster.security.tenants import PASSWORD, administer, create_user, secure_cluster

import samyama
from samyama.changes import feed
from samyama.errors import SamyamaError
from samyama.tables import Server, TableReader

GRANT_ALL = "GRANT MATCH {*} ON GRAPH * TO staff"
#: Ways to grant and then remove access to `pin`.
REVOCATIONS = [
    (GRANT_ALL, "DENY TRAVERSE ON GRAPH * NODES Secret TO staff"),
    (GRANT_ALL, "DENY READ {pin} ON GRAPH * TO staff"),
    (GRANT_ALL, "REVOKE MATCH {*} ON GRAPH * FROM staff"),
    (
        "GRANT MERGE {*} ON GRAPH * NODES Secret TO staff",
        "REVOKE MERGE {*} ON GRAPH * NODES Secret FROM staff",
    ),
]


class UserClient:
    """A database as one user sees it."""

    def __init__(self, db: samyama.Database) -> None:
        self.db = db

    def session(self, **options: Any) -> samyama.Session:
        return self.db.session(impersonated_user="ada", **options)

    def run(self, text: str, *, is_explicit: bool = False, **options: object) -> list[Any]:
        metadata = {f"samyama.{key}": value for key, value in options.items()}
        with self.session() as session:
            if not is_explicit:
                return session.run(samyama.Query(text, metadata=metadata)).value()
            with session.begin_transaction(metadata=metadata) as transaction:
                return transaction.run(text).value()


@pytest.fixture
def ada() -> Iterator[UserClient]:
    with samyama.open() as db:
        for statement in (
            "ALTER DATABASE neo4j SET OPTION txLogEnrichment 'FULL'",
            "CREATE (:Visit)",
            "CREATE (:Secret {pin: 1234})-[:R {w: 1}]->(:Visit)",
            "CREATE USER ada SET PASSWORD 'a long password' CHANGE NOT REQUIRED",
            "CREATE ROLE staff",
            "GRANT ROLE staff TO ada",
            "GRANT WRITE ON GRAPH * TO staff",
        ):
            db.execute(statement)
        yield UserClient(db)


@pytest.mark.parametrize("is_explicit", [False, True])
@pytest.mark.parametrize(("grant", "revocation"), REVOCATIONS)
def test_the_rows_of_an_idempotency_key(
    ada: UserClient, grant: str, revocation: str, is_explicit: bool
) -> None:
    def visit(suffix: str) -> list[Any]:
        text = f"MATCH (s:Secret) CREATE (:Visit) {suffix}"
        return ada.run(text, is_explicit=is_explicit, idempotency_key=suffix)

    for change in (grant, "GRANT SHOW INDEX ON DATABASE * TO staff"):
        ada.db.execute(change)
        assert (visit("RETURN s.pin"), visit("FINISH")) == ([1234], [])
    ada.db.execute(revocation)
    with pytest.raises(SamyamaError, match=r"was committed before.*privileges"):
        visit("RETURN s.pin")
    assert visit("FINISH") == []
    assert ada.db.execute("MATCH (v:Visit) RETURN count(v)").value() == [4]


def test_the_rows_of_an_idempotency_key_that_an_inner_query_produced(ada: UserClient) -> None:
    text = """CREATE (:Visit) WITH 1 AS x
        CALL apoc.cypher.run('CALL db.labels() YIELD label RETURN label', {}) YIELD value RETURN value"""
    ada.db.execute(GRANT_ALL)
    assert ada.run(text, idempotency_key="k") == ada.run(text, idempotency_key="k") != []
    ada.db.execute("DENY EXECUTE PROCEDURE db.labels ON DBMS TO staff")
    with pytest.raises(SamyamaError, match=r"was committed before.*privileges"):
        ada.run(text, idempotency_key="k")


@pytest.mark.parametrize(("grant", "revocation"), REVOCATIONS)
def test_projections_and_historical_graphs_at_every_point_in_time(
    ada: UserClient, grant: str, revocation: str
) -> None:
    projected = "CALL gds.graph.nodeProperty.stream('g', 'pin') YIELD propertyValue"
    stored = "MATCH (n) WHERE n.pin > 0 RETURN n.pin"
    ada.db.execute(grant)
    ada.run("CALL gds.graph.project('g', {Secret: {properties: 'pin'}}, '*')")
    [[first, last]] = ada.db.execute("CALL samyama.history.range() YIELD earliest, latest").values()
    ada.db.execute("CREATE ()")
    assert ada.run(projected, as_of=first) == ada.run(stored, as_of=last) == [1234]
    ada.db.execute(revocation)
    for as_of in range(last + 1, first - 1, -1):
        assert ada.run(stored, as_of=as_of) == []
        with pytest.raises(SamyamaError, match="privileges have changed"):
            ada.run(projected, as_of=as_of)


@pytest.mark.parametrize("denied", ["TRAVERSE ON GRAPH * RELATIONSHIPS R", "READ {w} ON GRAPH *"])
@pytest.mark.parametrize("delivered", range(4))
def test_the_initial_snapshot_of_a_feed_is_complete_despite_a_denial(
    ada: UserClient, denied: str, delivered: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(feed, "BATCH_CHANGES_MAX", 1)
    ada.db.execute("GRANT ROLE admin TO ada")
    events = list(samyama.ChangeFeed(ada, after="snapshot", follow=False))
    interrupted = samyama.ChangeFeed(ada, after="snapshot", follow=False)
    changes = iter(interrupted)
    seen = [next(changes) for _ in range(delivered)]
    ada.db.execute(f"DENY {denied} TO staff")
    with pytest.raises(SamyamaError, match="read access to the whole graph"):
        seen.extend(changes)
    ada.db.execute(f"REVOKE {denied} FROM staff")
    seen.extend(samyama.ChangeFeed(ada, after=interrupted.position, follow=False))
    assert (len(seen), seen) == (4, events)


@pytest.mark.cluster
def test_all_partitions_of_a_table_are_read_with_the_same_privileges() -> None:
    with secure_cluster(1, None) as cluster:
        node = cluster.node(1)
        administer(node, "CREATE (:Secret {pin: 1234})")
        create_user(node, "ada", "reader")
        reader = TableReader(Server(cluster.uri, user="ada", password=PASSWORD), label="Secret")
        [partition] = reader.partitions(1)
        administer(node, "DENY READ {pin} ON GRAPH * TO reader")
        with pytest.raises(ValueError, match="privileges have changed"):
            reader.read(partition)
        administer(node, "REVOKE DENY READ {pin} ON GRAPH * FROM reader")
        assert reader.read(partition)["pin"].to_pylist() == [1234]


def test_a_transaction_reports_a_denial_that_was_revoked_again(ada: UserClient) -> None:
    scope = "CALL samyama.seesEverything() YIELD readScope"
    ada.db.execute(GRANT_ALL)
    with ada.session(default_access_mode="READ").begin_transaction() as transaction:
        assert transaction.run(scope).value() == ["everything"]
        ada.db.execute("DENY READ {pin} ON GRAPH * TO staff")
        assert transaction.run("MATCH (s:Secret) RETURN s.pin").value() == [None]
        ada.db.execute("REVOKE DENY READ {pin} ON GRAPH * FROM staff")
        assert transaction.run(scope).value() == [None]

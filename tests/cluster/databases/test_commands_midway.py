"""Clients get the correct commit outcome when an administration command interrupts their work."""

import itertools
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest
from tests.cluster.recovery.helpers import administer, cli
from tests.cluster.steady import STEADY
from tests.support.transfer import write_backup

import samyama
from samyama._base.exit_codes import Exit
from samyama._client.admin import list_members
from samyama._client.retry import Backoff
from samyama._ops.cluster.seeding import Unfinished
from samyama._transfer import cypher_sink
from samyama._transfer.backup.cluster.create import create_backup
from samyama._transfer.backup.cluster.download import download_catalog
from samyama._transfer.backup.cluster.guard import require_unchanged
from samyama._transfer.backup.cluster.restore import Restore
from samyama._transfer.backup.logical import BackupSource
from samyama._transfer.cypher_sink import BatchSink, NotEmpty, TransactionSink
from samyama.errors import Rejected
from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import PULL, RESET, RUN

pytestmark = pytest.mark.cluster

TIMEOUT_S = 120
COMMIT_FAILED = "Neo.DatabaseError.Transaction.TransactionCommitFailed"
READ_ONLY = "Neo.ClientError.General.WriteOnReadOnlyAccessDatabase"
#: With these options a statement needs no majority.
STALE: dict[str, Any] = {"tx_metadata": {"samyama.read": "stale"}}
#: Commits one node per batch and runs until it is stopped.
BATCHES = "UNWIND range(1, 100000000) AS i CALL () { CREATE () } IN TRANSACTIONS OF 1 ROW"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(3, settings=STEADY) as cluster:
        yield cluster


@pytest.fixture
def admin(cluster: Cluster) -> Iterator[BoltConnection]:
    """A connection to the leader of `neo4j`. The database `one` is empty."""
    with BoltConnection(cluster.leader().bolt, timeout_s=TIMEOUT_S) as admin:
        admin.run("CREATE OR REPLACE DATABASE one WAIT")
        yield admin


@pytest.fixture
def client(cluster: Cluster) -> Iterator[BoltConnection]:
    with BoltConnection(cluster.leader().bolt, timeout_s=TIMEOUT_S) as client:
        yield client


def count(connection: BoltConnection, db: str) -> Any:
    return connection.run("MATCH (n) RETURN count(n)", db=db).value


def running_transactions(operator: BoltConnection, query: str) -> list[str]:
    """Return the ids of the transactions that run a query."""
    find = "SHOW TRANSACTIONS YIELD transactionId AS id, currentQuery WHERE currentQuery = $query RETURN id"
    return [id for [id] in operator.run(find, {"query": query}, **STALE).rows]


def terminate(address: str, query: str) -> None:
    with BoltConnection(address, timeout_s=TIMEOUT_S) as operator:
        ids = wait_until(query, lambda: running_transactions(operator, query), TIMEOUT_S)
        operator.run("TERMINATE TRANSACTIONS $ids", {"ids": ids}, **STALE)


def pull_failure(client: BoltConnection) -> BoltFailure:
    with pytest.raises(BoltFailure) as caught:
        client.summary([])
    return caught.value


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_write_that_is_terminated_while_its_rows_are_read_is_not_reported_as_rolled_back(
    cluster: Cluster, role: str
) -> None:
    node = cluster.leader() if role == "leader" else cluster.followers()[0]
    query = f"UNWIND range(1, 5000) AS i CREATE (:{role}) RETURN i"
    with BoltConnection(node.bolt, timeout_s=TIMEOUT_S) as client:
        client.send((RUN, query, {}, {}), (PULL, {"n": 1}))
        client.summary()
        client.summary([])
        terminate(node.bolt, query)
        with BoltConnection(node.bolt, timeout_s=TIMEOUT_S) as other:
            wait_until(
                "the transaction to end", lambda: not running_transactions(other, query), TIMEOUT_S
            )
            client.send((PULL, {"n": -1}))
            assert pull_failure(client).code == COMMIT_FAILED
            assert other.run(f"MATCH (n:{role}) RETURN count(n)").value == 5000


@pytest.mark.parametrize("method", ["operator", "client"])
def test_a_write_that_is_terminated_while_it_is_replicated_is_not_reported_as_rolled_back(
    cluster: Cluster, client: BoltConnection, method: str
) -> None:
    leader, followers, query = cluster.leader(), cluster.followers(), "CREATE (:Replicated)"
    client.run(query)
    before = leader.status().last_log_index
    try:
        for follower in followers:
            follower.pause()
        client.send((RUN, query, {}, {}), (PULL, {"n": -1}))
        wait_until("the log entry", lambda: leader.status().last_log_index > before, TIMEOUT_S)
        if method == "operator":
            terminate(leader.bolt, query)
        else:
            client.send((RESET,))
            with BoltConnection(leader.bolt, timeout_s=TIMEOUT_S) as other:
                # This round trip lets the node read the RESET before the followers resume.
                running_transactions(other, query)
    finally:
        for follower in followers:
            follower.resume()
    client.summary()
    try:
        client.summary([])
    except BoltFailure as failure:
        # On a slow machine, the commit may have timed out.
        if failure.code != COMMIT_FAILED:
            raise


def test_batches_that_are_terminated_or_fail_late_report_partial_commits(
    cluster: Cluster, client: BoltConnection, admin: BoltConnection
) -> None:
    before = count(admin, "neo4j")
    client.send((RUN, BATCHES, {}, {}), (PULL, {"n": -1}))
    client.summary()
    wait_until("a batch", lambda: count(admin, "neo4j") > before, TIMEOUT_S)
    terminate(cluster.leader().bolt, BATCHES)
    assert "are committed" in pull_failure(client).message
    before = count(admin, "neo4j")
    with BoltConnection(client.address, timeout_s=TIMEOUT_S) as other:
        other.send((RUN, BATCHES, {}, {}), (PULL, {"n": -1}))
        other.summary()
        wait_until("a batch", lambda: count(admin, "neo4j") > before, TIMEOUT_S)
        other.send((RESET,))
        assert "are committed" in str(other.receive().fields), "it must not be IGNORED"
    with pytest.raises(BoltFailure, match="are committed"):
        admin.run("UNWIND [1, 0] AS i CALL () { CREATE () } IN TRANSACTIONS OF 1 ROW RETURN 1 / i")


def test_nothing_is_committed_after_a_database_has_become_read_only(
    cluster: Cluster, client: BoltConnection, admin: BoltConnection
) -> None:
    keyed = {"db": "one", "tx_metadata": {"samyama.idempotency_key": "first"}}
    admin.run("CREATE ()", **keyed)
    # A transfer to the preferred leader would end the open transaction. On a slow machine, it can come after WAIT.
    (placement,) = (entry for entry in cluster.leader().status().placements if entry.name == "one")
    wait_until(
        "the preferred leader",
        lambda: cluster.database_leaders().get("one") == placement.preferred_leader,
        TIMEOUT_S,
    )
    client.begin(db="one")
    client.run("CREATE (:Open)")
    with BoltConnection(cluster.leader().bolt, timeout_s=TIMEOUT_S) as batches:
        batches.send((RUN, BATCHES, {}, {"db": "one"}), (PULL, {"n": -1}))
        batches.summary()
        wait_until("a batch", lambda: count(admin, "one") > 1, TIMEOUT_S)
        admin.run("ALTER DATABASE one SET ACCESS READ ONLY WAIT")
        assert pull_failure(batches).code == READ_ONLY
    with pytest.raises(BoltFailure, match=READ_ONLY):
        client.commit()
    before = count(admin, "one")
    admin.run("CREATE ()", **keyed)
    assert count(admin, "one") == before, "a committed key still returns its result"
    with pytest.raises(BoltFailure, match=READ_ONLY):
        admin.run("CREATE ()", db="one", tx_metadata={"samyama.idempotency_key": "second"})


def test_a_transaction_on_a_composite_database_does_not_follow_a_changed_alias(
    client: BoltConnection, admin: BoltConnection
) -> None:
    admin.run("CREATE COMPOSITE DATABASE whole WAIT")
    admin.run("CREATE ALIAS whole.shard FOR DATABASE one")
    client.begin(db="whole")
    client.run("USE whole.shard MATCH (n) RETURN count(n)")
    admin.run("ALTER ALIAS whole.shard SET DATABASE TARGET neo4j")
    with pytest.raises(BoltFailure, match="Outdated"):
        client.run("USE whole.shard CREATE (:Misplaced)")


def test_use_is_obeyed_or_rejected(admin: BoltConnection) -> None:
    for query in (
        "CALL apoc.cypher.run('USE one MATCH (n) RETURN count(n)', {})",
        "USE one CREATE () RETURN 1 AS x UNION ALL CREATE () RETURN 1 AS x",
    ):
        with pytest.raises(BoltFailure, match=r"cannot contain USE|Multiple graphs"):
            admin.run(query)
        admin.reset()
    assert count(admin, "one") == 0


@pytest.mark.parametrize(("sink", "error"), [(TransactionSink, Rejected), (BatchSink, Unfinished)])
def test_a_restore_fails_if_its_database_is_replaced(
    sink: Any, error: type[Exception], tmp_path: Path
) -> None:
    with samyama.open() as db:
        db.execute("CREATE DATABASE one WAIT").consume()
        records = [{"n": id, "l": [], "p": {}} for id in range(5_000)]
        source = BackupSource(write_backup(tmp_path / "file", records))
        calls = itertools.count()

        def replace(_: object) -> None:
            if next(calls) == 0:
                db.execute("CREATE OR REPLACE DATABASE one WAIT").consume()

        with db.session(database="one") as session:
            with pytest.raises(error, match="was replaced"):
                sink(session).write(source, replace)
            assert session.run("MATCH (n) RETURN count(n)").single(strict=True)[0] == 0


def test_each_step_of_a_restore_waits_for_a_database_that_is_unavailable(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    records: list[dict[str, Any]] = [
        {"n": 1, "l": ["A"], "p": {}},
        {"index": "CREATE INDEX FOR (a:A) ON a.x"},
    ]
    failures: list[object] = []
    with samyama.open() as db:
        db.execute("CREATE DATABASE one WAIT")

        def start_during_backoff(_: Backoff, error: object) -> float:
            failures.append(error)
            db.execute("START DATABASE one WAIT")
            return 0.0

        def stop(_: object) -> None:
            db.execute("STOP DATABASE one WAIT")

        monkeypatch.setattr(Backoff, "pause_s", start_during_backoff)
        stop(None)
        with db.session(database="one") as session:
            sink = BatchSink(session)
            stop(None)
            sink.write(BackupSource(write_backup(tmp_path / "file", records)), stop)
            assert session.run("MATCH (a:A) RETURN count(a)").value() == [1]
            assert len(session.run("SHOW RANGE INDEXES").value()) == 1
        assert len(failures) >= 3


def test_one_of_two_concurrent_restores_into_an_empty_database_is_rejected(
    cluster: Cluster, admin: BoltConnection, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each is paused between its emptiness check and its first write, which share a transaction."""
    both_checked = threading.Barrier(2, timeout=TIMEOUT_S)

    source = BackupSource(write_backup(tmp_path / "file", [{"n": 1, "l": [], "p": {}}]))
    require_no_nodes, waited = cypher_sink._require_no_nodes, set()

    def check_and_wait(runner: Any) -> None:
        require_no_nodes(runner)
        if isinstance(runner, samyama.Transaction) and threading.get_ident() not in waited:
            waited.add(threading.get_ident())
            both_checked.wait()

    monkeypatch.setattr(cypher_sink, "_require_no_nodes", check_and_wait)

    def restore(_: int) -> bool:
        with samyama.connect(cluster.uri) as client:
            try:
                TransactionSink(client.session(database="one")).write(source, print)
            except NotEmpty:
                return False
            return True

    with ThreadPoolExecutor(2) as pool:
        assert sorted(pool.map(restore, range(2))) == [False, True]
    assert count(admin, "one") == 1


def test_a_read_that_waits_for_a_majority_fails_when_its_database_is_closed() -> None:
    with Cluster(3, settings={"reads": {"timeout_ms": 600_000}}) as cluster:
        with cluster.driver() as driver:
            driver.execute_query("CREATE DATABASE pair TOPOLOGY 2 PRIMARIES WAIT")
            rows = driver.execute_query("SHOW DATABASE pair YIELD address").records
        survivor, lost = (node for node in cluster if node.bolt in {row[0] for row in rows})
        lost.kill()
        with BoltConnection(survivor.bolt) as reader, cluster.driver(survivor) as driver:
            reader.send((RUN, "MATCH (n) RETURN count(n)", {}, {"db": "pair"}))
            reader.summary()
            reader.send((PULL, {"n": -1}))
            driver.execute_query("STOP DATABASE pair")
            with pytest.raises(BoltFailure, match="DatabaseUnavailable"):
                reader.summary()


@contextmanager
def large_commit(cluster: Cluster, database: str) -> Iterator[Callable[[], None]]:
    """Yield a function that creates 400 nodes, and returns while they are being committed."""
    leader, commits = cluster.leader(TIMEOUT_S, database=database), []

    def start() -> None:
        writer.run("CREATE (n {text: ''}) DELETE n", db=database)
        before = leader.status(database).applied_index
        write = "UNWIND range(1, 400) AS i CREATE ({text: $text + i})"
        commits.append(pool.submit(writer.run, write, {"text": "x" * 100_000}, db=database))
        wait_until(
            "its first entries",
            lambda: leader.status(database).applied_index > before + 3,
            TIMEOUT_S,
            0.01,
        )

    with BoltConnection(leader.bolt, timeout_s=TIMEOUT_S) as writer, ThreadPoolExecutor() as pool:
        yield start
        commits[0].result()


def test_read_only_waits_for_a_commit_in_progress(cluster: Cluster, admin: BoltConnection) -> None:
    with large_commit(cluster, "one") as start:
        start()
        admin.run("ALTER DATABASE one SET ACCESS READ ONLY WAIT")
        assert admin.run("RETURN COUNT { () }", db="one", mode="r").value == 400


def test_a_cluster_restore_does_not_drop_a_commit_in_progress(tmp_path: Path) -> None:
    with Cluster(3, settings=STEADY) as cluster, samyama.connect(cluster.uri) as client:
        backup, _ = create_backup(client, tmp_path / "backup", [], print, TIMEOUT_S)

        def write_after_the_first_check(step: str) -> None:
            if step.startswith("validating"):
                start()

        with (
            large_commit(cluster, "neo4j") as start,
            pytest.raises(Rejected, match=r"not new: .* 400 nodes"),
        ):
            Restore(backup, client, write_after_the_first_check, TIMEOUT_S).whole_cluster()
        assert client.execute("RETURN COUNT { () }").value() == [400]


def test_a_copy_is_durable_when_it_is_acknowledged(tmp_path: Path) -> None:
    with samyama.open(tmp_path) as db:
        db.execute("UNWIND range(1, 50000) AS i CREATE ({i: i})")
        with db.session(database="system") as session:
            transaction = session.begin_transaction()
            transaction.run(copy := "CREATE DATABASE copy OPTIONS {copyOf: 'neo4j'}")
            with pytest.raises(samyama.SamyamaError, match="Its copy 'copy'"):
                transaction.run("DROP DATABASE neo4j")
        db.execute(copy)
        assert any(tmp_path.glob("groups/2/snapshots/snap-*[0-9a-f]"))
        db.execute("STOP DATABASE copy WAIT")
        db.execute("DROP DATABASE neo4j")


def test_altering_an_alias_is_not_silently_skipped() -> None:
    with samyama.open() as db:
        db.execute("CREATE ALIAS live FOR DATABASE neo4j")
        with pytest.raises(samyama.SamyamaError, match="It is an alias of 'neo4j'"):
            db.execute("ALTER DATABASE live IF EXISTS SET ACCESS READ ONLY")


@pytest.mark.parametrize(
    "command", ["ALTER DATABASE both SET ACCESS READ ONLY", "DROP DATABASE both CASCADE ALIASES"]
)
def test_a_composite_transaction_is_checked_at_commit(command: str) -> None:
    with samyama.open() as db, db.session(database="both") as session:
        db.execute("CREATE COMPOSITE DATABASE both WAIT")
        db.execute("CREATE ALIAS both.a FOR DATABASE neo4j")
        transaction = session.begin_transaction()
        transaction.run("USE both.a CREATE ()").consume()
        db.execute(command)
        with pytest.raises(samyama.SamyamaError, match=r"read-only|was closed"):
            transaction.commit()
        assert db.execute("RETURN COUNT { () }").value() == [0]


def test_a_lost_seed_is_reported_and_never_passes_for_an_empty_database(
    cluster: Cluster, admin: BoltConnection, tmp_path: Path
) -> None:
    with pytest.raises(BoltFailure, match=(lost := "its initial data was lost")):
        admin.run("CREATE DATABASE unseeded OPTIONS {seed: $id} WAIT", {"id": str(uuid4())})
    wait_until(
        "SHOW DATABASES", lambda: lost in str(admin.run("SHOW DATABASE unseeded").rows), TIMEOUT_S
    )
    wait_until("the diagnosis", lambda: lost in administer(cluster, "status", code=None), TIMEOUT_S)
    for command in ("START", "STOP"):
        admin.run(f"{command} DATABASE unseeded")
        with pytest.raises(BoltFailure, match="still being copied"):
            admin.run("ALTER DATABASE unseeded SET ACCESS READ WRITE")
    admin.run("STOP DATABASE unseeded WAIT")
    backup = ("backup", cluster.uri, "--to", tmp_path / "backup", "--database", "unseeded")
    assert "no member can send" in cli(*backup, "--timeout-s", 2, code=Exit.REJECTED)
    assert "stopped before it was copied" in administer(cluster, "status", code=None)
    admin.run("DROP DATABASE unseeded")


def test_a_copy_that_is_stopped_before_it_is_replicated_is_not_acknowledged(
    admin: BoltConnection,
) -> None:
    admin.begin(db="system")
    admin.run("CREATE DATABASE halted OPTIONS {copyOf: 'one'}")
    admin.run("STOP DATABASE halted")
    with pytest.raises(BoltFailure, match="stopped or dropped before it was copied"):
        admin.commit()
    admin.run("DROP DATABASE halted")


@pytest.mark.parametrize("command", ["START", "CREATE OR REPLACE"])
def test_a_slow_promotion_does_not_replace_a_database_that_was_written_meanwhile(
    cluster: Cluster, admin: BoltConnection, tmp_path: Path, command: str
) -> None:
    with samyama.connect(cluster.uri) as client:
        admin.run("STOP DATABASE one WAIT")
        backup, _ = create_backup(client, tmp_path / "backup", ["one"], print, TIMEOUT_S)
        admin.run(f"{command} DATABASE one WAIT")
        admin.run("CREATE ()", db="one")
        admin.run("STOP DATABASE one WAIT")
        with pytest.raises(Rejected, match="another client has changed it"):
            Restore(backup, client, print, TIMEOUT_S).replace("one", set())
        admin.run("START DATABASE one WAIT")
        assert count(admin, "one") == 1

        with client.session(database="system") as session:
            transaction = session.begin_transaction()
            require_unchanged(
                transaction, download_catalog(list_members(client), TIMEOUT_S).databases["one"]
            )
            admin.run("CREATE OR REPLACE DATABASE one WAIT")
            with pytest.raises(samyama.SamyamaError, match=r"Outdated|conflict"):  # noqa: PT012
                transaction.run("DROP DATABASE one").consume()
                transaction.commit()


def test_a_restore_replaces_a_lost_seed_and_keeps_its_aliases(
    cluster: Cluster, admin: BoltConnection, tmp_path: Path
) -> None:
    admin.run("CREATE ()", db="one")
    with pytest.raises(BoltFailure, match="was lost"):
        admin.run("CREATE DATABASE again OPTIONS {seed: $id} WAIT", {"id": str(uuid4())})
    admin.run("CREATE ALIAS kept FOR DATABASE again")
    with samyama.connect(cluster.uri) as client:
        backup, _ = create_backup(client, tmp_path / "backup", ["one"], print, TIMEOUT_S)
        Restore(backup, client, print, TIMEOUT_S).database("one", "again")
    assert count(admin, "kept") == 1
    admin.run("DROP DATABASE again CASCADE ALIASES")

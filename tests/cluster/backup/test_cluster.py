"""Cluster backup and restore, with real nodes and authentication."""

import shutil
import stat
import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from tests.cluster.backup.graphs import fill
from tests.cluster.security.tenants import (
    PASSWORD,
    administer,
    audit,
    connect,
    create_user,
    login_token,
    secure_cluster,
)
from tests.support.command import samyama_command

import samyama
from samyama._client.admin import Admin, Member
from samyama._client.login import PASSWORD_VARIABLE, USER_VARIABLE
from samyama._core import LoadedGraph
from samyama._ops.cluster.seeding import Unfinished
from samyama._transfer.backup.cluster import BackupDirectory, Restore, create_backup
from samyama._transfer.backup.cluster.download import Download
from samyama._transfer.errors import CorruptBackup
from samyama.errors import Rejected
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.ports import PortBlock

pytestmark = pytest.mark.cluster

FIRST_PASSWORD = "the initial password"
CATALOG = f"""
CREATE DATABASE films TOPOLOGY 2 PRIMARIES 1 SECONDARY WAIT
CREATE DATABASE `old.books` TOPOLOGY 1 PRIMARY WAIT
USE films CREATE (:Film {{title: 'Alien'}})-[:LIKE]->(:Secret {{code: 7}})
USE `old.books` UNWIND range(1, 3) AS i CREATE (:Book {{i: i}})
CREATE COMPOSITE DATABASE all DEFAULT LANGUAGE CYPHER 25
CREATE ALIAS all.films FOR DATABASE films PROPERTIES {{since: 2020, land: 'SE'}}
CREATE ALIAS everything FOR DATABASE all
CREATE ROLE TO AS COPY OF reader
DENY TRAVERSE ON GRAPH films NODES Secret TO TO
DENY READ {{`odd ``key`}} ON HOME GRAPH NODES `TO` TO TO
GRANT IMPERSONATE (`a.b@c`) ON DBMS TO TO
GRANT EXECUTE BOOSTED FUNCTION apoc.te?t.* ON DBMS TO TO
REVOKE LOAD ON ALL DATA FROM PUBLIC
DROP ROLE architect
RENAME ROLE admin TO root
CREATE USER ada SET PASSWORD '{PASSWORD}' CHANGE NOT REQUIRED SET HOME DATABASE films
CREATE USER `Bob Smith` SET PASSWORD '{PASSWORD}' SET STATUS SUSPENDED
CREATE USER `oidc:eve` SET PASSWORD '{PASSWORD}' SET STATUS SUSPENDED
ALTER USER `oidc:eve` SET STATUS ACTIVE
GRANT ROLE TO, editor TO ada
ALTER DATABASE `old.books` SET ACCESS READ ONLY WAIT
STOP DATABASE `old.books` WAIT
"""
LISTINGS = (
    "SHOW USERS",
    "SHOW ROLES WITH USERS",
    "SHOW PRIVILEGES",
    "SHOW ALIASES FOR DATABASE YIELD name, database, properties",
    "SHOW DATABASES YIELD * RETURN DISTINCT name, type, access, requestedStatus, defaultLanguage",
)
GRAPH = (
    "MATCH (n) OPTIONAL MATCH (n)-[r]->() RETURN elementId(n) AS n, elementId(r) AS r ORDER BY n, r"
)


def run(
    *arguments: object, user: str = "neo4j", password: str = PASSWORD
) -> subprocess.CompletedProcess[str]:
    return samyama_command(*map(str, arguments), SAMYAMA_USER=user, SAMYAMA_PASSWORD=password)


def run_query(node: Node, query: str, db: str = "system", user: str = "neo4j") -> list[list[Any]]:
    """Run a statement. Retry while the database opens or has no leader."""

    def attempt() -> Any:
        try:
            with connect(node, user, timeout_s=120) as connection:
                return connection.run(query, db=db)
        except BoltFailure as failure:
            if "Transient" not in failure.code and "NotALeader" not in failure.code:
                raise

    return wait_until(f"a response to {query}", attempt, 120).rows


@pytest.fixture(scope="module", autouse=True)
def credentials() -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(PASSWORD_VARIABLE, PASSWORD)
        yield


@pytest.fixture(scope="module")
def source() -> Iterator[Cluster]:
    with secure_cluster(3, None, raft={"snapshot_log_entries": 20}) as cluster:
        node = cluster.node(1)
        with cluster.driver(auth=("neo4j", PASSWORD)) as driver, driver.session() as session:
            fill(SimpleNamespace(execute=session.run))
        run_query(node, "MATCH (p:Person) WHERE p.id % 3 = 0 DETACH DELETE p", "neo4j")
        for statement in CATALOG.strip().splitlines():
            run_query(node, statement)
        yield cluster
        assert not cluster.panics()


@pytest.fixture(scope="module")
def backup(source: Cluster, tmp_path_factory: pytest.TempPathFactory) -> SimpleNamespace:
    """A backup, and the cluster's query results at that time."""
    path, node = tmp_path_factory.mktemp("backups") / "monday", source.node(1)
    result = run("backup", source.followers()[0].bolt_uri, "--to", path)
    assert result.returncode == 0, result.stderr
    lists = [run_query(node, query) for query in LISTINGS]
    return SimpleNamespace(
        path=path, lists=lists, graph=run_query(node, GRAPH, "neo4j"), output=result.stdout
    )


def test_restore_into_a_cluster_of_another_size_is_complete(backup: SimpleNamespace) -> None:
    assert "old.books: 3 nodes, 0 relationships" in backup.output
    assert {
        stat.S_IMODE(path.stat().st_mode) & 0o077 for path in (backup.path, *backup.path.iterdir())
    } == {0}
    cluster = secure_cluster(1, None)
    node = cluster.node(1)
    with cluster:
        administer(node, f"ALTER USER neo4j SET PASSWORD '{FIRST_PASSWORD}' CHANGE NOT REQUIRED")
        result = run("restore", backup.path, "--to", cluster.uri, password=FIRST_PASSWORD)
        assert result.returncode == 0, result.stderr
        assert "`films` has TOPOLOGY 1 PRIMARIES 0 SECONDARIES" in result.stdout
        node.kill()
        cluster.start()
        assert [run_query(node, query) for query in LISTINGS] == backup.lists
        assert run_query(node, GRAPH, "neo4j") == backup.graph
        with pytest.raises(BoltFailure, match="Unauthorized"):
            BoltConnection(node.bolt, auth=login_token("neo4j", FIRST_PASSWORD))
        assert run_query(node, "USE all.films MATCH (n) RETURN labels(n)", "films") == [
            [["Film"]],
            [["Secret"]],
        ]
        assert run_query(node, "MATCH (n) RETURN labels(n)", "films", "ada") == [[["Film"]]]
        search = "CALL db.index.fulltext.queryNodes('words', '7') YIELD node RETURN node.id"
        assert run_query(node, search, "neo4j") == [[7]]
        with pytest.raises(BoltFailure, match="Constraint"):
            run_query(node, "CREATE (:Person {id: 1})", "neo4j")
        [[id]] = run_query(node, "CREATE (n) RETURN elementId(n)", "neo4j")
        assert id.rpartition(":")[2] == "54", "the id of a deleted node is not reused"
        run_query(node, "START DATABASE `old.books` WAIT")
        assert run_query(node, "MATCH (b:Book) RETURN sum(b.i)", "old.books") == [[6]]


def test_a_restore_resumes_after_an_interruption_and_replaces_nothing(
    backup: SimpleNamespace,
) -> None:
    def interrupt_at(step: str) -> Any:
        def progress(text: str) -> None:
            if text.startswith(step):
                raise KeyboardInterrupt

        return progress

    saved = BackupDirectory(backup.path)
    with secure_cluster(1, None) as cluster:
        node = cluster.node(1)
        for change, undo in (
            ("CREATE DATABASE films", "DROP DATABASE films"),
            ("GRANT ACCESS ON DATABASE * TO PUBLIC", "REVOKE ACCESS ON DATABASE * FROM PUBLIC"),
            (f"CREATE USER eve SET PASSWORD '{PASSWORD}'", "DROP USER eve"),
            ("USE neo4j CREATE ()", "USE neo4j MATCH (n) DELETE n"),
            ("USE neo4j CREATE INDEX mine FOR (n:N) ON (n.i)", "USE neo4j DROP INDEX mine"),
        ):
            run_query(node, change)
            with pytest.raises(Rejected, match="the cluster is not new"):
                Restore(saved, samyama.connect(cluster.uri), print, 120).whole_cluster()
            run_query(node, undo)
        with pytest.raises(Rejected, match="is empty, but has a history"):
            Restore(saved, samyama.connect(cluster.uri), print, 120).whole_cluster()
        run_query(node, "DROP DATABASE neo4j WAIT")
        for step in ("films: ", "users"):
            with pytest.raises(Unfinished, match="Run the same command again"):
                Restore(
                    saved, samyama.connect(cluster.uri), interrupt_at(step), 120
                ).whole_cluster()
            with pytest.raises(BoltFailure, match="ReadOnly"):
                run_query(node, "CREATE ()", "neo4j")
            assert [row[0] for row in run_query(node, "SHOW USERS")] == ["neo4j"]
            with_access = "SHOW PRIVILEGES YIELD action, role WHERE action = 'access' RETURN role"
            assert run_query(node, with_access) == [["admin"]], (
                "a token could read what is denied later"
            )
        Restore(saved, samyama.connect(cluster.uri), print, 120).whole_cluster()
        assert [run_query(node, query) for query in LISTINGS] == backup.lists


def test_a_database_restored_under_a_new_name_keeps_its_denials(
    source: Cluster, backup: SimpleNamespace
) -> None:
    node, arguments = (
        source.node(1),
        ("restore", backup.path, "--to", source.uri, "--database", "Films"),
    )
    run_query(node, "MATCH (n:Film) DETACH DELETE n", "films")
    run_query(node, "DENY READ {title} ON GRAPH films TO editor")
    rejected = run(*arguments)
    assert (rejected.returncode, "replaces nothing" in rejected.stderr) == (4, True)
    result = run(*arguments, "--as", "monday")
    assert result.returncode == 0, result.stderr
    query = "MATCH (n) RETURN labels(n), n.title"
    assert run_query(node, query, "monday") == [[["Film"], "Alien"], [["Secret"], None]]
    assert run_query(node, query, "monday", "ada") == [[["Film"], None]]
    assert run_query(node, "CREATE (n) RETURN id(n)", "monday") == [[2]]
    assert run_query(node, query, "films") == [[["Secret"], None]]
    changes = [str(line.get("change")) for member in source for line in audit(member)]
    assert any("deny" in change and "monday" in change for change in changes)
    # A database's DENYs are dropped and restored with it, even if the role was renamed.
    run_query(node, "DROP DATABASE films CASCADE ALIASES WAIT")
    run_query(node, "RENAME ROLE TO TO renamed")
    Restore(BackupDirectory(backup.path), samyama.connect(source.uri), print, 120).database(
        "films", "films"
    )
    assert run_query(node, query, "films", "ada") == [[["Film"], "Alien"]]


def test_a_graph_is_sent_to_the_member_that_will_host_it(
    source: Cluster, backup: SimpleNamespace
) -> None:
    for name in ("first", "second"):
        messages: list[str] = []
        Restore(
            BackupDirectory(backup.path), samyama.connect(source.uri), messages.append, 120
        ).database("old.books", name)
        [[host]] = [
            entry.primaries for entry in source.node(1).status().placements if entry.name == name
        ]
        assert f"{name}: 100% sent to {source.node(host).http}" in messages


def test_a_stopped_database_has_the_writes_that_one_member_missed(
    source: Cluster, tmp_path: Path
) -> None:
    first, second = source.node(1), source.node(2)
    run_query(first, "CREATE DATABASE late WAIT")
    run_query(first, "CREATE (:N {i: 0})", "late")
    first.kill()
    # With these writes the others build a snapshot, and have entries after it.
    for i in range(1, 31):
        run_query(second, f"CREATE (:N {{i: {i}}})", "late")
    run_query(second, "STOP DATABASE late WAIT")
    early, _ = create_backup(
        samyama.connect(second.bolt_uri), tmp_path / "early", ["late"], print, 120
    )
    assert early.graphs["late"].nodes == 31
    source.start()
    [group] = [entry.group for entry in second.status().placements if entry.name == "late"]
    with closing(PortBlock(1)) as unused:
        addresses = (first.http, f"127.0.0.1:{unused.ports[0]}")
        members = [Member(id, True, "", Admin(http)) for id, http in enumerate(addresses, 1)]
        with pytest.raises(Rejected, match="only a majority of its primaries"):
            Download("late", group, tmp_path / "graph", 120, print).run(members, retries=False)

    def last_entry(node: Node) -> Any:
        with Admin(node.http).open_replica("late", group, 120) as replica:
            return replica and replica.last_entry

    saved, _ = create_backup(samyama.connect(first.bolt_uri), tmp_path / "b", ["late"], print, 120)
    assert last_entry(first) < last_entry(second), "the first member contacted is not lagging"
    assert (saved.databases, saved.graphs["late"].nodes) == (["late"], 31)
    assert (
        run("restore", saved.path, "--to", tmp_path / "copy", "--database", "late").returncode == 0
    )
    with samyama.open(tmp_path / "copy") as db:
        assert db.execute("MATCH (n:N) RETURN sum(n.i)").single(strict=True)[0] == 465


def test_a_download_ends_when_its_user_loses_the_privilege(
    source: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = source.node(1)
    run_query(node, "CREATE DATABASE large TOPOLOGY 1 PRIMARY WAIT")
    [placement] = [entry for entry in node.status().placements if entry.name == "large"]
    host = source.node(placement.primaries[0])
    # The graph has to be larger than the socket buffers.
    run_query(
        host,
        "WITH reduce(s = 'x', i IN range(1, 20) | s + s) AS s UNWIND range(1, 40) AS i CREATE ({s: s + i})",
        "large",
    )
    administer(node, "CREATE ROLE saver", "GRANT BACKUP ON DBMS TO saver")
    create_user(node, "sam", "saver")
    monkeypatch.setenv(USER_VARIABLE, "sam")
    administer(node, "GRANT CREATE DATABASE ON DBMS TO saver")
    with pytest.raises(BoltFailure, match="Forbidden"):
        run_query(node, f"CREATE DATABASE never OPTIONS {{seed: '{'0' * 32}'}}", user="sam")
    assert (
        create_backup(samyama.connect(source.uri), tmp_path / "b", ["films"], print, 120)[0]
        .graphs["films"]
        .nodes
        > 0
    )
    with Admin(host.http).open_replica("large", placement.group, 120) as replica:
        assert replica is not None
        administer(node, "REVOKE BACKUP ON DBMS FROM saver")
        (tmp_path / "part").write_bytes(b"".join(replica.chunks))
    with pytest.raises(OSError, match="snapshot"):
        LoadedGraph.check(tmp_path / "part")
    with pytest.raises((Rejected, samyama.SamyamaError)):
        create_backup(samyama.connect(source.uri), tmp_path / "c", [], print, 120)
    run_query(node, "DROP DATABASE large")


def test_each_missing_or_corrupt_file_is_reported(
    source: Cluster, backup: SimpleNamespace, tmp_path: Path
) -> None:
    assert BackupDirectory(backup.path).verify(print) == []
    copy = shutil.copytree(backup.path, tmp_path / "copy")
    (copy / "films.graph").unlink()
    content = bytearray((copy / "neo4j.graph").read_bytes())
    content[len(content) // 2] ^= 1
    (copy / "neo4j.graph").write_bytes(content)
    shutil.copy(copy / "system.graph", copy / "old.books.graph")
    result = run("backup", "verify", copy)
    named = [
        name
        for name in ("films", "neo4j", "old.books", "system")
        if f"{name}.graph" in result.stderr
    ]
    assert (result.returncode, named) == (1, ["films", "neo4j", "old.books"])
    with pytest.raises(CorruptBackup, match=r"neo4j\.graph does not match"):
        Restore(BackupDirectory(copy), samyama.connect(source.uri), print, 120).database(
            "neo4j", "other"
        )
    manifest = copy / "MANIFEST"
    manifest.write_text(manifest.read_text().replace('"nodes": 3', '"nodes": 4'))
    with pytest.raises(CorruptBackup, match="checksum mismatch"):
        BackupDirectory(copy)


def test_a_restore_that_would_leave_no_administrator_changes_nothing(tmp_path: Path) -> None:
    with Cluster(1) as without_login:
        run_query(
            without_login.node(1),
            f"CREATE USER neo4j SET PASSWORD '{PASSWORD}' CHANGE NOT REQUIRED",
        )
        saved, _ = create_backup(samyama.connect(without_login.uri), tmp_path / "b", [], print, 120)
    with secure_cluster(1, None) as cluster:
        before = run_query(cluster.node(1), "SHOW DATABASES YIELD name, databaseID, access")
        with pytest.raises(samyama.SamyamaError, match="no active user who may manage"):
            Restore(saved, samyama.connect(cluster.uri), print, 120).whole_cluster()
        assert run_query(cluster.node(1), "SHOW DATABASES YIELD name, databaseID, access") == before

"""``samyama migrate`` with Samyama as the source, which behaves like Neo4j Enterprise."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from tests.cluster.migration import graphs
from tests.cluster.security.tenants import PASSWORD, administer, create_user, secure_cluster
from tests.support.command import samyama_command

import samyama
from samyama import connect, types
from samyama._base.exit_codes import Exit
from samyama._transfer.migrate.endpoint import SOURCE, Endpoint
from samyama._transfer.migrate.findings import CannotMigrate, SourceChanged
from samyama._transfer.migrate.migration import Migration
from samyama._transfer.migrate.plan import MigrationConfig
from samyama._transfer.snapshot_sink import NewDatabase, NewDirectory
from samyama._transfer.visibility import PartialView
from samyama.testing import Cluster, Node

pytestmark = pytest.mark.cluster

#: Neo4j Community has no such constraints.
CONSTRAINTS = {
    "node_key": "(n:Named) REQUIRE n.id IS NODE KEY",
    "existence": "()-[r:HAS]-() REQUIRE r.id IS NOT NULL",
    "of_type": "(n:Other) REQUIRE n.embedding IS :: LIST<FLOAT NOT NULL>",
}
ROLES = [
    "CREATE DATABASE other WAIT",
    "CREATE ROLE support",
    "GRANT MATCH {*} ON GRAPH * TO support",
    "GRANT WRITE ON GRAPH other TO support",
    "GRANT CREATE USER ON DBMS TO support",
    "DENY READ {value} ON GRAPH neo4j NODES Value TO support",
]


@pytest.fixture(scope="module")
def source(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    with secure_cluster(1, tmp_path_factory.mktemp("source")) as cluster:
        node = cluster.nodes[0]
        with connect(node.bolt_uri, auth=("neo4j", PASSWORD)) as remote:
            graphs.fill(remote.session())
        administer(
            node,
            *ROLES,
            *(f"CREATE CONSTRAINT {name} FOR {rule}" for name, rule in CONSTRAINTS.items()),
        )
        yield node


@pytest.fixture(scope="module")
def target() -> Iterator[Node]:
    with Cluster(1) as cluster:
        yield cluster.nodes[0]


def rows(node: Node, query: str, database: str = "system") -> list[Any]:
    with connect(node.bolt_uri) as remote:
        return remote.session(database=database).run(query).value()


def migrate(*arguments: object) -> Any:
    result = samyama_command("migrate", *map(str, arguments), NEO4J_PASSWORD=PASSWORD)
    assert PASSWORD not in result.stdout + result.stderr
    return result


def test_graph_schema_and_roles_arrive_in_a_server(source: Node, target: Node) -> None:
    sides = [source.neo4j_uri, "--to", target.neo4j_uri, "--database", "people"]
    result = migrate(*sides, "--json")
    assert result.returncode == Exit.OK, result.stderr
    response = json.loads(result.stdout)
    assert response["equal"]
    assert sorted(response["schema"]) == sorted(graphs.SCHEMA | CONSTRAINTS)
    with (
        connect(source.bolt_uri, auth=("neo4j", PASSWORD)) as before,
        connect(target.bolt_uri) as after,
    ):
        assert graphs.contents(after.session(database="people")) == graphs.contents(
            before.session()
        )
    assert rows(target, "SHOW ROLE support PRIVILEGES AS COMMANDS") == [
        "DENY READ {value} ON GRAPH `people` NODE Value TO `support`",
        "GRANT ACCESS ON DATABASE `people` TO `support`",
        "GRANT MATCH {*} ON GRAPH `people` NODE * TO `support`",
        "GRANT MATCH {*} ON GRAPH `people` RELATIONSHIP * TO `support`",
    ]
    assert "not copied: GRANT CREATE USER ON DBMS" in result.stderr

    repeated = migrate(*sides[:-1], "second")
    assert repeated.returncode == Exit.FAILED
    assert "role `support`: a different role with this name exists" in repeated.stderr
    assert "second" not in rows(target, "SHOW DATABASES")

    rows(target, "MATCH (n:Other) SET n.id = -1.0", "people")
    rows(target, "DROP INDEX texts", "people")
    compared = migrate("compare", *sides)
    assert compared.returncode == Exit.FAILED
    assert "(:`Other`): 1 on both sides, but with different properties" in compared.stdout
    assert "index `texts`: only the source has it" in compared.stdout


def test_a_directory_gets_roles_with_a_prefix_and_lacks_what_was_skipped(
    source: Node, tmp_path: Path
) -> None:
    result = migrate(
        source.bolt_uri, "--to", tmp_path / "data", "--role-prefix", "old_", "--skip", "words"
    )
    assert result.returncode == Exit.OK, result.stderr
    assert "Both sides are equal" in result.stdout
    with samyama.open(tmp_path / "data") as database:
        assert {"old_support", "old_admin"} <= {*database.execute("SHOW ROLES").value()}
        assert "words" not in database.execute("SHOW INDEXES YIELD name").value()
        granted = database.execute("SHOW ROLE old_admin PRIVILEGES AS COMMANDS").value()
        assert not [command for command in granted if "ON DBMS" in command or "SE *" in command]


def _on_step(step: str, action: Callable[[], object]) -> Callable[[str], None]:
    """Return a progress callback that acts once when the step starts."""
    pending = [action]

    def progress(text: str) -> None:
        if text.startswith(step) and pending:
            pending.pop()()

    return progress


def _migration(source: Node, destination: str, database: str | None) -> Migration:
    endpoint = Endpoint(SOURCE, connect(source.bolt_uri, auth=("neo4j", PASSWORD)))
    sink = (
        NewDatabase(connect(destination), database, 600)
        if database
        else NewDirectory(Path(destination))
    )
    return Migration(endpoint, sink, MigrationConfig(role_prefix="failed_"))


def _assert_no_leftovers(target: Node) -> None:
    assert "failed" not in rows(target, "SHOW DATABASES")
    assert "failed_support" not in rows(target, "SHOW ROLES")


@pytest.mark.parametrize("step", ["copying", "hashing the target"])
def test_a_write_to_the_source_is_detected_even_if_it_is_undone(
    source: Node, target: Node, step: str
) -> None:
    def write() -> None:
        administer(source, "CREATE (:Late)", "MATCH (n:Late) DELETE n")

    with pytest.raises(SourceChanged):
        _migration(source, target.bolt_uri, "failed").run(_on_step(step, write))
    _assert_no_leftovers(target)


def test_an_interruption_leaves_nothing(source: Node, target: Node, tmp_path: Path) -> None:
    def interrupt() -> None:
        raise KeyboardInterrupt

    for destination, database in [(target.bolt_uri, "failed"), (str(tmp_path / "data"), None)]:
        with pytest.raises(KeyboardInterrupt):
            _migration(source, destination, database).run(_on_step("CREATE RANGE INDEX", interrupt))
    _assert_no_leftovers(target)
    assert not list(tmp_path.iterdir())


def test_a_mismatch_in_the_copy_is_detected_before_it_is_published(
    source: Node, target: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    to_parts, day = types.to_parts, types.Duration(0, 1, 0, 0)
    monkeypatch.setattr(
        types, "to_parts", lambda value: to_parts(day if type(value) is type(day) else value)
    )
    with pytest.raises(CannotMigrate, match=r"differs from the source(.|\n)*\(:`Value`\)"):
        _migration(source, target.bolt_uri, "failed").run(lambda _: None)
    _assert_no_leftovers(target)


def test_a_user_who_sees_only_a_part_is_rejected(source: Node) -> None:
    def view_of(*roles: str) -> str:
        create_user(source, "ada", *roles)
        return Endpoint(
            SOURCE, connect(source.bolt_uri, auth=("ada", PASSWORD))
        ).require_complete_view()

    assert view_of("reader") == "neo4j"
    for roles in [(), ("reader", "support")]:
        with pytest.raises(PartialView, match="hide part of the source"):
            view_of(*roles)


def test_the_password_of_the_target_is_not_sent_to_the_source(source: Node, tmp_path: Path) -> None:
    result = samyama_command(
        "migrate", source.bolt_uri, "--to", str(tmp_path / "data"), SAMYAMA_PASSWORD=PASSWORD
    )
    assert result.returncode == Exit.REJECTED
    assert "--source-password-file" in result.stderr


def test_the_check_reads_a_running_source(source: Node) -> None:
    result = migrate("check", source.bolt_uri, "--source-database", "other", "--skip", "missing")
    assert result.returncode == Exit.FAILED
    assert "relationships can be copied" in result.stdout
    assert "problem: --skip missing: the source has no index or constraint" in result.stdout
    assert "note: other databases: not copied: neo4j" in result.stdout
    assert "Problems: 1\n" in result.stdout

"""Migration from and back to a real Neo4j. Needs Maven and a JDK."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.cluster.migration import graphs
from tests.embedded.against_neo4j.neo4j import CURRENT, LTS, Neo4j
from tests.support.command import samyama_command

import samyama
from samyama import connect
from samyama._base.exit_codes import Exit
from samyama._client.session import Session
from samyama._transfer.migrate.endpoint import SOURCE, Endpoint
from samyama._transfer.migrate.findings import SourceChanged
from samyama._transfer.migrate.migration import Migration
from samyama._transfer.migrate.plan import MigrationConfig
from samyama._transfer.snapshot_sink import NewDirectory
from samyama.testing import Cluster

pytestmark = [pytest.mark.cluster, pytest.mark.long]


@pytest.fixture(scope="module", params=[LTS, CURRENT])
def server(request: pytest.FixtureRequest) -> Iterator[str]:
    with Neo4j(version=request.param) as neo4j:
        yield f"neo4j://{neo4j.address}"


def empty(session: Session) -> None:
    session.run("MATCH (n) DETACH DELETE n")
    for kind, listing in [
        ("CONSTRAINT", "SHOW CONSTRAINTS"),
        ("INDEX", "SHOW INDEXES WHERE type <> 'LOOKUP'"),
    ]:
        for name in session.run(listing).value("name"):
            session.run(f"DROP {kind} $name", name=name)


@pytest.fixture
def neo4j(server: str) -> Iterator[Session]:
    with connect(server) as remote:
        session = remote.session()
        empty(session)
        graphs.fill(session)
        yield session


def run(*arguments: object, code: Exit = Exit.OK) -> str:
    result = samyama_command(*map(str, arguments))
    assert result.returncode == code, result.stdout + result.stderr
    return result.stdout + result.stderr


def test_round_trip(server: str, neo4j: Session, tmp_path: Path) -> None:
    with Cluster(3) as cluster, samyama.open() as expected:
        uri = cluster.nodes[0].neo4j_uri
        sides = [server, "--to", uri, "--database", "people"]
        assert "Both sides are equal" in run("migrate", *sides)
        graphs.fill(expected.session())
        with connect(uri) as remote:
            copy = remote.session(database="people")
            assert graphs.contents(copy) == graphs.contents(expected.session())

        empty(neo4j)
        assert "(:`Value`)" in run("migrate", "compare", *sides, code=Exit.FAILED)
        file = tmp_path / "people.backup"
        run("backup", "create", uri, "--logical", "--database", "people", "--to", file)
        run("restore", file, "--to", server)
        assert "Both sides are equal" in run("migrate", "compare", *sides)


def test_a_write_during_the_copy_is_detected(server: str, neo4j: Session, tmp_path: Path) -> None:
    source = Endpoint(SOURCE, connect(server))
    migration = Migration(source, NewDirectory(tmp_path / "data"), MigrationConfig())
    with pytest.raises(SourceChanged):
        migration.run(lambda _: neo4j.run("MATCH (n:Other) SET n.id = n.id - 10").consume())
    assert not list(tmp_path.iterdir())


def test_incompatibilities_are_reported_in_advance(
    server: str, neo4j: Session, tmp_path: Path
) -> None:
    options = "OPTIONS {indexConfig: {`fulltext.analyzer`: 'url'}}"
    neo4j.run(f"CREATE FULLTEXT INDEX links FOR (n:Page) ON EACH [n.link] {options}")
    output = run("migrate", "check", server, code=Exit.FAILED)
    assert "problem: index `links`" in output
    assert 'problem: recent query "CREATE FULLTEXT INDEX links' in output
    assert "problem: index `links`" in run(
        "migrate", server, "--to", tmp_path / "a", code=Exit.FAILED
    )
    assert not list(tmp_path.iterdir())
    run("migrate", server, "--to", tmp_path / "a", "--skip", "links")

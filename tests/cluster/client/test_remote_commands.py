"""Every remote command, with a wrong password, a lost leader, and a DENY halfway."""

import itertools
import logging
import re
import shlex
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from click.testing import CliRunner, Result
from tests.cluster.security.tenants import PASSWORD, administer, audit, create_user, secure_cluster
from tools.reference.cli import walk

import samyama
from samyama._base import codes
from samyama._cli import main
from samyama._client.admin import Admin
from samyama._client.bolt import BoltBackend
from samyama._client.login import Login
from samyama._transfer.archive import Archiver, Policy, open_store
from samyama.errors import AuthError, Unavailable
from samyama.testing import Cluster, Node, wait_until

pytestmark = pytest.mark.cluster


class Case(NamedTuple):
    line: str
    #: The exit code after the leader is killed.
    without_leader: int = 0
    #: For a command that reads a graph: matches its output if no relationship is missing.
    complete: str = ""
    #: Matches the Cypher statement or HTTP request at which the leader is killed.
    midway: str = r"\]->|leader /status"
    #: Other exit codes that are valid then. A read snapshot does not survive its server.
    interrupted: tuple[int, ...] = ()


ALL_ROWS = r"(?s)(.*?edge-\d){3}"
CASES = [
    Case("shell {uri} -c 'MATCH ()-[r]->() RETURN r'", interrupted=(5,)),
    Case("backup create {uri} --to {new}", complete="3 relationships", midway="/backup/neo4j"),
    Case("backup create {uri} --logical --to {new}", complete="3 relationships", interrupted=(3,)),
    Case("dump {uri}", complete=ALL_ROWS, interrupted=(3,)),
    Case("export {uri} --to {new}", complete="relationships: 3", interrupted=(3,)),
    Case("changes {uri} --from snapshot --once", complete=ALL_ROWS),
    Case(
        "bench run 'RETURN 1' --address {follower.bolt} --connections 2 --warmup-s 0 --duration-s 0.1 --json",
        midway="",
    ),
    Case("history {uri}", midway="history"),
    Case("migrate check {uri} --skip-roles", interrupted=(3,)),
    Case(
        "migrate copy {uri} --skip-roles --to {new}", complete="relationships: 3", interrupted=(3,)
    ),
    Case(
        "migrate compare {uri} --to {uri} --database neo4j",
        complete="relationships: 3",
        interrupted=(3,),
    ),
    Case(
        "import --nodes {files}/nodes.csv --to {uri} --database imported --timeout-s 60",
        midway="/seed",
        interrupted=(3, 5),
    ),
    Case(
        "restore {files}/backup --to {uri} --database neo4j --as restored --timeout-s 60",
        midway="/backup/system",
        interrupted=(3, 4, 5),
    ),
    Case("cluster status {http}", 1),
    Case("cluster members {http}"),
    Case("cluster wait --leader {http}"),
    Case("cluster verify --timeout-s 0 {http}", 1, midway="leader /fingerprints"),
    Case("cluster can-stop {follower.id} {http}", 1),
    Case("cluster finalize {http}"),
    Case("cluster rebuild neo4j {follower.id} {http}", 4),
    Case("cluster promote neo4j {http}", 4),
    Case("cluster add {follower.http} {http}"),
    Case("cluster replace {follower.id} {leader.http} {http}", 3),
    Case("cluster remove 9 {http}", 4),
    Case("cluster transfer-leader {follower.id} {http}", midway="/leadership", interrupted=(3,)),
    # Last, because its other threads would keep sending requests while it is suspended.
    Case("archive {uri} --to {new} --once --replace-archive", midway="/backup/"),
]
Run = Callable[..., Result]


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SAMYAMA_PASSWORD", PASSWORD)
        with secure_cluster(3, None) as shared:
            administer(
                shared.leader(),
                "ALTER DATABASE neo4j SET OPTION txLogEnrichment 'FULL'",
                "UNWIND range(1, 3) AS i CREATE (:A)-[:R {name: 'edge-' + i}]->(:B)",
                "CREATE ROLE restricted",
            )
            create_user(shared.leader(), "ada", "admin", "restricted")
            (shared.directory / "nodes.csv").write_text(":ID\n1\n")
            backup = ["backup", shared.uri, "--to", str(shared.directory / "backup")]
            assert CliRunner().invoke(main, backup).exit_code == 0
            yield shared


@pytest.fixture
def run(cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Run:
    """Run a command in this process. It is given every member's address, the current leader's first."""
    nodes, numbers = [cluster.leader(), *cluster.followers()], itertools.count()
    # Long-running commands install signal and log handlers.
    monkeypatch.setattr(signal, "signal", lambda *_: None)
    for name in ("samyama", "samyama.archive"):
        monkeypatch.setattr(logging.getLogger(name), "handlers", [])

    def invoke(case: Case, user: str = "ada", password: str = PASSWORD) -> Result:
        new = tmp_path / str(next(numbers))
        line = case.line.format(
            uri="neo4j://" + ",".join(node.bolt for node in nodes),
            http=" ".join(node.http for node in nodes),
            leader=nodes[0],
            follower=nodes[1],
            files=cluster.directory,
            new=new,
        )
        login = {"SAMYAMA_USER": user, "SAMYAMA_PASSWORD": password}
        login |= {"NEO4J_USERNAME": user, "NEO4J_PASSWORD": password}
        result = CliRunner().invoke(main, shlex.split(line), env=login)
        assert PASSWORD not in result.output
        assert result.exit_code == 0 or not new.exists(), (line, result.output)
        return result

    return invoke


def failed_logins(cluster: Cluster, user: str) -> int:
    events = [event for node in cluster for event in audit(node)]
    return sum(event["event"] == "login_failed" and event["user"] == user for event in events)


def test_the_table_has_every_command_that_logs_in() -> None:
    for path, command in walk():
        if any(option.name in ("user", "source_user") for option in command.params):
            assert any(case.line.startswith(" ".join(path[1:])) for case in CASES), path


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.line)
def test_a_wrong_password_is_sent_once(cluster: Cluster, run: Run, case: Case) -> None:
    user = f"user{CASES.index(case)}"
    result = run(case, user, "wrong")
    assert (result.exit_code, failed_logins(cluster, user)) == (4, 1), result.output
    assert "password" in result.stderr


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.line)
def test_a_ca_without_tls_is_rejected(run: Run, case: Case) -> None:
    option = "--source-ca" if case.line.startswith("migrate") else "--ca"
    result = run(Case(f"{case.line} {option} {__file__}"))
    assert (result.exit_code, f"{option} needs" in result.stderr) == (2, True), result.output


def run_across_a_kill(leader: Node, run: Run) -> dict[Case, Result]:
    """Suspend each command midway to start the next one, so that a single kill interrupts them all."""
    pending = [case for case in CASES if case.midway]
    results: dict[Case, Result] = {}
    lock, send, request = threading.Lock(), BoltBackend.run, Admin._request

    def start(case: Case) -> None:
        results[case] = run(case)

    def intercept(text: str) -> None:
        with lock:
            if not pending or not re.search(pending[0].midway, text):
                return
            del pending[0]
        if pending:
            start(pending[0])
        else:
            leader.kill()

    def bolt(backend: BoltBackend, query: str, *args: Any) -> Any:
        reply = send(backend, query, *args)
        intercept(query)
        return reply

    def http(admin: Admin, method: str, path: str, *args: Any) -> Any:
        intercept(f"{admin.address} {path}".replace(leader.http, "leader"))
        return request(admin, method, path, *args)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(BoltBackend, "run", bolt)
        patch.setattr(Admin, "_request", http)
        start(pending[0])
    assert not pending, results[pending[0]].output
    return results


def test_a_leader_lost_during_and_before_a_command(cluster: Cluster, run: Run) -> None:
    try:
        for case, result in run_across_a_kill(cluster.leader(), run).items():
            assert result.exit_code in (case.without_leader, *case.interrupted), (
                case.line,
                result.output,
            )
            assert result.exit_code or re.search(case.complete, result.stdout), (
                case.line,
                result.output,
            )
        for name in ("imported", "restored"):
            administer(cluster.leader(), f"DROP DATABASE {name} IF EXISTS")
        for case in CASES:
            result = run(case)
            assert result.exit_code == case.without_leader, (case.line, result.output)
            assert re.search(case.complete, result.stdout), (case.line, result.output)
    finally:
        cluster.start()


@pytest.mark.parametrize(
    "case", [case for case in CASES if case.complete], ids=lambda case: case.line
)
def test_a_deny_halfway_never_gives_a_partial_graph(
    cluster: Cluster, run: Run, case: Case, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The DENY commits just before the command's middle statement, or before one that reads relationships."""
    deny, leader = "DENY TRAVERSE ON GRAPH neo4j RELATIONSHIPS R", cluster.leader()
    send, queries, deny_at = BoltBackend.run, [], -1

    def deny_and_send(backend: BoltBackend, query: str, *args: Any) -> Any:
        if len(queries) == deny_at:
            administer(leader, f"{deny} TO restricted")
        queries.append(query)
        return send(backend, query, *args)

    monkeypatch.setattr(BoltBackend, "run", deny_and_send)
    assert re.search(case.complete, run(case).stdout)
    for point in {len(queries) // 2, *(n for n, query in enumerate(queries) if "]->" in query)}:
        queries, deny_at = [], point
        result = run(case)
        administer(leader, f"REVOKE {deny} FROM restricted")
        assert len(queries) > deny_at
        is_complete = result.exit_code == 0 and re.search(case.complete, result.stdout)
        assert is_complete or result.exit_code in (1, 4), (queries[deny_at], result.output)


def test_the_archiver_stops_when_its_password_changes(cluster: Cluster, tmp_path: Path) -> None:
    create_user(cluster.leader(), "archiver", "admin")
    with samyama.connect(cluster.uri, auth=("archiver", PASSWORD)) as client:
        archiver = Archiver(client, open_store(str(tmp_path)), Policy(replaces_archive=True), 60)
        administer(cluster.leader(), "ALTER USER archiver SET PASSWORD 'another password'")
        with pytest.raises(AuthError):
            archiver.run(threading.Event(), 5)
    assert failed_logins(cluster, "archiver") == len(cluster.nodes)


def test_a_session_survives_the_required_password_change(cluster: Cluster) -> None:
    create = f"CREATE USER newcomer SET PASSWORD '{PASSWORD}' CHANGE REQUIRED"
    administer(cluster.leader(), create, "GRANT ROLE reader TO newcomer")
    uri = cluster.followers()[0].neo4j_uri
    with samyama.connect(uri, auth=("newcomer", PASSWORD)) as client, client.session() as session:
        session.run("ALTER CURRENT USER SET PASSWORD FROM $old TO 'a new password'", old=PASSWORD)
        assert [session.run("RETURN 1").value() for _ in range(3)] == [[1]] * 3
    assert failed_logins(cluster, "newcomer") <= 1


def test_a_lockout_is_distinguished_from_a_wrong_password(cluster: Cluster) -> None:
    def is_locked_out() -> bool:
        with pytest.raises(AuthError) as error:
            Admin(cluster.nodes[0].http, Login(("guesser", "wrong"))).status(60)
        return error.value.code == codes.AUTHENTICATION_RATE_LIMIT

    assert not is_locked_out()
    wait_until("the lockout", is_locked_out)


def test_a_login_before_the_cluster_is_initialized_is_retryable() -> None:
    def responds() -> bool:
        with pytest.raises(Unavailable) as error:
            Admin(node.http, Login(("neo4j", PASSWORD))).status(60)
        return error.type is Unavailable

    with closing(secure_cluster(3, None)) as new:
        (node := new.nodes[0]).start()
        wait_until("the node to respond", responds)

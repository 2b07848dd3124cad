"""Client TLS with Neo4j's driver and our own commands, and certificate renewal."""

import json
import random
import ssl
from collections.abc import Iterator
from pathlib import Path

import neo4j
import pytest
import trustme
from neo4j.exceptions import ServiceUnavailable
from tests.cluster.security.certificates import CertificateFiles
from tests.support.command import samyama_command

from samyama._client.admin import Admin
from samyama.errors import Unreachable
from samyama.testing import Cluster, wait_until
from samyama.testing.node import Node
from samyama.testing.reaper import Reaper

pytestmark = pytest.mark.cluster

DAY_S = 24 * 60 * 60


@pytest.fixture
def files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> CertificateFiles:
    """Make this process trust the CA as a system root."""
    instance = CertificateFiles(tmp_path)
    monkeypatch.setenv("SSL_CERT_FILE", str(instance.ca))
    return instance


def run_query(uri: str) -> int:
    """Query without retries. By default, the driver would try for half a minute to reach a server that rejects it."""
    with neo4j.GraphDatabase.driver(uri, max_transaction_retry_time=0) as driver:
        records, _, _ = driver.execute_query("RETURN 7 AS n")
        return int(records[0]["n"])


def test_every_scheme_works_and_rejected_clients_get_a_reason(
    files: CertificateFiles, monkeypatch: pytest.MonkeyPatch
) -> None:
    with Cluster(1, settings=files.settings()) as cluster:
        node = cluster.nodes[0]
        for scheme in ("bolt+s", "neo4j+s", "bolt+ssc", "neo4j+ssc"):
            assert run_query(f"{scheme}://{node.bolt}") == 7

        with pytest.raises(ServiceUnavailable):
            run_query(f"bolt://{node.bolt}")
        wait_until("the reason in the log", lambda: "connected without TLS" in node.log_text())
        with pytest.raises(Unreachable, match=f"use https://{node.http}"):
            Admin(node.http).get("/health/live")

        monkeypatch.delenv("SSL_CERT_FILE")
        with pytest.raises(ServiceUnavailable):
            run_query(f"bolt+s://{node.bolt}")
        assert run_query(f"bolt+ssc://{node.bolt}") == 7


def test_cli_commands_support_tls(files: CertificateFiles, monkeypatch: pytest.MonkeyPatch) -> None:
    with Cluster(1, settings=files.settings()) as cluster:
        node = cluster.nodes[0]
        monkeypatch.delenv("SSL_CERT_FILE")
        ca_options = ("--ca", str(files.ca))
        query = ("-c", "RETURN 7 AS n", "--format", "csv")
        for uri, options in (
            (f"neo4j+s://{node.bolt}", ca_options),
            (f"bolt+ssc://{node.bolt}", ()),
        ):
            result = samyama_command("shell", uri, *options, *query)
            assert (result.returncode, result.stdout) == (0, "n\n7\n"), result.stderr
        for uri, message in (
            (f"bolt+s://{node.bolt}", "specify the CA (--ca FILE)"),
            (f"bolt://{node.bolt}", "use bolt+s://"),
        ):
            result = samyama_command("shell", uri, *query)
            assert result.returncode == 3
            assert message in result.stderr
        load = ("RETURN 1", "--connections=1", "--warmup-s=0", "--duration-s=0.1")
        bench = samyama_command(
            "bench", "run", *load, *ca_options, f"--address=bolt+s://{node.bolt}"
        )
        assert bench.returncode == 0, bench.stderr
        status = samyama_command("cluster", "status", *ca_options, f"https://{node.http}")
        assert status.returncode == 0, status.stdout + status.stderr
        untrusted = samyama_command("cluster", "status", f"https://{node.http}")
        assert untrusted.returncode == 3
        assert "certificate" in untrusted.stderr


def test_one_port_serves_tls_and_plaintext_when_tls_is_optional(files: CertificateFiles) -> None:
    with Cluster(1, settings=files.settings("optional")) as cluster:
        node = cluster.nodes[0]
        assert run_query(f"bolt://{node.bolt}") == run_query(f"bolt+s://{node.bolt}") == 7
        assert Admin(node.http).status().id == Admin(f"https://{node.http}").status().id == 1


def test_tls_to_a_node_without_it_fails_with_a_reason(files: CertificateFiles) -> None:
    with Cluster(1, settings=files.settings("off")) as cluster:
        node = cluster.nodes[0]
        assert run_query(f"bolt://{node.bolt}") == 7
        with pytest.raises(ServiceUnavailable):
            run_query(f"bolt+s://{node.bolt}")
        with pytest.raises(Unreachable, match=r"(?i)handshake.failure"):
            Admin(f"https://{node.http}").status()
        result = samyama_command("shell", f"bolt+s://{node.bolt}", "-c", "RETURN 1")
        assert "if TLS is disabled, use bolt://" in result.stderr
        wait_until("both lines", lambda: node.log_text().count("a client attempted TLS") >= 2)


def certificate_of(node: Node) -> str:
    host, port = node.bolt.split(":")
    return ssl.get_server_certificate((host, int(port)))


def expires_in_days(node: Node) -> float:
    return node.metrics()["samyama_certificate_expires_seconds"] / DAY_S


def test_a_certificate_is_renewed_under_open_connections(files: CertificateFiles) -> None:
    with Cluster(1, settings=files.settings()) as cluster:
        node = cluster.nodes[0]
        with neo4j.GraphDatabase.driver(node.bolt_uri) as driver, driver.session() as session:
            transaction = session.begin_transaction()
            transaction.run("CREATE (:N)").consume()
            first = certificate_of(node)
            assert expires_in_days(node) == pytest.approx(90, abs=0.1)

            files.renew(20)
            wait_until("the new certificate", lambda: certificate_of(node) != first)
            assert expires_in_days(node) == pytest.approx(20, abs=0.1)
            wait_until("a warning", lambda: "expires soon" in node.log_text())

            good, key = certificate_of(node), files.key.read_bytes()
            files.write(files.key, trustme.CA().issue_cert("a").private_key_pem.bytes())
            wait_until(
                "the reason in the log",
                lambda: "does not match the private key" in node.log_text(),
            )
            assert certificate_of(node) == good
            files.write(files.key, key)
            transaction.commit()
            assert session.run("MATCH (n:N) RETURN count(n)").single(strict=True).value() == 1


def test_a_key_that_others_can_read_is_rejected(files: CertificateFiles, tmp_path: Path) -> None:
    files.key.chmod(0o644)
    variables = {
        "SAMYAMA_TLS__CERTIFICATE_FILE": str(files.certificate),
        "SAMYAMA_TLS__KEY_FILE": str(files.key),
    }
    ports = [part for kind in ("--bolt", "--peer", "--http") for part in (kind, "127.0.0.1:0")]
    result = samyama_command("server", *ports, cwd=tmp_path, timeout_s=60, **variables)
    assert result.returncode == 4
    assert f"{files.key}: other users can read this private key" in result.stderr


@pytest.fixture
def hosts() -> list[str]:
    """Three unused local addresses, so that all nodes can use the default ports."""
    first, second = random.SystemRandom().sample(range(1, 255), 2)
    return [f"127.{first}.{second}.{last}" for last in (1, 2, 3)]


@pytest.fixture
def reaper() -> Iterator[Reaper]:
    instance = Reaper()
    yield instance
    instance.close()


def test_a_created_cluster_starts_unmodified(
    tmp_path: Path, hosts: list[str], reaper: Reaper, monkeypatch: pytest.MonkeyPatch
) -> None:
    directory = tmp_path / "people"
    (unrelated := directory.with_suffix(".part")).mkdir()
    created = samyama_command("cluster", "create", str(directory), "--nodes", ",".join(hosts))
    assert unrelated.exists()
    assert created.returncode == 0, created.stderr
    assert all(path.stat().st_mode & 0o077 == 0 for path in [directory, *directory.rglob("*")])
    repeated = samyama_command("cluster", "create", str(directory), "--nodes", ",".join(hosts))
    assert (repeated.returncode, "exists" in repeated.stderr) == (4, True)
    two_nodes = samyama_command("cluster", "create", str(tmp_path / "two"), "--nodes", "a,b")
    assert (two_nodes.returncode, "1, 3, 5 or 7" in two_nodes.stderr) == (4, True)
    assert not (tmp_path / "two").exists()

    ca = str(directory / "ca.pem")
    monkeypatch.setenv("SSL_CERT_FILE", ca)
    nodes = [
        Node(
            id,
            directory / f"node-{id}",
            *(f"{host}:{port}" for port in (7687, 7688, 7474)),
            reaper=reaper,
        )
        for id, host in enumerate(hosts, 1)
    ]
    try:
        for node in nodes:
            node.requires_tls = True
            node.start()
        for node in nodes:
            node.wait_ready()
        with neo4j.GraphDatabase.driver(nodes[1].neo4j_uri) as driver:
            driver.execute_query("CREATE (:N)")
        status = samyama_command(
            "cluster", "status", "--json", "--ca", ca, nodes[0].http_url, NO_COLOR="1"
        )
        assert status.returncode == 0, status.stdout + status.stderr
        assert len(json.loads(status.stdout)["nodes"]) == 3

        before = certificate_of(nodes[2])
        renewed = samyama_command("cluster", "renew", str(directory), "--days", "7")
        assert renewed.returncode == 0, renewed.stderr
        wait_until("the new certificate", lambda: certificate_of(nodes[2]) != before)
        assert expires_in_days(nodes[2]) == pytest.approx(7, abs=0.1)
    finally:
        for node in nodes:
            node.kill()

"""``python -m tests.cluster.operations.upgrade PYTHON``: upgrades a cluster under load and switches security on.

``PYTHON`` is the interpreter of an environment in which an older version of Samyama is installed. Three nodes start
with that version. Then every step of ``docs/operations/security.md`` restarts one node at a time, while clients
write and read through the official driver. No request may fail after the driver's retries, and no acknowledged write
may be missing in the end.
"""

from __future__ import annotations

import logging
import os
import sys
import threading
import time
from pathlib import Path
from typing import Any

import click
import neo4j

from samyama._ops.cluster.creation import create_cluster
from samyama.testing import Cluster, Node

__all__ = ["Client", "upgrade"]

PASSWORD = "chosen before the upgrade"
CLIENTS = 8


def _write(transaction: neo4j.ManagedTransaction, key: str) -> None:
    transaction.run("MERGE (:Fact {key: $key})", key=key).consume()


def _count(transaction: neo4j.ManagedTransaction, key: str) -> int:
    return len(transaction.run("MATCH (f:Fact {key: $key}) RETURN f", key=key).value())


class Client(threading.Thread):
    """Writes and reads until stopped, recording acknowledgements and failures."""

    def __init__(self, number: int, driver: neo4j.Driver) -> None:
        super().__init__(daemon=True)
        self.number, self.driver = number, driver
        self.acknowledged = 0
        self.failures: list[str] = []
        self.longest_s = 0.0
        self.stop_requested = False

    def run(self) -> None:
        while not self.stop_requested:
            started = time.monotonic()
            key = f"{self.number}-{self.acknowledged}"
            try:
                with self.driver.session() as session:
                    session.execute_write(_write, key)
                    count = session.execute_read(_count, key)
                assert count == 1, f"{key} was acknowledged and exists {count} times"
                self.acknowledged += 1
            except Exception as error:  # Whatever the driver does not retry is a finding.
                self.failures.append(f"{type(error).__name__}: {error}")
                time.sleep(0.05)
            self.longest_s = max(self.longest_s, time.monotonic() - started)


def _configure(cluster: Cluster, node: Node, changes: dict[str, dict[str, Any]]) -> None:
    """Write the node's file with these settings added to the cluster's."""
    before = {section: dict(values) for section, values in cluster.settings.items()}
    for section, values in changes.items():
        cluster.settings.setdefault(section, {}).update(values)
    cluster.write_config(node)
    cluster.settings = before


def _steps(cluster: Cluster, files: Path) -> list[tuple[str, dict[str, dict[str, Any]]]]:
    """Return each step with the settings that hold during it."""
    secret = {"cluster": {"secret_file": str(cluster.secret_file)}}
    login = {**secret, "security": {"authentication": "on"}}
    certificate = {
        "certificate_file": str(files / "certificate.pem"),
        "key_file": str(files / "key.pem"),
        "clients": "optional",
    }
    between_nodes = {**certificate, "ca_file": str(files / "ca.pem")}
    introduction = {"cluster": {**secret["cluster"], "allow_unauthenticated_peers": True}}
    return [
        ("the new version, with the old settings", {"cluster": {"secret_file": ""}}),
        ("a secret, and peers without it allowed", introduction),
        ("only peers with the secret", secret),
        ("authentication", login),
        ("TLS for clients that want it", {**login, "tls": certificate}),
        (
            "TLS between nodes that have it",
            {**login, "tls": {**between_nodes, "peers": "optional"}},
        ),
        ("TLS between all nodes", {**login, "tls": {**between_nodes, "peers": "required"}}),
    ]


def _check_security_enabled(node: Node) -> list[str]:
    """Return a problem if unauthenticated clients can read, or if the user cannot log in over TLS."""
    problems = []
    with neo4j.GraphDatabase.driver(node.bolt_uri) as anonymous:
        try:
            anonymous.execute_query("RETURN 1")
            problems.append("a client without a password may read")
        except neo4j.exceptions.AuthError:
            pass
    with neo4j.GraphDatabase.driver(f"bolt+ssc://{node.bolt}", auth=("neo4j", PASSWORD)) as user:
        user.verify_connectivity()
    return problems


def _restart_all(cluster: Cluster, settings: dict[str, dict[str, Any]]) -> None:
    """Restart the followers, and then the leader."""
    leader = cluster.leader()
    for node in [*(member for member in cluster.nodes if member is not leader), leader]:
        _configure(cluster, node, settings)
        node.restart(60)


def upgrade(old: Path, log: Any) -> list[str]:
    """Run all steps, calling ``log`` for each. Return the problems."""
    cluster = Cluster(3)
    files = create_cluster(cluster.directory / "certificates", ["127.0.0.1"], 30)[0]
    for node in cluster:
        node.interpreter = str(old)
        text = node.config_file.read_text("utf-8")
        node.config_file.write_text(
            "\n".join(line for line in text.splitlines() if not line.startswith("secret_file"))
        )
        node.environment["SAMYAMA_INITIAL_PASSWORD"] = PASSWORD
    with cluster:
        auth = ("neo4j", PASSWORD)
        with cluster.driver(auth=auth, max_transaction_retry_time=30) as driver:
            clients = [Client(number, driver) for number in range(CLIENTS)]
            for client in clients:
                client.start()
            os.environ["SAMYAMA_USER"], os.environ["SAMYAMA_PASSWORD"] = auth
            time.sleep(1)
            for node in cluster:
                node.interpreter = sys.executable
            problems = []
            for name, settings in _steps(cluster, files):
                before = sum(client.acknowledged for client in clients)
                started = time.monotonic()
                for client in clients:
                    client.longest_s = 0.0
                _restart_all(cluster, settings)
                completed = sum(client.acknowledged for client in clients) - before
                failures = [failure for client in clients for failure in client.failures]
                problems += [f"{name}: {failure}" for failure in failures]
                for client in clients:
                    client.failures.clear()
                log(
                    f"{name}: {time.monotonic() - started:.1f} s, {completed:,} writes, {len(failures)} failed,"
                    f" the slowest took {max(client.longest_s for client in clients):.1f} s"
                )
            for client in clients:
                client.stop_requested = True
            for client in clients:
                client.join()
            facts = driver.execute_query(
                "MATCH (f:Fact) RETURN count(f), count(DISTINCT f.key)"
            ).records[0]
            acknowledged = sum(client.acknowledged for client in clients)
            if facts[1] < acknowledged or facts[0] != facts[1]:
                problems.append(
                    f"{acknowledged} writes were acknowledged, and the graph has {facts[0]} facts"
                )
            cluster.wait_converged()
            problems += _check_security_enabled(cluster.leader())
            log(f"{acknowledged:,} acknowledged writes, all present, and all graphs equal")
    return problems


@click.command()
@click.argument("python", type=click.Path(exists=True, dir_okay=False, path_type=Path))
def main(python: Path) -> None:
    """Upgrade a cluster of the version in the environment of PYTHON to this one."""
    # The driver warns about every retry.
    logging.getLogger("neo4j").setLevel(logging.ERROR)
    problems = upgrade(python.absolute(), click.echo)
    for problem in problems[:20]:
        click.echo(problem, err=True)
    sys.exit(bool(problems))


if __name__ == "__main__":
    main()

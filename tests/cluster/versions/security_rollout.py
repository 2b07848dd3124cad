"""``python -m tests.cluster.versions.security_rollout PYTHON``: upgrades a cluster under load and switches security on.

``PYTHON`` is the interpreter of an environment in which an older version of Samyama is installed. Three nodes start
with that version. Then every step of ``docs/operations/security.md`` restarts one node at a time, while clients
write and read through the official driver. No request may fail after the driver's retries, and no acknowledged write
may be missing in the end.
"""

import logging
import os
import sys
import time
from pathlib import Path
from typing import Any

import click
import neo4j
from tests.cluster.versions.clients import running_clients

from samyama._ops.cluster.creation import create_cluster
from samyama.testing import Cluster, Node

__all__ = ["upgrade"]

PASSWORD = "chosen before the upgrade"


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
            os.environ["SAMYAMA_USER"], os.environ["SAMYAMA_PASSWORD"] = auth
            for node in cluster:
                node.interpreter = sys.executable
            with running_clients(driver) as clients:
                for name, settings in _steps(cluster, files):
                    before, started = (
                        sum(client.acknowledged for client in clients),
                        time.monotonic(),
                    )
                    _restart_all(cluster, settings)
                    completed = sum(client.acknowledged for client in clients) - before
                    log(
                        f"{name}: {time.monotonic() - started:.1f} s, {completed:,} writes,"
                        f" the slowest took {max(client.take_longest_s() for client in clients):.1f} s"
                    )
            problems = [failure for client in clients for failure in client.failures]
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

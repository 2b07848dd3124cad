"""A cluster with authentication, and plain connections of its users."""

import base64
import json
from pathlib import Path
from typing import Any

from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, Reply

__all__ = [
    "PASSWORD",
    "administer",
    "audit",
    "basic_auth",
    "connect",
    "create_user",
    "login_token",
    "secure_cluster",
    "wait_for_logs",
]

#: Every user has this password.
PASSWORD = "the first password"


def secure_cluster(
    size: int,
    directory: Path | None,
    *,
    links: bool = False,
    spares: int = 0,
    **settings: dict[str, Any],
) -> Cluster:
    """Create a cluster with authentication, without starting it."""
    security = {"authentication": "on", "audit_file": "audit.jsonl"} | settings.pop("security", {})
    cluster = Cluster(
        size,
        settings={"security": security, **settings},
        directory=directory,
        links=links,
        spares=spares,
    )
    for node in cluster.all_nodes:
        node.environment["SAMYAMA_INITIAL_PASSWORD"] = PASSWORD
    return cluster


def login_token(user: str, password: str = PASSWORD) -> dict[str, str]:
    return {"scheme": "basic", "principal": user, "credentials": password}


def basic_auth(user: str) -> str:
    """Return the value of the HTTP header ``Authorization``."""
    return "Basic " + base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()


def connect(node: Node, user: str = "neo4j", **options: Any) -> BoltConnection:
    return BoltConnection(node.bolt, auth=login_token(user), **options)


def administer(node: Node, *statements: str, db: str = "neo4j") -> Reply:
    """Run statements as the administrator, and return the result of the last one."""
    with connect(node) as connection:
        return [connection.run(statement, db=db) for statement in statements][-1]


def create_user(node: Node, name: str, *roles: str) -> None:
    create = f"CREATE OR REPLACE USER {name} SET PASSWORD '{PASSWORD}' CHANGE NOT REQUIRED"
    administer(node, create, *(f"GRANT ROLE {role} TO {name}" for role in roles))


def wait_for_logs(node: Node) -> None:
    """Wait until the node has written the lines that it has queued."""

    def is_flushed() -> bool:
        return not any(
            value for name, value in node.metrics().items() if "log_queued_bytes" in name
        )

    wait_until("the logs", lambda: not node.alive or is_flushed())


def audit(node: Node) -> list[dict[str, Any]]:
    wait_for_logs(node)
    lines = (node.directory / "audit.jsonl").read_text("utf-8").splitlines()
    return [json.loads(line) for line in lines]

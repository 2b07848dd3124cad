"""The paths by which a client can get a statement to a database, and how a script is sent along each."""

import itertools
import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from tests.cluster.equivalence.outcomes import Outcome, failed, from_bolt, succeeded
from tests.cluster.equivalence.scripts import Statement
from tests.cluster.query_api.client import QueryConnection

from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import PULL, RUN

__all__ = ["PATHS", "SET_UP", "SUBJECT", "TEAR_DOWN", "AccessPath", "send"]

#: The database that the scripts are meant for.
SUBJECT = "subject"
SET_UP = [
    f"CREATE DATABASE {SUBJECT} WAIT",
    f"CREATE ALIAS nickname FOR DATABASE {SUBJECT}",
    "CREATE COMPOSITE DATABASE whole IF NOT EXISTS WAIT",
    f"CREATE ALIAS whole.shard FOR DATABASE {SUBJECT}",
    f"CREATE USER resident IF NOT EXISTS SET PASSWORD 'not a secret' CHANGE NOT REQUIRED SET HOME DATABASE {SUBJECT}",
    "GRANT ROLE admin TO resident",
]
TEAR_DOWN = [
    "DROP ALIAS nickname FOR DATABASE",
    "DROP ALIAS whole.shard FOR DATABASE",
    f"DROP DATABASE {SUBJECT} WAIT",
    "MATCH (n) DETACH DELETE n",
]

#: The ways to name the database: the options of the transaction, and the statement prefix.
_ADDRESSES: dict[str, tuple[dict[str, str], str]] = {
    "name": ({"db": SUBJECT}, ""),
    "alias": ({"db": "nickname"}, ""),
    "home": ({"imp_user": "resident"}, ""),
    "use": ({"db": "neo4j"}, f"USE {SUBJECT} "),
    "composite": ({"db": "whole"}, "USE whole.shard "),
}
_DELIVERIES = ["auto-commit", "pipelined", "transaction", "http", "http-transaction"]
_NODES = ["leader", "system-leader", "follower"]

#: A leading USE does not cover these statements, or is not allowed.
_WITHOUT_USE = re.compile(r"^(EXPLAIN|PROFILE|CYPHER)\b|\b(UNION|NEXT|USE)\b", re.IGNORECASE)
#: Composite databases reject these statements, as their page says.
_NOT_ON_COMPOSITES = re.compile(
    r"^(SHOW|TERMINATE)\b|^(CREATE|DROP)( \w+)? (INDEX|CONSTRAINT)\b", re.IGNORECASE
)
_BATCHES = re.compile(r"\bIN (\d+ )?(CONCURRENT )?TRANSACTIONS\b|apoc\.periodic", re.IGNORECASE)


@dataclass(frozen=True)
class AccessPath:
    """One way to get statements to the database.

    Attributes:
        address: How the database is named: by its name, by an alias, as the user's home database, with USE, or as
            a constituent of a composite database.
        delivery: Sequential auto-commit statements, all in one write, or each in an explicit transaction.
            The first and the last also go over HTTP, by the Query API.
        node: To which node the client connects: the leader of the database, the leader of ``system``,
            or a follower of both.
    """

    address: str
    delivery: str
    node: str

    def __str__(self) -> str:
        return f"{self.address}/{self.delivery}/{self.node}"

    @property
    def is_http(self) -> bool:
        return self.delivery.startswith("http")

    def request(self, statement: Statement) -> tuple[str, dict[str, str]]:
        """Return the text and the options. A statement that this path cannot carry names its database plainly."""
        if not statement.uses_test_database:
            return statement.text, {"db": "neo4j"}
        options, use = _ADDRESSES[self.address]
        if self.is_http:
            # A URL always names its database.
            options = {"db": SUBJECT} | options
        text = statement.full_text()
        is_rejected = self.address == "composite" and (
            _NOT_ON_COMPOSITES.search(text) or _BATCHES.search(text)
        )
        if is_rejected or (use and _WITHOUT_USE.search(text)):
            options, use = _ADDRESSES["name"]
        return (statement.full_text(use) if self.address == "composite" else use + text), options


PATHS = [
    AccessPath(*combination) for combination in itertools.product(_ADDRESSES, _DELIVERIES, _NODES)
]

_Request = tuple[str, dict[str, Any], dict[str, str]]


def send(
    connection: BoltConnection | QueryConnection, path: AccessPath, statements: list[Statement]
) -> Iterator[Outcome]:
    """Send statements along a path, and yield the outcome of each.

    Raises: ConnectionLost: the node exited or does not respond.
    """
    requests: list[_Request] = []
    for statement in statements:
        text, options = path.request(statement)
        values = {
            name: connection.run(f"RETURN {expression}").value
            for name, expression in statement.parameters.items()
        }
        requests.append((text, values, options))
    if path.delivery == "pipelined" and isinstance(connection, BoltConnection):
        yield from _send_pipelined(connection, requests)
        return
    for text, values, options in requests:
        try:
            if path.delivery.endswith("transaction") and not _BATCHES.search(text):
                connection.begin(**options)
                reply = connection.run(text, values)
                connection.commit()
            else:
                reply = connection.run(text, values, **options)
        except BoltFailure as failure:
            yield failed(failure.code, failure.message)
        else:
            yield succeeded(reply.fields, from_bolt(reply.rows), reply.summary.get("stats", {}))


def _send_pipelined(connection: BoltConnection, requests: list[_Request]) -> Iterator[Outcome]:
    """Send all requests in one write. The node ignores those after a failure, so they are sent again."""
    # A node treats a statement differently if its plan is cached. RUN without PULL compiles, and runs nothing.
    for request in requests:
        connection.send((RUN, *request))
        with suppress(BoltFailure):
            connection.summary()
            connection.reset()
    completed = 0
    while completed < len(requests):
        rest = requests[completed:]
        connection.send(*(m for request in rest for m in [(RUN, *request), (PULL, {"n": -1})]))
        try:
            for _ in rest:
                completed += 1
                rows: list[list[Any]] = []
                fields = connection.summary()["fields"]
                counters = connection.summary(rows).get("stats", {})
                yield succeeded(fields, from_bolt(rows), counters)
        except BoltFailure as failure:
            yield failed(failure.code, failure.message)

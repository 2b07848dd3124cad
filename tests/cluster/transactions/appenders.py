"""A worker process whose explicit transactions read and append to several lists.

Lists have two representations. *Property*: ``(:L {id, v: [..]})``, an append is one SET. *Chain*: ``(:L {id, n})``
with relationships ``(l)-[:E {i}]->(:V {v})``, so that adjacency and properties are checked together. Keys are
retired after enough appends, so that reads stay short.

Any failure before COMMIT is sent means *aborted*, and some transactions roll back at random. A failure at COMMIT
means aborted or *unknown*, depending on the error.
"""

import itertools
import random
import threading
import time
from typing import Any, Literal

import msgspec

from samyama.testing import classify_error, serve
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost

__all__ = ["FINAL_READ", "SETUP", "AppendRecord", "AppenderSpecification"]

SETUP = (
    "CREATE CONSTRAINT l_id IF NOT EXISTS FOR (l:L) REQUIRE l.id IS UNIQUE",
    "UNWIND range($first, $last) AS id CREATE (:L {id: id, v: [], n: 0})",
)
#: Some transactions follow one of these, so that lookups change between scans and seeks.
SCHEMA_CHANGES = (
    SETUP[0],
    "DROP CONSTRAINT l_id IF EXISTS",
    "CREATE INDEX l_v IF NOT EXISTS FOR (l:L) ON (l.n, l.v)",
    "DROP INDEX l_v IF EXISTS",
)
READ = {
    "property": "MATCH (l:L {id: $k}) RETURN l.v",
    "chain": (
        "MATCH (l:L {id: $k}) OPTIONAL MATCH (l)-[e:E]->(v:V) WITH e.i AS i, v.v AS v ORDER BY i RETURN collect(v)"
    ),
}
APPEND = {
    "property": "MATCH (l:L {id: $k}) SET l.v = l.v + $v",
    "chain": "MATCH (l:L {id: $k}) SET l.n = l.n + 1 CREATE (l)-[:E {i: l.n}]->(:V {v: $v})",
}
FINAL_READ = {
    "property": "MATCH (l:L) WHERE $first <= l.id <= $last RETURN l.id, l.v",
    "chain": (
        "MATCH (l:L) WHERE $first <= l.id <= $last OPTIONAL MATCH (l)-[e:E]->(v:V) "
        "WITH l.id AS id, e.i AS i, v.v AS v ORDER BY i RETURN id, collect(v)"
    ),
}

ACTIVE_KEYS = 5
APPENDS_PER_KEY = 40
OPERATIONS_MAX = 4
TX_TIMEOUT_MS = 3_000
RESPONSE_TIMEOUT_S = 10.0


Outcome = Literal["committed", "aborted", "unknown"]


class AppenderSpecification(msgspec.Struct, frozen=True):
    """The clients and key range of a workload, and the Bolt host:port of each node by id."""

    shape: str
    seed: int
    addresses: dict[str, str]
    first: int
    last: int
    pinned: int = 3


class AppendRecord(msgspec.Struct, frozen=True, array_like=True):
    """One transaction, as :class:`samyama.testing.checkers.Transaction` without its number."""

    operations: list[tuple[str, int, Any]]
    start_ns: int
    ended_ns: int
    outcome: Outcome
    code: str


class _AppenderClient(threading.Thread):
    def __init__(self, work: Appenders, name: str, address: str) -> None:
        super().__init__(daemon=True, name=name)
        self.work, self.address = work, address
        self.random = random.Random(f"{work.specification.seed}/{name}")
        self.records: list[AppendRecord] = []
        self._connection: BoltConnection | None = None

    def run(self) -> None:
        while not self.work.stopping.is_set() and not self.work.exhausted():
            if self._connection is None:
                try:
                    self._connection = BoltConnection(self.address, timeout_s=RESPONSE_TIMEOUT_S)
                except ConnectionLost:
                    self.work.stopping.wait(0.01)
                    continue
            self._transaction(self._connection)

    def _transaction(self, connection: BoltConnection) -> None:
        """Run a random transaction and record its observations."""
        planned = [
            (self.random.choice(("append", "read")), self.work.key(self.random))
            for _ in range(self.random.randint(1, OPERATIONS_MAX))
        ]
        rolls_back = self.random.random() < 0.05
        reads_only = all(kind == "read" for kind, _ in planned)
        executed: list[tuple[str, int, Any]] = []
        start_ns = time.monotonic_ns()
        outcome: Outcome = "aborted"
        code = ""
        try:
            if self.random.random() < 0.02:
                connection.run(self.random.choice(SCHEMA_CHANGES), tx_timeout=TX_TIMEOUT_MS)
            connection.begin(tx_timeout=TX_TIMEOUT_MS, **({"mode": "r"} if reads_only else {}))
            for kind, key in planned:
                executed.append(self._operation(connection, kind, key))
            if rolls_back:
                connection.rollback()
            else:
                outcome, code = self._commit(connection)
        except BoltFailure as error:
            code = error.code
        except ConnectionLost:
            code = "ConnectionLost"
            self._drop()
        self.records.append(AppendRecord(executed, start_ns, time.monotonic_ns(), outcome, code))
        self.work.record_appends(executed)

    def _operation(self, connection: BoltConnection, kind: str, key: int) -> tuple[str, int, Any]:
        shape = self.work.specification.shape
        if kind == "read":
            return "read", key, connection.run(READ[shape], {"k": key}).value
        value = self.work.next_value()
        connection.run(APPEND[shape], {"k": key, "v": value})
        return "append", key, value

    def _commit(self, connection: BoltConnection) -> tuple[Outcome, str]:
        try:
            connection.commit()
        except (BoltFailure, ConnectionLost) as error:
            outcome, code = classify_error(error)
            if isinstance(error, ConnectionLost):
                self._drop()
            return ("aborted" if outcome == "rejected" else "unknown"), code
        return "committed", ""

    def _drop(self) -> None:
        if self._connection is not None:
            self._connection.close()
            self._connection = None


class Appenders:
    """The workload that the worker runs."""

    def __init__(self, document: dict[str, Any]) -> None:
        self.specification = spec = msgspec.convert(document, AppenderSpecification)
        self.stopping = threading.Event()
        self._values = itertools.count(1)
        self._appends = 0
        self.clients = [
            _AppenderClient(self, f"{id}-{number}", address)
            for id, address in spec.addresses.items()
            for number in range(spec.pinned)
        ]

    def next_value(self) -> int:
        return next(self._values)

    def key(self, random: random.Random) -> int:
        first = ACTIVE_KEYS * (self._appends // (ACTIVE_KEYS * APPENDS_PER_KEY))
        return self.specification.first + first + random.randrange(ACTIVE_KEYS)

    def record_appends(self, executed: list[tuple[str, int, Any]]) -> None:
        self._appends += sum(1 for kind, _, _ in executed if kind == "append")

    def exhausted(self) -> bool:
        keys = self.specification.last - self.specification.first + 1
        return self._appends >= (keys - ACTIVE_KEYS) * APPENDS_PER_KEY

    def start(self) -> None:
        for client in self.clients:
            client.start()

    def progress(self) -> dict[str, Any]:
        records = [record for client in self.clients for record in list(client.records)]
        return {
            "completed": len(records),
            "committed": sum(1 for record in records if record.outcome == "committed"),
        }

    def stop(self) -> Any:
        self.stopping.set()
        for client in self.clients:
            client.join()
        return [record for client in self.clients for record in client.records]


if __name__ == "__main__":
    serve(Appenders)

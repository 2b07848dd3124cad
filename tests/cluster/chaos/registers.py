"""A worker process whose clients operate on registers and counters and record every operation.

*Registers* are nodes ``(:K {id, v})``, and each written value is unique. A few are active at a time and are replaced
after a few hundred operations, which keeps the checker's search short. *Counters* are nodes ``(:C {id, n})`` that
are incremented. Several databases use the same node ids, so a read from the wrong database breaks that key's
history.

Most clients are raw Bolt connections pinned to one node, so that followers forward and serve reads. Others move
between nodes or use the official driver. Each client is sequential. The seed determines its operations but not their
timing.
"""

import itertools
import logging
import random
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import Any

import msgspec

from samyama.testing import classify_error, serve
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost, Reply

__all__ = ["SETUP", "RegisterOperation", "RegisterSpecification", "setup_parameters"]

#: Nodes are created up front, so the workload never creates any.
SETUP = (
    "CREATE CONSTRAINT k_id IF NOT EXISTS FOR (k:K) REQUIRE k.id IS UNIQUE",
    "CREATE CONSTRAINT c_id IF NOT EXISTS FOR (c:C) REQUIRE c.id IS UNIQUE",
    "UNWIND range($key_from, $key_to) AS id CREATE (:K {id: id, v: 0})",
    "UNWIND range($counter_from, $counter_to) AS id CREATE (:C {id: id, n: 0})",
)
READ = "MATCH (k:K {id: $k}) RETURN k.v"
WRITE = "MATCH (k:K {id: $k}) SET k.v = $v RETURN k.v"
CAS = "MATCH (k:K {id: $k}) WHERE k.v = $old SET k.v = $v RETURN count(k)"
ADD = "MATCH (c:C {id: $c}) SET c.n = c.n + 1 RETURN c.n"
READ_COUNTER = "MATCH (c:C {id: $c}) RETURN c.n"

ACTIVE_KEYS = 8
OPERATIONS_PER_KEY = 100
RESPONSE_TIMEOUT_S = 10.0
#: On the server; a partition must not stop a client for longer.
TX_TIMEOUT_MS = 1_000


class RegisterSpecification(msgspec.Struct, frozen=True):
    """The clients, server addresses and key ranges of a workload."""

    seed: int
    #: The Bolt host:port of each node, by id.
    addresses: dict[str, str]
    key_from: int
    key_to: int
    counters: list[int]
    databases: tuple[str, ...] = ("neo4j",)
    #: The numbers of clients pinned to each node, roaming clients, and driver threads.
    pinned: int = 2
    roaming: int = 2
    driver_threads: int = 2

    def locate(self, key: int, first: int) -> tuple[str, int]:
        """Return the database of a register or counter, and its id there. ``first`` is the first key of its kind."""
        group, number = divmod(key - first, len(self.databases))
        return self.databases[number], first + group * len(self.databases)


def setup_parameters(number: int, keys: int = 800, counters: int = 2) -> dict[str, int]:
    """Return the ids for history ``number``, disjoint from other histories."""
    return {
        "key_from": number * keys,
        "key_to": (number + 1) * keys - 1,
        "counter_from": number * counters,
        "counter_to": (number + 1) * counters - 1,
    }


class RegisterOperation(msgspec.Struct, frozen=True, array_like=True):
    """One operation. ``kind``: read, write, cas, add; get (linearizable read of a counter), stale, bookmark.

    ``value`` as in :class:`samyama.testing.checkers.Operation`; of a *bookmark* read (at least, seen).
    """

    kind: str
    key: int
    value: Any
    client: str
    #: The node that received the request; 0 if the driver chose.
    node: int
    #: The client's connection number. A new connection may reach a restarted node.
    connection: int
    called_ns: int
    returned_ns: int
    outcome: str
    code: str


class _RegisterClient(threading.Thread, ABC):
    """Chooses operations. Subclasses send them."""

    CHOICES: tuple[str, ...] = (
        "read", "write", "cas", "add", "get", "stale", "bookmark", "transaction",
    )  # fmt: skip
    WEIGHTS: tuple[int, ...] = (30, 34, 8, 6, 4, 8, 6, 4)

    def __init__(self, work: Registers, name: str) -> None:
        super().__init__(daemon=True, name=name)
        self.work = work
        self.random = random.Random(f"{work.specification.seed}/{name}")
        self.records: list[RegisterOperation] = []
        self.node, self.connection_number = 0, 0
        self._last_seen: dict[int, Any] = {}

    def run(self) -> None:
        while not self.work.stopping.is_set() and not self.work.exhausted():
            if self.connect():
                self.step(self.random.choices(self.CHOICES, self.WEIGHTS)[0])

    def connect(self) -> bool:
        """Return False if no connection is available yet."""
        return True

    def step(self, kind: str) -> None:
        if kind in ("read", "write", "cas", "transaction"):
            self._register_operation(kind, self.work.next_key(self.random))
        else:
            self._counter_operation(kind, self.random.choice(self.work.specification.counters))

    def _register_operation(self, kind: str, key: int) -> None:
        spec = self.work.specification
        db, id = spec.locate(key, spec.key_from)
        if kind == "read":
            fresh = self._fresh_read_options()
            read = lambda: self.query(db, READ, {"k": id}, read=True, **fresh)  # noqa: E731
            self.perform("read", key, read, lambda v: v, None)
            return
        new = self.work.next_value()
        if kind == "cas" and key in self._last_seen:
            old = self._last_seen[key]
            parameters = {"k": id, "old": old, "v": new}
            self.perform(
                "cas", key,
                lambda: self.query(db, CAS, parameters), lambda n: (old, new, n == 1), (old, new, None),
            )  # fmt: skip
        else:
            send = self.query_in_transaction if kind == "transaction" else self.query
            self.perform(
                "write", key, lambda: send(db, WRITE, {"k": id, "v": new}), lambda v: v, new
            )

    def _counter_operation(self, kind: str, key: int) -> None:
        spec = self.work.specification
        db, id = spec.locate(key, spec.counters[0])
        parameters = {"c": id}
        if kind == "add":
            self.perform(
                "add", key, lambda: self.query(db, ADD, parameters), lambda n: (1, n), (1, None)
            )
        elif kind == "bookmark":
            latest = self.work.bookmarks.get(key)
            if latest is not None:
                minimum, bookmark = latest
                extra = {"bookmarks": [bookmark], "tx_metadata": {"samyama.read": "bookmark"}}
                send = lambda: self.query(db, READ_COUNTER, parameters, read=True, **extra)  # noqa: E731
                self.perform("bookmark", key, send, lambda n: (minimum, n), None)
        else:
            extra = (
                {"tx_metadata": {"samyama.read": "stale"}}
                if kind == "stale"
                else self._fresh_read_options()
            )
            send = lambda: self.query(db, READ_COUNTER, parameters, read=True, **extra)  # noqa: E731
            self.perform(kind, key, send, lambda n: n, None)

    def _fresh_read_options(self) -> dict[str, Any]:
        """Return the options for an up-to-date read. Half of these reads use the leader's lease."""
        return {"tx_metadata": {"samyama.read": self.random.choice(("linearizable", "lease"))}}

    def perform(
        self,
        kind: str,
        key: int,
        send: Callable[[], tuple[Any, str | None]],
        to_value: Callable[[Any], Any],
        fallback: Any,
    ) -> None:
        """Run and record an operation. ``to_value`` converts the result; ``fallback`` is recorded without one."""
        called_ns = time.monotonic_ns()
        code, lost = "", False
        try:
            result, bookmark = send()
            value, outcome = to_value(result), "acknowledged"
        except Exception as error:
            outcome, code = classify_error(error)
            value, bookmark, lost = fallback, None, isinstance(error, ConnectionLost)
        returned_ns = time.monotonic_ns()
        self.records.append(
            RegisterOperation(
                kind, key, value, self.name, self.node, self.connection_number,
                called_ns, returned_ns, outcome, code,
            )
        )  # fmt: skip
        if kind in ("read", "write") and outcome == "acknowledged":
            self._last_seen[key] = value
        if kind == "add" and outcome == "acknowledged" and bookmark is not None:
            self.work.bookmarks[key] = (value[1], bookmark)
        if lost:
            self.disconnect()

    @abstractmethod
    def query(
        self, db: str, query: str, parameters: dict[str, Any], *, read: bool = False, **extra: Any
    ) -> tuple[Any, str | None]:
        """Return the single result value and the bookmark."""

    def query_in_transaction(
        self, db: str, query: str, parameters: dict[str, Any]
    ) -> tuple[Any, str | None]:
        return self.query(db, query, parameters)

    def disconnect(self) -> None:
        """Discard a lost connection."""


class _BoltClient(_RegisterClient):
    """A client that is pinned to one node or moves between nodes."""

    def __init__(self, work: Registers, name: str, pinned: int | None) -> None:
        super().__init__(work, name)
        self._pinned = pinned
        self._connection: BoltConnection | None = None

    def connect(self) -> bool:
        if self._connection is not None:
            if self._pinned is None and self.random.random() < 0.02:
                self.disconnect()  # switch nodes at random
            else:
                return True
        addresses = self.work.specification.addresses
        self.node = self._pinned or self.random.choice([int(id) for id in addresses])
        try:
            self._connection = BoltConnection(
                addresses[str(self.node)], timeout_s=RESPONSE_TIMEOUT_S
            )
        except ConnectionLost:
            self.work.stopping.wait(0.01)  # the node is down, so back off
            return False
        self.connection_number += 1
        return True

    def disconnect(self) -> None:
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    def query(
        self, db: str, query: str, parameters: dict[str, Any], *, read: bool = False, **extra: Any
    ) -> tuple[Any, str | None]:
        assert self._connection is not None, "not connected"
        mode = {"db": db} | ({"mode": "r"} if read else {})
        reply = self._connection.run(query, parameters, tx_timeout=TX_TIMEOUT_MS, **mode, **extra)
        return reply.value, reply.bookmark

    def query_in_transaction(
        self, db: str, query: str, parameters: dict[str, Any]
    ) -> tuple[Any, str | None]:
        """Send BEGIN, RUN and COMMIT without pipelining. Any failure before COMMIT means a rollback."""
        connection = self._connection
        assert connection is not None, "not connected"
        try:
            connection.begin(db=db, tx_timeout=TX_TIMEOUT_MS)
            reply: Reply = connection.run(query, parameters)
        except ConnectionLost as error:
            raise ConnectionLost(str(error), in_flight=False) from None
        except BoltFailure as error:
            raise BoltFailure({"code": f"Neo.ClientError.Before.Commit ({error.code})"}) from None
        return reply.value, connection.commit()


class _DriverClient(_RegisterClient):
    """The official driver, with its retries. It sends its own bookmarks, and no level weaker than the default."""

    CHOICES = ("read", "write", "cas", "add", "get")
    WEIGHTS = (40, 40, 8, 6, 6)

    def __init__(self, work: Registers, name: str) -> None:
        super().__init__(work, name)
        self._driver = work.driver()

    def query(
        self, db: str, query: str, parameters: dict[str, Any], *, read: bool = False, **_: Any
    ) -> tuple[Any, str | None]:
        routing = "r" if read else "w"
        result = self._driver.execute_query(query, parameters, routing_=routing, database_=db)
        return result.records[0].value(), None


class Registers:
    """The workload that the worker runs."""

    def __init__(self, document: dict[str, Any]) -> None:
        self.specification = msgspec.convert(document, RegisterSpecification)
        self.stopping = threading.Event()
        self.bookmarks: dict[int, tuple[int, str]] = {}
        self._values = itertools.count(1)
        self._key_operations = itertools.count()
        self._operations = 0
        self._driver: Any = None
        spec = self.specification
        self.clients: list[_RegisterClient] = [
            _BoltClient(self, f"tied-{id}-{n}", int(id))
            for id in spec.addresses
            for n in range(spec.pinned)
        ]
        self.clients += [_BoltClient(self, f"roaming-{n}", None) for n in range(spec.roaming)]
        self.clients += [_DriverClient(self, f"driving-{n}") for n in range(spec.driver_threads)]

    def driver(self) -> Any:
        """Return the shared driver, which pools connections."""
        if self._driver is None:
            import neo4j

            logging.getLogger("neo4j").setLevel(logging.CRITICAL)
            known: list[Any] = [
                address.rsplit(":", 1) for address in self.specification.addresses.values()
            ]
            addresses: list[Any] = [(host, int(port)) for host, port in known]
            self._driver = neo4j.GraphDatabase.driver(
                f"neo4j://{':'.join(known[0])}",
                resolver=lambda _: addresses,
                max_transaction_retry_time=3.0,
                connection_timeout=2.0,
                connection_acquisition_timeout=3.0,
            )
        return self._driver

    def next_value(self) -> int:
        """Unique, and never the initial 0."""
        return next(self._values)

    def next_key(self, random: random.Random) -> int:
        """Return one of the active keys, which rotate after enough operations."""
        self._operations = next(self._key_operations)
        first = ACTIVE_KEYS * (self._operations // (ACTIVE_KEYS * OPERATIONS_PER_KEY))
        return self.specification.key_from + first + random.randrange(ACTIVE_KEYS)

    def exhausted(self) -> bool:
        """Return whether all registers are used up."""
        keys = self.specification.key_to - self.specification.key_from + 1
        return self._operations >= (keys - ACTIVE_KEYS) * OPERATIONS_PER_KEY

    def start(self) -> None:
        for client in self.clients:
            client.start()

    def progress(self) -> dict[str, Any]:
        return {"completed": sum(len(client.records) for client in self.clients)}

    def stop(self) -> Any:
        self.stopping.set()
        for client in self.clients:
            client.join()
        if self._driver is not None:
            self._driver.close()
        return [record for client in self.clients for record in client.records]


if __name__ == "__main__":
    serve(Registers)

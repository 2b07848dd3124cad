"""A worker process whose clients create nodes with unique serial numbers.

*Light* clients are for measurement and add only tens of microseconds: each holds one raw Bolt connection and moves
to the next node when it breaks. *Driver* clients use the official driver, routed (``neo4j://``) or direct
(``bolt://``), with its normal retries and backoff.

A write with an unknown outcome is not retried. The checker allows its number at most once.
"""

import itertools
import logging
import threading
import time
from abc import abstractmethod
from typing import Any

import msgspec

from samyama.testing import classify_error, serve
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost

__all__ = ["DriverClients", "LightClients", "Write", "WriterSpecification"]

QUERY = "CREATE (:W {serial: $serial})"


class LightClients(msgspec.Struct, frozen=True, tag="light"):
    """``count`` clients, spread over the addresses. ``pause_ms`` is the delay between requests.

    A client that gets no response within ``timeout_ms`` reconnects to another node.
    """

    addresses: list[str]
    count: int = 6
    pause_ms: float = 1.0
    timeout_ms: int = 15_000


class DriverClients(msgspec.Struct, frozen=True, tag="driver"):
    """``count`` threads with one driver. ``known``: addresses that a routed driver may contact."""

    uri: str
    known: list[str]
    count: int = 2


class WriterSpecification(msgspec.Struct, frozen=True):
    """Groups of clients by name. No other writer of the same cluster may use serials from ``first_serial`` on."""

    groups: dict[str, LightClients | DriverClients]
    first_serial: int = 1


class Write(msgspec.Struct, frozen=True, array_like=True):
    """One write, with its client group, times (``CLOCK_MONOTONIC`` nanoseconds) and outcome."""

    serial: int
    group: str
    called_ns: int
    returned_ns: int
    outcome: str
    code: str


class _WriterClient(threading.Thread):
    def __init__(self, work: Writers, group: str) -> None:
        super().__init__(daemon=True)
        self.work, self.group = work, group
        self.writes: list[Write] = []
        self.acknowledged = 0

    def run(self) -> None:
        while not self.work.stopping.is_set():
            self.step()

    @abstractmethod
    def step(self) -> None: ...

    def record(self, serial: int, called_ns: int, outcome: str, code: str) -> None:
        returned_ns = time.monotonic_ns()
        self.writes.append(Write(serial, self.group, called_ns, returned_ns, outcome, code))
        self.acknowledged += outcome == "acknowledged"


class _LightClient(_WriterClient):
    def __init__(self, work: Writers, group: str, setting: LightClients, number: int) -> None:
        super().__init__(work, group)
        self.pause_s, self.timeout_s = setting.pause_ms / 1000, setting.timeout_ms / 1000
        rotated = number % len(setting.addresses)
        self.addresses = itertools.cycle(setting.addresses[rotated:] + setting.addresses[:rotated])
        self.connection: BoltConnection | None = None

    def step(self) -> None:
        if self.connection is None:
            try:
                self.connection = BoltConnection(next(self.addresses), timeout_s=self.timeout_s)
            except ConnectionLost:
                time.sleep(0.001)  # back off while a node is down
                return
        serial, called_ns = self.work.next_serial(), time.monotonic_ns()
        try:
            self.connection.run(QUERY, {"serial": serial})
        except BoltFailure as error:
            self.record(serial, called_ns, *classify_error(error))
        except ConnectionLost as error:
            self.record(serial, called_ns, *classify_error(error))
            self.connection.close()
            self.connection = None
        else:
            self.record(serial, called_ns, "acknowledged", "")
            time.sleep(self.pause_s)


class _DriverClient(_WriterClient):
    def __init__(self, work: Writers, group: str, driver: Any) -> None:
        super().__init__(work, group)
        self.driver = driver

    def step(self) -> None:
        serial, called_ns = self.work.next_serial(), time.monotonic_ns()
        try:
            self.driver.execute_query(QUERY, serial=serial)
        except Exception as error:
            self.record(serial, called_ns, *classify_error(error))
        else:
            self.record(serial, called_ns, "acknowledged", "")


class Writers:
    """The workload that the worker runs."""

    def __init__(self, document: dict[str, Any]) -> None:
        specification = msgspec.convert(document, WriterSpecification)
        self.stopping = threading.Event()
        self._serials = itertools.count(specification.first_serial)
        self._retries = _Retries()
        self.drivers: list[Any] = []
        self.clients: list[_WriterClient] = []
        for group, setting in specification.groups.items():
            if isinstance(setting, LightClients):
                self.clients += [
                    _LightClient(self, group, setting, n) for n in range(setting.count)
                ]
            else:
                driver = self._connect(setting)
                self.clients += [_DriverClient(self, group, driver) for _ in range(setting.count)]

    def _connect(self, setting: DriverClients) -> Any:
        import neo4j

        def resolve(_: object) -> list[tuple[str, int]]:
            pairs = (address.rsplit(":", 1) for address in setting.known)
            return [(host, int(port)) for host, port in pairs]

        logging.getLogger("neo4j").addHandler(self._retries)
        logging.getLogger("neo4j").propagate = False
        options: dict[str, Any] = {"resolver": resolve} if setting.uri.startswith("neo4j") else {}
        driver = neo4j.GraphDatabase.driver(setting.uri, **options)
        self.drivers.append(driver)
        return driver

    def next_serial(self) -> int:
        return next(self._serials)

    def start(self) -> None:
        for client in self.clients:
            client.start()

    def progress(self) -> dict[str, Any]:
        return {
            "completed": sum(len(client.writes) for client in self.clients),
            "acknowledged": sum(client.acknowledged for client in self.clients),
        }

    def stop(self) -> Any:
        self.stopping.set()
        for client in self.clients:
            client.join()
        for driver in self.drivers:
            driver.close()
        writes = [write for client in self.clients for write in client.writes]
        return {"writes": writes, "retries": self._retries.count}


class _Retries(logging.Handler):
    """Counts the driver's retries from its log messages."""

    def __init__(self) -> None:
        super().__init__(logging.WARNING)
        self.count = 0

    def emit(self, record: logging.LogRecord) -> None:
        if "will be retried" in record.msg:
            self.count += 1


if __name__ == "__main__":
    serve(Writers)

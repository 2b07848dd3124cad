"""Clients that write and read through the official driver, with its retries."""

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

import neo4j

__all__ = ["Client", "running_clients"]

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

    def take_longest_s(self) -> float:
        """Return the duration of the slowest request since the last call."""
        longest_s, self.longest_s = self.longest_s, 0.0
        return longest_s


@contextmanager
def running_clients(driver: neo4j.Driver) -> Iterator[list[Client]]:
    clients = [Client(number, driver) for number in range(CLIENTS)]
    for client in clients:
        client.start()
    try:
        yield clients
    finally:
        for client in clients:
            client.stop_requested = True
        for client in clients:
            client.join()

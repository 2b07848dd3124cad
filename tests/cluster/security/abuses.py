"""``make bench NAME=tenants``: the throughput of tenant ``good`` under abuse by tenant ``evil`` or anonymous clients.

``test_fair_share.py`` runs the same abuses against lower limits, and checks that no request fails.
"""

import http.client
import itertools
import socket
import statistics
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress

import click
from tests.cluster.security.tenants import (
    PASSWORD,
    administer,
    basic_auth,
    connect,
    create_user,
    login_token,
    secure_cluster,
)

from samyama._ops.load_generator import Load, Random, run_load
from samyama.testing import Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost, chunked
from samyama.testing.bolt.connection import PULL, RUN

__all__ = ["ABUSES", "SOURCE", "under_abuse", "http_status", "prepare"]

#: The address of the abuser.
SOURCE = "127.0.0.66"
REJECTIONS = (BoltFailure, ConnectionLost, OSError, http.client.HTTPException)
ENDLESS = "UNWIND range(1, 9000) AS a UNWIND range(1, 9000) AS b UNWIND range(1, 9000) AS c WITH sum(a + b % c) AS n"
MEGABYTES = "x" * (4 << 20)
RATE_SHARE_MIN = 0.4


class Abuser(ExitStack):
    """Keeps connections and threads until it is closed. ``count`` is more than the node's limit on connections."""

    def __init__(self, node: Node, count: int) -> None:
        super().__init__()
        self.node, self.count = node, count
        self.stop_requested = threading.Event()

    def on_connections(self, count: int, action: Callable[[BoltConnection], object]) -> None:
        """Open connections and act on each, until the node rejects something."""
        with suppress(*REJECTIONS):
            for _ in range(count):
                action(self.enter_context(connect(self.node, "evil", source=SOURCE)))

    def start(self, query: str, times: int = 1) -> None:
        """Send a query on forty connections, and read no response."""
        messages = [(RUN, query, {}, {}), (PULL, {"n": -1})] * times
        self.on_connections(40, lambda connection: connection.send(*messages))

    def repeat(self, threads: int, action: Callable[[int], object]) -> None:
        numbers = itertools.count()

        def work() -> None:
            while not self.stop_requested.is_set():
                with suppress(*REJECTIONS):
                    action(next(numbers))

        pool = self.enter_context(ThreadPoolExecutor(threads))
        for _ in range(threads):
            self.callback(pool.submit(work).result)


def http_status(
    node: Node, user: str, path: str = "/status", source: str = SOURCE, **headers: str
) -> int:
    connection = http.client.HTTPConnection(node.http, timeout=60, source_address=(source, 0))
    try:
        connection.request("GET", path, headers={"Authorization": basic_auth(user), **headers})
        return connection.getresponse().status
    finally:
        connection.close()


ABUSES: dict[str, Callable[[Abuser], None]] = {}


def abuse(function: Callable[[Abuser], None]) -> None:
    ABUSES[function.__name__] = function


@abuse
def guesses_for_the_victim(abuser: Abuser) -> None:
    abuser.repeat(
        8,
        lambda n: BoltConnection(
            abuser.node.bolt, auth=login_token("good", f"guess {n}"), source=SOURCE
        ),
    )


@abuse
def guesses_for_unknown_users(abuser: Abuser) -> None:
    abuser.repeat(
        abuser.count // 4,
        lambda n: BoltConnection(abuser.node.bolt, auth=login_token(f"u{n}"), source=SOURCE),
    )


@abuse
def long_names(abuser: Abuser) -> None:
    abuser.repeat(
        8, lambda n: http_status(abuser.node, str(n).ljust((280_000, 40_000)[n % 2], "x"))
    )


@abuse
def idle_connections(abuser: Abuser) -> None:
    for address in [abuser.node.bolt] * abuser.count + [abuser.node.http] * 100:
        host, _, port = address.rpartition(":")
        abuser.enter_context(socket.create_connection((host, int(port)), 60, (SOURCE, 0)))


@abuse
def connections(abuser: Abuser) -> None:
    abuser.on_connections(abuser.count, lambda _: None)


@abuse
def transactions(abuser: Abuser) -> None:
    abuser.on_connections(abuser.count, BoltConnection.begin)


@abuse
def sleeping_reads(abuser: Abuser) -> None:
    abuser.start(
        "UNWIND range(1, 100000) AS i WITH sum(i % 7) AS n CALL apoc.util.sleep(600000) RETURN n"
    )


@abuse
def endless_reads(abuser: Abuser) -> None:
    abuser.start(f"{ENDLESS} RETURN n")


@abuse
def endless_writes(abuser: Abuser) -> None:
    abuser.start(f"{ENDLESS} CREATE ()")


@abuse
def short_reads(abuser: Abuser) -> None:
    abuser.start("RETURN reduce(sum = 0, i IN range(1, 15000) | sum + i)", abuser.count)


@abuse
def costly_functions(abuser: Abuser) -> None:
    calls = itertools.cycle(
        ["btrim($s, $t + 'a')", "split($s, [$s + 'b', 'c'])", "'a' =~ ('\\\\p{L}{100}' + i)"]
    )
    strings = {"s": "a" * 10**6, "t": "b" * 10**6}

    def start(connection: BoltConnection) -> None:
        connection.send(
            (RUN, f"UNWIND range(1, 900) AS i RETURN count({next(calls)})", strings, {}),
            (PULL, {"n": -1}),
        )

    abuser.on_connections(6, start)


@abuse
def repeated_parts(abuser: Abuser) -> None:
    """Each list has 16 million elements, but needs hardly any memory."""
    doubled = "reduce(l = [1], i IN range(1, 23) | [l, l])"
    abuser.start(f"WITH {doubled} AS a, {doubled} AS b RETURN all(i IN range(1, 900) WHERE a = b)")


@abuse
def long_queries(abuser: Abuser) -> None:
    with connect(abuser.node, "evil") as connection, suppress(BoltFailure):
        connection.run(f"WITH 1 AS a RETURN size([{'a+1,' * 400_000}1])")


@abuse
def idle_buffers(abuser: Abuser) -> None:
    abuser.on_connections(
        abuser.count, lambda connection: connection.run("RETURN $s", {"s": "x" * 250_000})
    )


@abuse
def long_errors(abuser: Abuser) -> None:
    query = """CALL apoc.periodic.iterate('UNWIND range(1, 100) AS i RETURN i',
        'CALL apoc.util.validate(true, i + $s, []) RETURN 1', {batchSize: 1, params: {s: $s}})
        YIELD total RETURN total"""
    with connect(abuser.node, "evil") as connection:
        assert connection.run(query, {"s": MEGABYTES}).value == 100
    abuser.start("CALL apoc.util.validate(true, reduce(s = 'x', i IN range(1, 23) | s + s), [])")


@abuse
def repeated_nodes(abuser: Abuser) -> None:
    with connect(abuser.node, "evil") as connection:
        connection.run("CREATE (:Large {text: $text})", {"text": MEGABYTES})
    query = "MATCH (n:Large) RETURN [i IN range(1, 100) | n]"
    connection = abuser.enter_context(connect(abuser.node, "evil"))
    connection.send((RUN, query, {}, {}))
    connection.summary()
    connection.send((PULL, {"n": -1}))
    wait_until("the response", connection.waiting_bytes)


@abuse
def metadata(abuser: Abuser) -> None:
    def fill(connection: BoltConnection) -> None:
        connection.begin(mode="r")
        for number in range(110):
            connection.run("CALL tx.setMetaData($data)", {"data": {f"k{number}": MEGABYTES}})

    abuser.on_connections(1, fill)


def _hold_results(abuser: Abuser, query: str, parameters: dict[str, str]) -> None:
    def fill(connection: BoltConnection) -> None:
        connection.begin()
        for _ in range(3):
            connection.send((RUN, query, parameters, {}))
            connection.summary()

    abuser.on_connections(50, fill)


@abuse
def parameters(abuser: Abuser) -> None:
    _hold_results(abuser, "RETURN size($text)", {"text": MEGABYTES})


@abuse
def unread_rows(abuser: Abuser) -> None:
    _hold_results(abuser, "RETURN range(1, 300000)", {})


@abuse
def uncommitted_changes(abuser: Abuser) -> None:
    def fill(connection: BoltConnection) -> None:
        connection.begin()
        connection.run("CREATE ({text: $text + $text + $text})", {"text": MEGABYTES})

    abuser.on_connections(50, fill)


@abuse
def growing_statements(abuser: Abuser) -> None:
    query = "UNWIND range(1, 35) AS i CREATE ({text: $text + i}) WITH sum(i) AS n CALL apoc.util.sleep(600000) RETURN n"

    def start(connection: BoltConnection) -> None:
        connection.begin()
        connection.send((RUN, query, {"text": "x" * 100_000}, {}), (PULL, {"n": -1}))

    abuser.on_connections(100, start)


@abuse
def query_memory(abuser: Abuser) -> None:
    abuser.start(
        "UNWIND range(1, 600000) AS i WITH collect(i) AS all CALL apoc.util.sleep(600000) RETURN size(all)"
    )


@abuse
def sleeping_writes(abuser: Abuser) -> None:
    """Each has a thread, and a list in each size class of the allocator."""
    abuser.start(
        "WITH [i IN range(10, 72) | range(1, toInteger(1.15 ^ i))] AS lists "
        "CALL apoc.util.sleep(600000) CREATE ({n: size(lists)})"
    )


@abuse
def nulls(abuser: Abuser) -> None:
    """RUN with a list of nulls, each of which has one byte in the message and many in memory."""
    length = 8 << 20
    message = chunked(
        b"\xb3\x10\x89RETURN $l\xa1\x81l\xd6" + length.to_bytes(4) + b"\xc0" * length + b"\xa0"
    )
    abuser.on_connections(
        4, lambda connection: (connection.send_raw(message), connection.summary())
    )


@abuse
def growth(abuser: Abuser) -> None:
    """This comes last, because the node stays nearly full."""
    query = "UNWIND range(1, 100) AS i CREATE ({text: $text + i})"
    abuser.on_connections(
        1, lambda connection: [connection.run(query, {"text": "x" * 10_000}) for _ in range(1_000)]
    )


def prepare(node: Node) -> None:
    """Give each tenant a user and a home database."""
    for name in ("good", "evil"):
        create_user(node, name, "publisher")
        administer(
            node, f"CREATE DATABASE {name} WAIT", f"ALTER USER {name} SET HOME DATABASE {name}"
        )
    administer(
        node,
        "CREATE INDEX FOR (n:Item) ON (n.id)",
        "UNWIND range(0, 999) AS id CREATE (:Item {id: id, n: 0})",
        db="good",
    )


@contextmanager
def under_abuse(node: Node, name: str, count: int) -> Iterator[None]:
    """Run an abuse while the block runs. Afterwards, wait until the node has noticed its end."""
    with Abuser(node, count) as abuser:
        try:
            ABUSES[name](abuser)
            yield
        finally:
            abuser.stop_requested.set()
    wait_until("the abuse to end", lambda: node.metrics()["samyama_bolt_connections_open"] == 0)


def _rates(node: Node, seconds: float) -> tuple[list[float], int]:
    """Return the rates of point reads and of point writes, and how many of them failed."""
    reports = [
        run_load(
            Load(
                addresses=[node.bolt],
                statement=f"MATCH (n:Item {{id: $id}}) {tail}",
                parameters={"id": Random(0, 1_000)},
                user="good",
                password=PASSWORD,
                connections=8,
                warmup_ms=0,
                duration_ms=int(seconds * 1_000),
            )
        )
        for tail in ("RETURN n.n", "SET n.n = n.n + 1 CREATE (:Written)")
    ]
    return [report.per_s for report in reports], sum(
        sum(report.errors.values()) + report.connections_lost for report in reports
    )


@click.command()
@click.argument("names", nargs=-1, type=click.Choice(list(ABUSES)))
@click.option("--seconds", default=1.0, help="How long each rate is measured.")
@click.option("--rounds", default=3, help="Measurements with and without each abuse.")
def main(names: tuple[str, ...], seconds: float, rounds: int) -> None:
    """Print the fraction of its throughput that a tenant retains. Exits with 1 below 40 %, or if a request failed."""
    is_fair = True
    for name in names or ABUSES:
        with secure_cluster(1, None, limits={"memory_bytes_max": 400 << 20}) as cluster:
            prepare(node := cluster.nodes[0])
            baseline = [_rates(node, seconds) for _ in range(rounds)]
            with under_abuse(node, name, 1_200):
                time.sleep(0.5)
                loaded = [_rates(node, seconds) for _ in range(rounds)]
                used = node.metrics()["samyama_memory_used_bytes"] / 2**20
        reads, writes = (
            statistics.median(rates[kind] for rates, _ in loaded)
            / statistics.median(rates[kind] for rates, _ in baseline)
            for kind in (0, 1)
        )
        failed = sum(count for _, count in loaded)
        is_fair &= min(reads, writes) >= RATE_SHARE_MIN and not failed
        click.echo(
            f"{name:26} reads {reads:4.0%}, writes {writes:4.0%}, {failed} failed, {used:.0f} of 400 MiB"
        )
    sys.exit(not is_fair)


if __name__ == "__main__":
    main()

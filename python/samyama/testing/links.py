"""Fault injection between nodes: one TCP proxy per ordered pair of nodes, all on one thread.

The directed link (i, j) is all data that travel from node i to node j, whichever of them opened the
connection. Node i dials the proxy of (i, j) instead of j's own address. The proxy passes data
through the links (i, j) and (j, i), so a fault can affect a single direction.

There are four faults:

- *cut*: nothing passes, but nothing is closed. Data and new connections wait, and resume when the
  link is healed, as TCP would do.
- *delay*: each chunk arrives later by a fixed time plus a random one. The order is kept.
- *drop*: each chunk is lost with some probability. With TCP, this means that its connection breaks.
- *reset*: all connections of the pair are closed at once.

Every effect of a fault is counted (:class:`LinkCounts`), because a run in which the fault affected no traffic proves
nothing. Bandwidth limits are not supported, and neither is reordering, which TCP hides anyway.
"""

import asyncio
import random
import threading
from collections.abc import Callable, Coroutine
from dataclasses import dataclass
from typing import Any

__all__ = ["Links", "LinkCounts"]

CHUNK_BYTES = 64 * 1024


@dataclass(frozen=True, slots=True)
class LinkCounts:
    """What a link has carried, and how often faults had an effect on it.

    Attributes:
        bytes_carried: The bytes that the link has passed on.
        held: Chunks and connection attempts that had to wait because the link was cut.
        delayed: Chunks that arrived later because of a delay.
        dropped: Chunks that were lost, each together with its connection.
        reset: Connections that :meth:`Links.reset` closed.

    Examples:
        >>> sum(link.bytes_carried for link in cluster.links.counts().values()) > 0
        True
    """

    bytes_carried: int
    held: int
    delayed: int
    dropped: int
    reset: int


class _Link:
    """The data from one node to another. Used only in the thread of the event loop."""

    def __init__(self) -> None:
        self.open = asyncio.Event()
        self.open.set()
        self.delay_s = 0.0
        self.jitter_s = 0.0
        self.drop_probability = 0.0
        self.bytes_carried = self.held = self.delayed = self.dropped = self.reset = 0

    async def pass_through(self) -> None:
        """Wait as long as the link is cut."""
        if not self.open.is_set():
            self.held += 1
            await self.open.wait()

    def counts(self) -> LinkCounts:
        return LinkCounts(self.bytes_carried, self.held, self.delayed, self.dropped, self.reset)


async def _hold(reader: asyncio.StreamReader, *links: _Link) -> bytes:
    """Stall a connection attempt while a link is cut, like a lost SYN. Return the bytes sent in the meantime.

    Raises: ConnectionError: the node abandoned the attempt. On a real network, the other node never sees such an
    attempt.
    """
    early = bytearray()

    async def read_all() -> None:
        while data := await reader.read(CHUNK_BYTES):
            early.extend(data)

    for link in links:
        if link.open.is_set():
            continue
        tasks = [asyncio.create_task(link.pass_through()), asyncio.create_task(read_all())]
        try:
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
        if tasks[1] in done:
            raise ConnectionError
    return bytes(early)


class _Proxy:
    """Accepts the connections that node ``source`` opens, and passes their data to ``target``."""

    def __init__(self, links: Links, source: int, target: int, address: tuple[str, int]) -> None:
        self.links, self.source, self.target, self.address = links, source, target, address
        self.server: asyncio.Server | None = None
        self.tasks: set[asyncio.Task[None]] = set()
        self.port = 0

    async def start(self) -> None:
        self.server = await asyncio.start_server(self._accept, "127.0.0.1", 0)
        self.port = self.server.sockets[0].getsockname()[1]

    async def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.current_task()
        assert task is not None, "asyncio runs every connection in a task"
        self.tasks.add(task)
        try:
            await self._forward(reader, writer)
        except OSError, asyncio.CancelledError:
            pass
        finally:
            self.tasks.discard(task)
            writer.transport.abort()

    async def _forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        outbound, inbound = (
            self.links.by_pair[self.source, self.target],
            self.links.by_pair[self.target, self.source],
        )
        early = await _hold(reader, outbound, inbound)
        upstream_reader, upstream_writer = await asyncio.open_connection(*self.address)
        pumps = [
            asyncio.create_task(self._pump(reader, upstream_writer, outbound, early)),
            asyncio.create_task(self._pump(upstream_reader, writer, inbound)),
        ]
        try:
            await asyncio.wait(pumps, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for pump in pumps:
                pump.cancel()
            await asyncio.gather(*pumps, return_exceptions=True)
            upstream_writer.transport.abort()

    async def _pump(
        self,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        link: _Link,
        early: bytes = b"",
    ) -> None:
        loop = asyncio.get_running_loop()
        queue: asyncio.Queue[tuple[float, bytes] | None] = asyncio.Queue(1024)
        sender = asyncio.create_task(self._deliver(queue, writer, link))
        try:
            while data := early or await reader.read(CHUNK_BYTES):
                early = b""
                self.links.listener(data)
                if link.drop_probability and self.links.random.random() < link.drop_probability:
                    link.dropped += 1
                    return
                due = loop.time() + link.delay_s + link.jitter_s * self.links.random.random()
                await queue.put((due, data))
            await queue.put(None)
            await sender
        finally:
            sender.cancel()

    async def _deliver(
        self,
        queue: asyncio.Queue[tuple[float, bytes] | None],
        writer: asyncio.StreamWriter,
        link: _Link,
    ) -> None:
        loop = asyncio.get_running_loop()
        while (item := await queue.get()) is not None:
            due, data = item
            if (wait_s := due - loop.time()) > 0:
                link.delayed += 1
                await asyncio.sleep(wait_s)
            await link.pass_through()
            writer.write(data)
            link.bytes_carried += len(data)
            await writer.drain()

    def break_all(self) -> None:
        self.links.by_pair[self.source, self.target].reset += len(self.tasks)
        for task in list(self.tasks):
            task.cancel()


class Links:
    """All links of one cluster. Methods can be called from any thread, and have taken effect when they return.

    Links are directed: each pair of nodes has two.

    Args:
        addresses: The peer address of each node as ``host:port``, by id.
        seed: The seed for jitter and loss.

    Examples:
        >>> links = cluster.links
        >>> links.cut(1, 2)
        >>> links.heal(1, 2)
        >>> links.delay(1, 3, delay_ms=20, jitter_ms=5)
        >>> links.drop(3, 1, probability=0.01)
        >>> links.reset(2, 3)
        >>> links.heal_all()
        >>> sorted(links.counts())
        [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)]
    """

    def __init__(self, addresses: dict[int, str], seed: int = 0) -> None:
        self.random = random.Random(seed)
        self.by_pair: dict[tuple[int, int], _Link] = {}
        #: Called on the proxy thread with every chunk that a node sends, so that tests can scan for leaked data.
        self.listener: Callable[[bytes], object] = lambda _: None
        self._proxies: dict[tuple[int, int], _Proxy] = {}
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(
            target=self._loop.run_forever, name="samyama-links", daemon=True
        )
        self._thread.start()
        self._run(self._start(addresses))

    async def _start(self, addresses: dict[int, str]) -> None:
        for source in addresses:
            for target, address in addresses.items():
                if source != target:
                    host, _, port = address.rpartition(":")
                    self.by_pair[source, target] = _Link()
                    self._proxies[source, target] = _Proxy(self, source, target, (host, int(port)))
        for proxy in self._proxies.values():
            await proxy.start()

    def _run[T](self, work: Coroutine[Any, Any, T]) -> T:
        return asyncio.run_coroutine_threadsafe(work, self._loop).result(120)

    def dial_addresses(self, source: int) -> dict[int, str]:
        """Return the address that node ``source`` must dial for each other node, by id.

        Args:
            source: The id of the node that connects.

        Examples:
            >>> links = Links({1: "127.0.0.1:7688", 2: "127.0.0.1:7698"})
            >>> links.dial_addresses(1)
            {2: '127.0.0.1:...'}
            >>> links.close()
        """
        return {t: f"127.0.0.1:{p.port}" for (s, t), p in self._proxies.items() if s == source}

    def cut(self, source: int, target: int) -> None:
        """Block traffic from ``source`` to ``target``. The other direction is not affected.

        Args:
            source: The id of the sending node.
            target: The id of the receiving node.

        Raises:
            KeyError: There is no such link.
        """
        self._run(self._set_open(source, target, False))

    def heal(self, source: int, target: int) -> None:
        """Undo the cut of one link. Delay and loss stay.

        Args:
            source: The id of the sending node.
            target: The id of the receiving node.

        Raises:
            KeyError: There is no such link.
        """
        self._run(self._set_open(source, target, True))

    async def _set_open(self, source: int, target: int, is_open: bool) -> None:
        event = self.by_pair[source, target].open
        (event.set if is_open else event.clear)()

    def delay(self, source: int, target: int, delay_ms: float, jitter_ms: float = 0.0) -> None:
        """Delay everything on one link by ``delay_ms`` plus a random time up to ``jitter_ms``. The order is kept.

        Args:
            source: The id of the sending node.
            target: The id of the receiving node.
            delay_ms: The fixed delay, in milliseconds.
            jitter_ms: The maximum additional delay, in milliseconds.

        Raises:
            KeyError: There is no such link.
        """

        async def work() -> None:
            link = self.by_pair[source, target]
            link.delay_s, link.jitter_s = delay_ms / 1000, jitter_ms / 1000

        self._run(work())

    def drop(self, source: int, target: int, probability: float) -> None:
        """Drop each chunk on one link with this probability, which also breaks the connection that carried it.

        Args:
            source: The id of the sending node.
            target: The id of the receiving node.
            probability: A number from 0 to 1.

        Raises:
            KeyError: There is no such link.
        """

        async def work() -> None:
            self.by_pair[source, target].drop_probability = probability

        self._run(work())

    def reset(self, first: int, second: int) -> None:
        """Close all connections between two nodes, whichever of them opened them.

        Args:
            first: The id of one node.
            second: The id of the other node.
        """

        async def work() -> None:
            self._proxies[first, second].break_all()
            self._proxies[second, first].break_all()

        self._run(work())

    def heal_all(self) -> None:
        """Undo all faults."""

        async def work() -> None:
            for link in self.by_pair.values():
                link.delay_s = link.jitter_s = link.drop_probability = 0.0
                link.open.set()

        self._run(work())

    def counts(self) -> dict[tuple[int, int], LinkCounts]:
        """Return the counts of every link since the start, so that a test can prove that its fault had an effect."""

        async def work() -> dict[tuple[int, int], LinkCounts]:
            return {pair: link.counts() for pair, link in self.by_pair.items()}

        return self._run(work())

    def close(self) -> None:
        """Stop all proxies.

        Examples:
            >>> links = Links({1: "127.0.0.1:7688", 2: "127.0.0.1:7698"})
            >>> links.dial_addresses(1)
            {2: '127.0.0.1:...'}
            >>> links.close()
        """

        async def work() -> None:
            tasks: list[asyncio.Task[None]] = []
            for proxy in self._proxies.values():
                if proxy.server is not None:
                    proxy.server.close()
                tasks += proxy.tasks
                proxy.break_all()
            await asyncio.gather(*tasks, return_exceptions=True)

        if self._thread.is_alive():
            self._run(work())
            self._loop.call_soon_threadsafe(self._loop.stop)
            self._thread.join(5)
            self._loop.close()

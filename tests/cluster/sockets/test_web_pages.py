"""Bolt as web pages speak it, over WebSocket: who may, and that it has the same limits as without.

`tests/cluster/drivers/browser` does the same with a real browser.
"""

from __future__ import annotations

import contextlib
import ssl
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.cluster.security.certificates import Files
from tests.cluster.sockets.gone import PULL, RUN, cpu_s, memory_bytes
from tests.cluster.sockets.web_socket import (
    BINARY,
    CONTINUATION,
    PING,
    PONG,
    TEXT,
    WebConnection,
    frame,
    request,
)

from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, ConnectionLost, Structure, chunked, pack

pytestmark = pytest.mark.cluster

FOREIGN = "https://evil.example"
#: The largest message of a WebSocket that the server takes.
MESSAGE_BYTES_MAX = 1 << 16
TEXTS = f"UNWIND range(1, 1000000) AS i RETURN i, '{'x' * 4000}' AS text"
RUN_TEXTS = ((RUN, TEXTS, {}, {}), (PULL, {"n": -1}))


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(1) as cluster:
        yield cluster


@pytest.fixture
def node(cluster: Cluster) -> Iterator[Node]:
    """After each test it is the same process, without a panic, and serves."""
    node = cluster.nodes[0]
    pid = node.pid
    yield node
    assert node.pid == pid, f"the node ended: {node.log_tail()}"
    assert node.panics() == []
    with BoltConnection(node.bolt) as connection:
        assert connection.run("RETURN 1").value == 1


def refusal(node: Node, origin: str, host: str | None = None) -> str:
    """Return the answer to a page that may not connect, or nothing if it may."""
    try:
        with WebConnection(node.bolt, origin=origin, host=host) as page:
            assert page.run("RETURN 1").value == 1
    except ConnectionLost as lost:
        return str(lost)
    return ""


def test_a_page_reads_and_writes_whatever_the_size(node: Node) -> None:
    with WebConnection(node.bolt) as page:
        found = page.run(
            "UNWIND range(1, 30000) AS i RETURN i, 'a longer text than before' AS text"
        )
        assert [row[0] for row in found.rows] == list(range(1, 30_001))
        # A message of Bolt in many of WebSocket, one of them in fragments, with a ping between them.
        text = "x" * 3_000_000
        message = chunked(pack(Structure(RUN, ["RETURN size($text)", {"text": text}, {}])))
        message += chunked(pack(Structure(PULL, [{"n": -1}])))
        first, rest = message[:1_000], message[1_000:]
        page.send_frames(frame(BINARY, first[:10], is_last=False) + frame(PING, b"are you there?"))
        page.send_frames(frame(CONTINUATION, first[10:]))
        assert page.receive_frame() == (PONG, b"are you there?")
        for start in range(0, len(rest), MESSAGE_BYTES_MAX):
            page.send_raw(rest[start : start + MESSAGE_BYTES_MAX])
        page.summary()
        rows: list[list[object]] = []
        page.summary(rows)
        assert rows == [[len(text)]]


@pytest.mark.parametrize(
    ("origin", "host"),
    [
        (FOREIGN, None),
        ("http://6.6.6.6", None),
        ("http://localhost.evil.example", None),
        ("null", None),
        # The name of a stranger that points to this node: by its name, the page is one of the same host.
        ("http://evil.example:7687", "evil.example:7687"),
    ],
)
def test_without_a_logon_pages_of_other_sites_get_nowhere(
    node: Node, origin: str, host: str | None
) -> None:
    said = refusal(node, origin, host)
    assert said.startswith("HTTP/1.1 403 "), said
    assert f"origin {origin} is not allowed" in said
    assert "security.web_origins" in said
    assert not refusal(node, f"http://{node.http}"), "the page of the node itself"
    assert not refusal(node, "http://localhost:3000"), "what a developer runs on the same machine"


def test_with_a_logon_pages_of_all_sites_may_ask_for_it_unless_some_are_named(
    tmp_path: Path,
) -> None:
    password = "known to the user"
    auth = {"scheme": "basic", "principal": "neo4j", "credentials": password}
    named = "https://dashboards.example.com"
    for origins, welcome in (([], FOREIGN), ([named], named)):
        security = {"authentication": "on", "web_origins": origins}
        cluster = Cluster(
            1, settings={"security": security}, directory=tmp_path / str(len(origins))
        )
        cluster.nodes[0].environment["SAMYAMA_INITIAL_PASSWORD"] = password
        with cluster:
            node = cluster.nodes[0]
            with WebConnection(node.bolt, origin=welcome, auth=auth) as page:
                assert page.run("RETURN 1").value == 1
            if origins:
                assert "is not allowed" in refusal(node, FOREIGN)


def test_a_page_can_use_tls(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    files = Files(tmp_path)
    monkeypatch.setenv("SSL_CERT_FILE", str(files.authority))
    trusting = ssl.create_default_context()
    with Cluster(1, settings=files.settings()) as cluster:
        address = cluster.nodes[0].bolt
        with WebConnection(address, origin=f"https://{address}", tls=trusting) as page:
            assert len(page.run("UNWIND range(1, 30000) AS i RETURN i").rows) == 30_000


#: What no page can send, or none should, with the code and a part of the reason for which the server closes.
MISUSE: dict[str, tuple[bytes, int, str]] = {
    "a text": (frame(TEXT, b"hello"), 1003, "binary"),
    "a long message": (frame(BINARY, bytes(MESSAGE_BYTES_MAX + 1)), 1009, "65,536 bytes"),
    "a message of exabytes": (frame(BINARY, b"x", length=1 << 62), 1009, "65,536 bytes"),
    "fragments without end": (
        frame(BINARY, bytes(30_000), is_last=False)
        + 3 * frame(CONTINUATION, bytes(30_000), is_last=False),
        1009,
        "65,536 bytes",
    ),
    "the end of nothing": (frame(CONTINUATION, b"x"), 1002, "protocol"),
    "a ping in fragments": (frame(PING, b"x", is_last=False), 1002, "protocol"),
    "a long ping": (frame(PING, bytes(126)), 1002, "protocol"),
    "an unknown frame": (frame(0x0B), 1002, "protocol"),
    "no mask": (b"\x82\x01x", 1002, "protocol"),
}


@pytest.mark.parametrize("logged_on", [True, False])
@pytest.mark.parametrize("name", MISUSE)
def test_what_is_no_bolt_ends_the_connection_with_a_reason(
    node: Node, name: str, logged_on: bool
) -> None:
    payload, code, reason = MISUSE[name]
    with WebConnection(node.bolt, login=logged_on) as page:
        page.send_frames(payload)
        page.wait_for_end()
        assert page.close_code == code
        assert reason in page.close_reason


@pytest.mark.parametrize(
    "sent",
    [
        b"GET / HTTP/1.1\r\nHost: x\r\n\r\n",
        request("localhost", **{"Sec-WebSocket-Version": "7"}),
        request("localhost", **{"Sec-WebSocket-Key": "short"}),
        request("localhost") + b"too early",
        request("localhost", Cookie="x" * 40_000),
    ],
)
def test_who_opens_no_websocket_is_told_what_this_port_is(node: Node, sent: bytes) -> None:
    with BoltConnection(node.bolt, login=False, timeout_s=20.0) as connection:
        connection.send_raw(sent)
        assert connection.receive_raw(12) == b"HTTP/1.1 400"
        assert b"This is a Bolt port" in connection.receive_raw(200)


def test_pings_without_end_cost_their_sender_the_connection_and_nobody_else(node: Node) -> None:
    """Their answers are never read, so they would pile up."""
    before = memory_bytes(node)
    with WebConnection(node.bolt, timeout_s=1.0) as flooding:
        flood = 10_000 * frame(PING, bytes(100))
        began, slowest = time.monotonic(), 0.0
        while time.monotonic() - began < 2.0:
            with contextlib.suppress(ConnectionLost):
                flooding.send_frames(flood)
            asked = time.monotonic()
            with BoltConnection(node.bolt) as honest:
                assert honest.run("RETURN 1").value == 1
            slowest = max(slowest, time.monotonic() - asked)
        assert slowest < 2.0, f"an honest client waited {slowest:.1f} s"
        assert memory_bytes(node) - before < 32 << 20


def test_a_page_that_does_not_read_is_waited_for_in_little_memory(node: Node) -> None:
    before = memory_bytes(node)
    with WebConnection(node.bolt) as page:
        page.send(*RUN_TEXTS)
        page.summary()

        def is_quiet() -> bool:
            spent = cpu_s(node)
            time.sleep(0.3)
            return cpu_s(node) - spent < 0.05

        wait_until("the statement to wait without a processor", is_quiet, 30.0)
        assert memory_bytes(node) - before < 64 << 20
        # It has lost nothing.
        assert [page.receive().fields[0][0] for _ in range(3_000)] == list(range(1, 3_001))


@pytest.mark.parametrize("way", ["closed", "half closed", "closed in order"])
def test_the_work_for_a_page_that_goes_ends(node: Node, way: str) -> None:
    def running() -> bool:
        with BoltConnection(node.bolt) as connection:
            asked = "SHOW TRANSACTIONS YIELD currentQuery AS q WHERE q STARTS WITH 'UNWIND' RETURN count(*)"
            return bool(connection.run(asked).value)

    with WebConnection(node.bolt) as page:
        page.send(*RUN_TEXTS)
        page.summary()
        assert running()
        if way == "closed":
            page.close()
        elif way == "half closed":
            page.finish_sending()
        else:
            page.send_frames(frame(8, b"\x03\xe9"))
        wait_until("nothing to run", lambda: not running(), 20.0)

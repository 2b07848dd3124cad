"""Bolt over WebSocket: origin checks, and the same limits as over TCP.

`tests/cluster/drivers/browser` does the same with a real browser.
"""

import contextlib
import ssl
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.cluster.security.certificates import CertificateFiles
from tests.cluster.sockets.disconnects import PULL, RUN, cpu_s, memory_bytes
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
#: The largest WebSocket message that the server accepts.
MESSAGE_BYTES_MAX = 1 << 16
STRINGS = f"UNWIND range(1, 1000000) AS i RETURN i, '{'x' * 4000}' AS text"
RUN_STRINGS = ((RUN, STRINGS, {}, {}), (PULL, {"n": -1}))


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(1) as cluster:
        yield cluster


@pytest.fixture
def node(cluster: Cluster) -> Iterator[Node]:
    """After each test, the same process must still serve, without a panic."""
    node = cluster.nodes[0]
    pid = node.pid
    yield node
    assert node.pid == pid, f"the node exited: {node.log_tail()}"
    assert node.panics() == []
    with BoltConnection(node.bolt) as connection:
        assert connection.run("RETURN 1").value == 1


def rejection(node: Node, origin: str, host: str | None = None) -> str:
    """Return the server's rejection, or nothing if the page may connect."""
    try:
        with WebConnection(node.bolt, origin=origin, host=host) as page:
            assert page.run("RETURN 1").value == 1
    except ConnectionLost as lost:
        return str(lost)
    return ""


def test_a_page_reads_and_writes_whatever_the_size(node: Node) -> None:
    with WebConnection(node.bolt) as page:
        actual = page.run(
            "UNWIND range(1, 30000) AS i RETURN i, 'a longer text than before' AS text"
        )
        assert [row[0] for row in actual.rows] == list(range(1, 30_001))
        # One Bolt message split over many WebSocket messages, one of them fragmented, with a ping in between.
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
        # DNS rebinding: an attacker's host name resolves to this node, so the page appears to be same-origin.
        ("http://evil.example:7687", "evil.example:7687"),
    ],
)
def test_without_authentication_foreign_origins_are_rejected(
    node: Node, origin: str, host: str | None
) -> None:
    output = rejection(node, origin, host)
    assert output.startswith("HTTP/1.1 403 "), output
    assert f"origin {origin} is not allowed" in output
    assert "security.web_origins" in output
    assert not rejection(node, f"http://{node.http}"), "the page of the node itself"
    assert not rejection(node, "http://localhost:3000"), "a local development server"


def test_with_authentication_all_origins_are_allowed_unless_restricted(
    tmp_path: Path,
) -> None:
    password = "known to the user"
    auth = {"scheme": "basic", "principal": "neo4j", "credentials": password}
    allowed_origin = "https://dashboards.example.com"
    for origins, allowed in (([], FOREIGN), ([allowed_origin], allowed_origin)):
        security = {"authentication": "on", "web_origins": origins}
        cluster = Cluster(
            1, settings={"security": security}, directory=tmp_path / str(len(origins))
        )
        cluster.nodes[0].environment["SAMYAMA_INITIAL_PASSWORD"] = password
        with cluster:
            node = cluster.nodes[0]
            with WebConnection(node.bolt, origin=allowed, auth=auth) as page:
                assert page.run("RETURN 1").value == 1
            if origins:
                assert "is not allowed" in rejection(node, FOREIGN)


def test_a_page_can_use_tls(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    files = CertificateFiles(tmp_path)
    monkeypatch.setenv("SSL_CERT_FILE", str(files.ca))
    tls_context = ssl.create_default_context()
    with Cluster(1, settings=files.settings()) as cluster:
        address = cluster.nodes[0].bolt
        with WebConnection(address, origin=f"https://{address}", tls=tls_context) as page:
            assert len(page.run("UNWIND range(1, 30000) AS i RETURN i").rows) == 30_000


#: Invalid frames, with the expected close code and part of the close reason.
MISUSE: dict[str, tuple[bytes, int, str]] = {
    "a text frame": (frame(TEXT, b"hello"), 1003, "binary"),
    "a long message": (frame(BINARY, bytes(MESSAGE_BYTES_MAX + 1)), 1009, "65,536 bytes"),
    "a message of exabytes": (frame(BINARY, b"x", length=1 << 62), 1009, "65,536 bytes"),
    "endless fragments": (
        frame(BINARY, bytes(30_000), is_last=False)
        + 3 * frame(CONTINUATION, bytes(30_000), is_last=False),
        1009,
        "65,536 bytes",
    ),
    "an unexpected continuation": (frame(CONTINUATION, b"x"), 1002, "protocol"),
    "a ping in fragments": (frame(PING, b"x", is_last=False), 1002, "protocol"),
    "a long ping": (frame(PING, bytes(126)), 1002, "protocol"),
    "an unknown frame": (frame(0x0B), 1002, "protocol"),
    "no mask": (b"\x82\x01x", 1002, "protocol"),
}


@pytest.mark.parametrize("logged_in", [True, False])
@pytest.mark.parametrize("name", MISUSE)
def test_invalid_frames_close_the_connection_with_a_reason(
    node: Node, name: str, logged_in: bool
) -> None:
    payload, code, reason = MISUSE[name]
    with WebConnection(node.bolt, login=logged_in) as page:
        page.send_frames(payload)
        page.wait_for_close()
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
def test_a_plain_http_request_gets_an_explanation(node: Node, sent: bytes) -> None:
    with BoltConnection(node.bolt, login=False, timeout_s=20.0) as connection:
        connection.send_raw(sent)
        assert connection.receive_raw(12) == b"HTTP/1.1 400"
        assert b"This is a Bolt port" in connection.receive_raw(200)


def test_a_ping_flood_closes_only_its_own_connection(node: Node) -> None:
    """The pongs are never read, so they would pile up."""
    before = memory_bytes(node)
    with WebConnection(node.bolt, timeout_s=1.0) as flooding:
        flood = 10_000 * frame(PING, bytes(100))
        started, slowest = time.monotonic(), 0.0
        while time.monotonic() - started < 2.0:
            with contextlib.suppress(ConnectionLost):
                flooding.send_frames(flood)
            start = time.monotonic()
            with BoltConnection(node.bolt) as legitimate:
                assert legitimate.run("RETURN 1").value == 1
            slowest = max(slowest, time.monotonic() - start)
        assert slowest < 2.0, f"a legitimate client waited {slowest:.1f} s"
        assert memory_bytes(node) - before < 32 << 20


def test_a_stalled_page_uses_little_memory(node: Node) -> None:
    before = memory_bytes(node)
    with WebConnection(node.bolt) as page:
        page.send(*RUN_STRINGS)
        page.summary()

        def is_quiet() -> bool:
            cpu_used_s = cpu_s(node)
            time.sleep(0.3)
            return cpu_s(node) - cpu_used_s < 0.05

        wait_until("the statement to wait without using CPU", is_quiet, 30.0)
        assert memory_bytes(node) - before < 64 << 20
        # No rows were lost.
        assert [page.receive().fields[0][0] for _ in range(3_000)] == list(range(1, 3_001))


@pytest.mark.parametrize("method", ["closed", "half closed", "closed cleanly"])
def test_a_disconnect_cancels_the_query_of_a_page(node: Node, method: str) -> None:
    def running() -> bool:
        with BoltConnection(node.bolt) as connection:
            query = "SHOW TRANSACTIONS YIELD currentQuery AS q WHERE q STARTS WITH 'UNWIND' RETURN count(*)"
            return bool(connection.run(query).value)

    with WebConnection(node.bolt) as page:
        page.send(*RUN_STRINGS)
        page.summary()
        assert running()
        if method == "closed":
            page.close()
        elif method == "half closed":
            page.finish_sending()
        else:
            page.send_frames(frame(8, b"\x03\xe9"))
        wait_until("all statements to end", lambda: not running(), 20.0)

"""Bad input on the Bolt port gives a clear error or closes the connection, without a panic or a data change."""

import contextlib
import socket
import time
from collections.abc import Iterator

import pytest
from tests.cluster.sockets.attacks import (
    AFTER_HANDSHAKE,
    AFTER_LOGON,
    BEFORE_HANDSHAKE,
    RESET,
    Attack,
    mutations,
)
from tests.cluster.sockets.web_socket import request

from samyama.testing import Cluster, Node
from samyama.testing.bolt import BoltConnection, ConnectionLost, Structure

pytestmark = pytest.mark.cluster

FAILURE, SUCCESS, RECORD = 0x7F, 0x70, 0x71
HANDSHAKE = b"\x60\x60\xb0\x17" + bytes((0, 0, 8, 5)) + bytes(12)


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(1) as cluster:
        with cluster.driver() as driver:
            driver.execute_query("CREATE (a:Good {n: 1})-[:KNOWS]->(:Good {n: 2})")
        yield cluster


@pytest.fixture
def node(cluster: Cluster) -> Iterator[Node]:
    """After each test, the same process must still serve the same graph, without a panic."""
    node = cluster.nodes[0]
    pid, before = node.pid, node.status()
    yield node
    assert node.pid == pid, f"the node exited: {node.log_tail()}"
    assert node.panics() == []
    assert node.status().fingerprint == before.fingerprint, "bad input changed the graph"
    with BoltConnection(node.bolt) as connection:
        assert connection.run("MATCH (n:Good) RETURN count(n)").value == 2


def connect(node: Node) -> socket.socket:
    host, port = node.bolt.rsplit(":", 1)
    return socket.create_connection((host, int(port)), 20.0)


def read_until_closed(connection: socket.socket) -> bytes:
    """Read until the server closes. Raises: TimeoutError: it does not."""
    response = b""
    with contextlib.suppress(ConnectionResetError):
        while chunk := connection.recv(65536):
            response += chunk
    return response


@pytest.mark.parametrize("name", BEFORE_HANDSHAKE)
def test_an_invalid_handshake_is_rejected(node: Node, name: str) -> None:
    with connect(node) as connection:
        connection.sendall(BEFORE_HANDSHAKE[name])
        response = read_until_closed(connection)
    if name == "an HTTP client":
        assert response.startswith(b"HTTP/1.1 "), "an HTTP client gets an HTTP response"
        assert node.http.rsplit(":", 1)[1].encode() in response, (
            "the response points to the HTTP port"
        )


def test_truncated_connections_are_released(node: Node) -> None:
    """Truncate at every byte of the handshake and the first messages, then close."""
    payload = HANDSHAKE + b"".join(attack.payload for attack in list(AFTER_HANDSHAKE.values())[2:4])
    for size in range(len(payload)):
        with connect(node) as connection:
            connection.sendall(payload[:size])


def count_messages(payload: bytes) -> int:
    """Count the complete messages. Each must get one summary response."""
    count, offset, is_empty = 0, 0, True
    while offset + 2 <= len(payload):
        size = int.from_bytes(payload[offset : offset + 2])
        offset += 2 + size
        if size == 0:
            count += not is_empty
        is_empty = size == 0
    return count


def exchange(connection: BoltConnection, payload: bytes) -> tuple[list[Structure], bool]:
    """Send the payload, read all expected responses, then send RESET.

    Returns: the responses, and whether the connection was closed.
    """
    responses: list[Structure] = []
    failure = ""
    try:
        connection.send_raw(payload)
        pending = count_messages(payload)
        while pending:
            responses.append(connection.receive())
            pending -= responses[-1].tag != RECORD
        connection.send_raw(RESET)
        while responses[-1:] != [Structure(SUCCESS, [{}])]:
            responses.append(connection.receive())
    except ConnectionLost as error:
        failure = str(error)
    assert "timed out" not in failure, f"no response and not closed, after {responses}"
    return responses, bool(failure)


def check_responses(attack: Attack, responses: list[Structure], closed: bool) -> None:
    failures = [response.fields[0] for response in responses if response.tag == FAILURE]
    codes = [failure.get("neo4j_code", failure.get("code", "")) for failure in failures]
    assert not attack.code or any(code.startswith(attack.code) for code in codes), (
        f"expected {attack.code}, got {responses}"
    )
    assert all(failure["message"] and failure["gql_status"] for failure in failures)
    assert attack.closes in (None, closed), f"closed: {closed}, responses: {responses}"


@pytest.mark.parametrize("name", AFTER_HANDSHAKE)
def test_bad_input_before_login_gets_an_error(node: Node, name: str) -> None:
    attack = AFTER_HANDSHAKE[name]
    with BoltConnection(node.bolt, login=False, timeout_s=20.0) as connection:
        connection.send_raw(HANDSHAKE)
        assert connection.receive_raw(4) == bytes((0, 0, 8, 5))
        if not attack.code:
            connection.send_raw(attack.payload)
            return
        # An unauthenticated client is disconnected before its RESET is read.
        check_responses(attack, *exchange(connection, attack.payload))


@pytest.mark.parametrize("name", AFTER_LOGON)
def test_bad_input_after_login_gets_an_error(node: Node, name: str) -> None:
    attack = AFTER_LOGON[name]
    with BoltConnection(node.bolt) as connection:
        if not attack.code and attack.closes is None:
            connection.send_raw(attack.payload)  # truncated, so no response is expected
            return
        check_responses(attack, *exchange(connection, attack.payload))


@pytest.mark.parametrize("seed", range(4))
def test_mutated_conversations_end_cleanly(node: Node, seed: int) -> None:
    for payload in mutations(seed, 150):
        with (
            BoltConnection(node.bolt, timeout_s=20.0) as connection,
            contextlib.suppress(ConnectionLost),
        ):
            connection.send_raw(payload)
            connection.finish_sending()
            while True:
                connection.receive()


def test_idle_connections_are_closed_and_block_no_other_client(node: Node) -> None:
    """A hundred half-open and a hundred trickling connections, half of them WebSocket. Other clients keep working,
    and all two hundred are closed.
    """
    with contextlib.ExitStack() as stack:
        idle = [stack.enter_context(connect(node)) for _ in range(100)]
        trickling = [stack.enter_context(connect(node)) for _ in range(100)]
        preamble = request(node.bolt)
        for connection in idle[::2]:
            connection.sendall(preamble)
        started = time.monotonic()
        slowest, position = 0.0, 0
        while time.monotonic() - started < 4.0:
            for number, connection in enumerate(trickling):
                payload = preamble if number % 2 else HANDSHAKE
                connection.sendall(payload[position : position + 1])
            position = min(position + 1, len(HANDSHAKE) - 2)
            sent_at = time.monotonic()
            with BoltConnection(node.bolt) as legitimate:
                assert legitimate.run("RETURN 1").value == 1
            slowest = max(slowest, time.monotonic() - sent_at)
            time.sleep(0.25)
        assert slowest < 2.0, f"a legitimate client waited {slowest:.1f} s"
        for connection in [*idle, *trickling]:
            read_until_closed(connection)  # raises if it is still open after 20 s

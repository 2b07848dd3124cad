"""Sends an attack in one output format, and discards the rows without decoding them."""

import http.client
import json
import re
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Any

from tests.cluster.query_api.client import ARROW
from tests.cluster.resource_attacks.floods import ANONYMOUS_FLOODS, FLOODS, flood, flood_anonymously
from tests.cluster.resource_attacks.statements import Attack
from tests.cluster.security.tenants import basic_auth, connect

from samyama.testing import Node
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost
from samyama.testing.bolt.connection import PULL, RECORD, RUN

__all__ = ["FORMATS", "send", "send_all"]

_MEDIA_TYPES = {
    "json": "application/json",
    "typed_json": "application/vnd.neo4j.query.v1.2+jsonl",
    "arrow": ARROW,
    "transactional": "application/json",
}
FORMATS = ("bolt", "bolt_transaction", *_MEDIA_TYPES)
#: The client disconnects after this much of a result.
_RESULT_BYTES_MAX = 64 << 20
_STATUS_CODE = re.compile(rb"Neo\.\w+Error\.\w+\.([A-Za-z]+)")


def send(node: Node, user: str, attack: Attack, output_format: str, timeout_s: float) -> str:
    """Return ``ok``, ``abandoned``, ``disconnected``, or the last part of the status code."""
    if output_format in ANONYMOUS_FLOODS:
        flood_anonymously(node, output_format, timeout_s)
        return "abandoned"
    try:
        if output_format in _MEDIA_TYPES:
            tail = _send_http(node, user, attack, output_format, timeout_s)
        else:
            with connect(node, user, timeout_s=timeout_s) as connection:
                if output_format in FLOODS:
                    flood(connection, FLOODS[output_format](attack), timeout_s)
                    return "abandoned"
                tail = _send_bolt(
                    connection, attack, timeout_s, is_explicit=output_format != "bolt"
                )
    except BoltFailure as failure:
        tail = failure.code.encode()
    except ConnectionLost, OSError, http.client.HTTPException:
        return "disconnected"
    if tail is None:
        return "abandoned"
    return code[1].decode() if (code := _STATUS_CODE.search(tail)) else "ok"


def send_all(
    node: Node, user: str, attack: Attack, output_format: str, timeout_s: float
) -> list[str]:
    """Send the attack on all its connections concurrently."""
    with ThreadPoolExecutor(attack.connections) as clients:
        sent = [
            clients.submit(send, node, user, attack, output_format, timeout_s)
            for _ in range(attack.connections)
        ]
    return [outcome.result() for outcome in sent]


def _send_bolt(
    connection: BoltConnection, attack: Attack, timeout_s: float, *, is_explicit: bool
) -> bytes | None:
    options = {"db": attack.database}
    if is_explicit:
        connection.begin(**options)
    run = (RUN, attack.query, attack.parameters, {} if is_explicit else options)
    connection.send(run, (PULL, {"n": -1}))
    connection.summary()
    received_bytes, first_chunk, deadline = 0, b"", time.monotonic() + timeout_s
    while received_bytes < _RESULT_BYTES_MAX and time.monotonic() < deadline:
        if chunk := connection.receive_raw(int.from_bytes(connection.receive_raw(2))):
            received_bytes += max(len(chunk), 1_000)
            first_chunk = first_chunk or chunk
        elif first_chunk and first_chunk[1] != RECORD:
            if is_explicit and not _STATUS_CODE.search(first_chunk):
                connection.commit()
            return first_chunk
        else:
            first_chunk = b""
    return None


def _send_http(
    node: Node, user: str, attack: Attack, output_format: str, timeout_s: float
) -> bytes | None:
    path = "query/v2"
    body: dict[str, Any] = {"statement": attack.query, "parameters": attack.parameters}
    if output_format == "transactional":
        path, body = "tx/commit", {"statements": [body | {"resultDataContents": ["row", "graph"]}]}
    headers = {
        "Authorization": basic_auth(user),
        "Content-Type": "application/json",
        "Accept": _MEDIA_TYPES[output_format],
    }
    with closing(http.client.HTTPConnection(node.http, timeout=timeout_s)) as connection:
        connection.request("POST", f"/db/{attack.database}/{path}", json.dumps(body), headers)
        with connection.getresponse() as response:
            received_bytes, tail, deadline = 0, b"", time.monotonic() + timeout_s
            while chunk := response.read1(1 << 20):
                tail = (tail + chunk)[-(1 << 16) :]
                received_bytes += len(chunk)
                if received_bytes > _RESULT_BYTES_MAX or time.monotonic() > deadline:
                    return None
            return tail

"""The web service of the examples runs in its own process, against three nodes."""

import json
import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from typing import Any

import pytest
from tests.support.paths import ROOT

from samyama.testing import Cluster, wait_until
from samyama.testing.ports import PortBlock

pytestmark = pytest.mark.cluster
TIMEOUT_S = 120


def call(port: int, method: str, path: str, **body: object) -> tuple[int, Any]:
    with closing(HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)) as connection:
        content = json.dumps(body) if body else None
        connection.request(method, path, content, {"Content-Type": "application/json"})
        response = connection.getresponse()
        return response.status, json.load(response) if response.status == 200 else response.read()


@contextmanager
def service(cluster: Cluster) -> Iterator[int]:
    """Start the service as its page says, and yield its port."""
    with closing(PortBlock(1)) as block:
        (port,) = block.ports
        process = subprocess.Popen(
            [sys.executable, "-m", "flask", "run", "--port", str(port)],
            cwd=ROOT / "examples/web_service",
            env=os.environ | {"DATABASE_NODES": ",".join(node.bolt for node in cluster)},
        )

        def responds() -> bool:
            assert process.poll() is None, "the service exited"
            try:
                return call(port, "GET", "/customers/Ada/orders") == (200, [])
            except ConnectionRefusedError:
                return False

        try:
            wait_until("the service to respond", responds, TIMEOUT_S)
            yield port
        finally:
            process.kill()
            process.wait()


def test_no_order_fails_or_is_lost_or_duplicated_when_the_leader_is_killed() -> None:
    with Cluster(3) as cluster, service(cluster) as port:
        placed: list[str] = []
        stop = threading.Event()

        def place_orders() -> None:
            while not stop.is_set():
                id = f"{len(placed):06}"
                status, body = call(port, "PUT", f"/orders/{id}", customer="Ada", product="loom")
                assert status == 200, body
                placed.append(id)

        def wait_for_more_orders() -> None:
            goal = len(placed) + 10
            wait_until("ten more orders", lambda: client.done() or len(placed) >= goal, TIMEOUT_S)

        with ThreadPoolExecutor(1) as pool:
            client = pool.submit(place_orders)
            try:
                wait_for_more_orders()
                cluster.leader().kill()
                wait_for_more_orders()
            finally:
                stop.set()
            client.result()

        # An order that is sent again replaces the first one.
        assert call(port, "PUT", f"/orders/{placed[0]}", customer="Ada", product="cards")[0] == 200
        assert call(port, "PUT", "/orders/incomplete", customer="Ada")[0] == 400
        _, orders = call(port, "GET", "/customers/Ada/orders")
        assert [order["id"] for order in orders] == placed
        _, products = call(port, "GET", "/products/loom/also-bought")
        assert products == [{"product": "cards", "customers": 1}]

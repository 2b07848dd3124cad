"""Serves the HTTP port of a node that has no data, and does not know yet whether its cluster exists."""

import socket
import socketserver
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler

from samyama._base.sockets import socket_address
from samyama._engine.config.schema import Settings

__all__ = ["serves_tls", "serving_as_empty"]

_PAGES = {"/": '{"samyama_cluster": null}', "/health/live": "live\n"}
_NOT_READY = "not ready: the node has no data, and is waiting for the nodes in cluster.rejoin\n"


def serves_tls(settings: Settings) -> bool:
    """Return whether the HTTP port accepts TLS. A certificate may be for the peers only."""
    return bool(settings.tls.certificate_file) and settings.tls.clients != "off"


class _Handler(BaseHTTPRequestHandler):
    timeout = 5

    def do_GET(self) -> None:
        self.send_response_only(
            HTTPStatus.OK if self.path in _PAGES else HTTPStatus.SERVICE_UNAVAILABLE
        )
        self.end_headers()
        self.wfile.write(_PAGES.get(self.path, _NOT_READY).encode())

    def do_POST(self) -> None:
        self.do_GET()

    def log_message(self, format: str, *args: object) -> None:
        pass


class _Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True

    def __init__(self, settings: Settings) -> None:
        host, port = socket_address(settings.listen.http)
        self.address_family = socket.AF_INET6 if ":" in host else socket.AF_INET
        super().__init__((host, port), _Handler)
        if serves_tls(settings):
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(settings.tls.certificate_file, settings.tls.key_file)
            self.socket = context.wrap_socket(
                self.socket, server_side=True, do_handshake_on_connect=False
            )

    def handle_error(self, request: object, client_address: object) -> None:
        """A client that disconnects or lacks TLS is not worth a traceback."""


@contextmanager
def serving_as_empty(settings: Settings) -> Iterator[None]:
    """Tell the other nodes that this one knows no cluster, and pass the liveness probe.

    Raises: OSError: the port is in use, or the certificate is invalid.
    """
    with _Server(settings) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), name="empty node").start()
        try:
            yield
        finally:
            server.shutdown()

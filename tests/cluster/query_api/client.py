"""Query API clients: single requests, and a drop-in replacement for a Bolt connection."""

import base64
import http.client
import json
import re
from collections.abc import Mapping
from contextlib import closing
from dataclasses import dataclass
from typing import Any

from tests.cluster.query_api.typed_json import TypedJson

from samyama.testing.bolt import BoltFailure, ConnectionLost, Reply

__all__ = ["ARROW", "QUERY", "TYPED", "Response", "QueryConnection", "request"]

QUERY = "/db/neo4j/query/v2"
ARROW = "application/vnd.apache.arrow.stream"
TYPED = "application/vnd.neo4j.query.v1.2"


@dataclass(frozen=True)
class Response:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def text(self) -> str:
        return self.body.decode()

    @property
    def table(self) -> Any:
        """The rows of an Arrow response."""
        import pyarrow

        return pyarrow.ipc.open_stream(self.body).read_all()

    @property
    def json(self) -> Any:
        return json.loads(self.text)

    @property
    def values(self) -> Any:
        assert "errors" not in self.json, self.text
        return self.json["data"]["values"]

    @property
    def error(self) -> tuple[int, str]:
        """The status, and the last part of the code."""
        return self.status, self.json["errors"][0]["code"].rpartition(".")[2]


def request(
    via: str | http.client.HTTPConnection,
    path: str,
    body: Any = None,
    method: str = "POST",
    **headers: str,
) -> Response:
    """Send a request to an address, or over a connection. A body that is not a string is sent as JSON."""
    if isinstance(via, str):
        with closing(http.client.HTTPConnection(via, timeout=120)) as connection:
            return request(connection, path, body, method, **headers)
    text = body if body is None or isinstance(body, str) else json.dumps(body)
    all_headers = {"Content-Type": "application/json"} | {
        key.replace("_", "-"): value for key, value in headers.items()
    }
    via.request(method, path, text, {key: value for key, value in all_headers.items() if value})
    response = via.getresponse()
    return Response(response.status, response.headers, response.read())


class QueryConnection:
    """Has the methods, values and errors of ``BoltConnection``, but sends typed JSON over HTTP."""

    def __init__(
        self, address: str, *, timeout_s: float = 60.0, auth: Mapping[str, str] | None = None
    ) -> None:
        self._connection = http.client.HTTPConnection(address, timeout=timeout_s)
        self._headers = {"Content_Type": TYPED, "Accept": TYPED}
        if auth is not None:
            pair = f"{auth['principal']}:{auth['credentials']}"
            self._headers["Authorization"] = f"Basic {base64.b64encode(pair.encode()).decode()}"
        self._values = TypedJson()
        #: The path of the open transaction.
        self._transaction: str | None = None

    def __enter__(self) -> QueryConnection:
        return self

    def __exit__(self, *_: object) -> None:
        self._connection.close()

    def _request(self, path: str, body: dict[str, Any], method: str, **headers: str) -> Response:
        try:
            self._connection.close()
            self._connection.connect()
        except OSError as error:
            raise ConnectionLost(str(error), in_flight=False) from None
        try:
            return request(self._connection, path, body, method, **self._headers | headers)
        except (OSError, http.client.HTTPException) as error:
            raise ConnectionLost(str(error), in_flight=True) from None

    def _send(self, path: str, body: dict[str, Any], method: str = "POST") -> Any:
        response = self._request(path, body, method).json
        if "errors" in response:
            self._transaction = None
            raise BoltFailure(response["errors"][0])
        return response

    def run(self, query: str, parameters: dict[str, Any] | None = None, **extra: Any) -> Reply:
        path, options = (self._transaction, {}) if self._transaction else _request_target(**extra)
        encoded = {name: self._values.write(value) for name, value in (parameters or {}).items()}
        response = self._send(
            path, {"statement": query, "parameters": encoded, "includeCounters": True, **options}
        )
        rows = [[self._values.read(value) for value in row] for row in response["data"]["values"]]
        counters = {
            re.sub("([A-Z])", r"-\1", name).lower(): n for name, n in response["counters"].items()
        }
        return Reply(response["data"]["fields"], rows, {"stats": counters})

    def arrow(self, query: str, db: str) -> Any:
        """Return the rows of a linearizable read as an Arrow table."""
        body = {"statement": query, "txMetadata": {"samyama.read": "linearizable"}}
        response = self._request(
            _request_target(db)[0], body, "POST", Accept=ARROW, Content_Type="application/json"
        )
        if (last_line := response.body.rpartition(b"\n")[2]).startswith(b'{"errors"'):
            raise BoltFailure(json.loads(last_line)["errors"][0])
        return response.table

    def begin(self, **extra: Any) -> None:
        path, options = _request_target(**extra)
        self._transaction = f"{path}/tx/{self._send(f'{path}/tx', options)['transaction']['id']}"

    def commit(self) -> None:
        path, self._transaction = self._transaction, None
        self._send(f"{path}/commit", {})

    def rollback(self) -> None:
        path, self._transaction = self._transaction, None
        self._send(str(path), {}, "DELETE")


def _request_target(
    db: str = "neo4j", imp_user: str | None = None, tx_metadata: dict[str, Any] | None = None
) -> tuple[str, dict[str, Any]]:
    metadata = {name: TypedJson().write(value) for name, value in (tx_metadata or {}).items()}
    options = {"impersonatedUser": imp_user, "txMetadata": metadata or None}
    return f"/db/{db}/query/v2", {
        name: value for name, value in options.items() if value is not None
    }

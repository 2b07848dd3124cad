"""The HTTP administration API of a node."""

import base64
import http.client
import ssl
from collections.abc import Iterable, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from typing import NamedTuple
from urllib.parse import quote

import msgspec

from samyama._base import codes
from samyama._base.cluster_version import CLUSTER_VERSION_MAX
from samyama._base.database_names import DEFAULT_DATABASE, SYSTEM_DATABASE
from samyama._client.client import Client
from samyama._client.login import PASSWORD_VARIABLE, Login
from samyama._client.status import Fingerprints, NodeStatus
from samyama.errors import (
    AuthError,
    Rejected,
    SamyamaError,
    Unavailable,
    Unreachable,
)

__all__ = ["Admin", "DatabaseGone", "Member", "ReplicaStream", "list_members"]


CHUNK_BYTES = 1 << 20
#: Keyed by ``Address.verify``.
_SCHEMES = {None: "", True: "https://", False: "https+ssc://"}


class DatabaseGone(Rejected):
    """The database was dropped or replaced."""


class _Reply(msgspec.Struct, kw_only=True):
    leader: int | None = None
    error: str = ""
    seed: str = ""
    cluster_version: int = 0
    problems: list[str] = []


# Created at import, because msgspec's lazy type setup is not thread-safe.
_STATUS = msgspec.json.Decoder(NodeStatus)
_FINGERPRINTS = msgspec.json.Decoder(Fingerprints)
_REPLY = msgspec.json.Decoder(_Reply)


@dataclass(frozen=True)
class ReplicaStream:
    """A replica that a node is sending (``docs/format/cluster_backup.md``)."""

    #: For a stopped database, the term, leader and index of its last entry, or ``()``. Otherwise None.
    last_entry: tuple[int, ...] | None
    #: Raises Unreachable, but may also end early without an error.
    chunks: Iterator[bytes]
    #: For a running database, the Unix time of its last commit.
    commit_us: int | None
    #: The voters as of ``last_entry``: two sets during a change, none if the replica has no part in a quorum.
    voters: list[set[int]]


@dataclass(frozen=True)
class Admin:
    """Sends requests to the node at ``HOST:PORT`` or ``https://HOST:PORT``, without retrying them.

    Methods raise Unreachable, Unavailable, AuthError or Rejected. After the first two a change may have been
    applied, but every request is safe to repeat.
    """

    address: str
    login: Login = field(default_factory=Login.resolve)

    def get(self, path: str, timeout_s: float = 2.0) -> tuple[int, str]:
        """Return the status code and body of a page, even if they report an error."""
        with self._request("GET", path, timeout_s) as response:
            return response.status, self._read(response)

    def status(self, timeout_s: float = 2.0) -> NodeStatus:
        return self.get_json("/status", _STATUS, timeout_s)

    def fingerprints(
        self, database: str = DEFAULT_DATABASE, timeout_s: float = 2.0
    ) -> Fingerprints:
        return self.get_json(f"/fingerprints?database={database}", _FINGERPRINTS, timeout_s)

    def transfer_leadership(
        self, to: int | None, timeout_s: float = 10.0, database: str = DEFAULT_DATABASE
    ) -> int:
        """Ask the leader to transfer leadership to ``to``, or to the most up-to-date member. Returns the new leader."""
        path = "/leadership/transfer" if to is None else f"/leadership/transfer/{to}"
        reply = self._decode(self._post(f"{path}?database={database}", timeout_s), _REPLY)
        assert reply.leader is not None, "a successful transfer names the leader"
        return reply.leader

    def change_membership(
        self, step: str, body: dict[str, object], timeout_s: float = 30.0
    ) -> None:
        """Ask the leader of ``system`` to ``add``, ``promote`` or ``remove`` a member."""
        self._post(f"/members/{step}", timeout_s, msgspec.json.encode(body))

    def rebuild_replica(self, database: str, timeout_s: float = 30.0) -> None:
        """Start replacing a quarantined replica."""
        self._post(f"/rebuild/{quote(database)}", timeout_s)

    def scrub(self, database: str, timeout_s: float) -> list[str]:
        """Verify a replica's graph and files. Returns the problems, which the node starts to repair."""
        return self._decode(self._post(f"/scrub?database={database}", timeout_s), _REPLY).problems

    def finalize_upgrade(self, timeout_s: float = 30.0) -> int:
        """Ask the leader of ``system`` to raise the cluster version. Returns the new one."""
        return self._decode(self._post("/upgrade/finalize", timeout_s), _REPLY).cluster_version

    def report_archived(self, report: Mapping[str, object], timeout_s: float) -> str:
        """Report the archive's progress, and return the JSON reply (``docs/format/archive.md``)."""
        return self._post("/archive", timeout_s, msgspec.json.encode(report))

    def send_seed(self, chunks: Iterable[bytes], size_bytes: int, timeout_s: float) -> str:
        """Upload a new database's initial graph and return its id. An empty upload only checks privileges."""
        return self._decode(self._post("/seed", timeout_s, chunks, size_bytes), _REPLY).seed

    @contextmanager
    def open_replica(
        self, database: str, group: int, timeout_s: float, after: int | None = None
    ) -> Iterator[ReplicaStream | None]:
        """Stream the node's replica, or its transactions ``after`` a number. Yields None if it has none.

        Raises: DatabaseGone: the database no longer has this Raft group.
        """

        def chunks() -> Iterator[bytes]:
            with self._network_errors():
                while chunk := response.read(CHUNK_BYTES):
                    yield chunk

        name = f"{quote(database)}/{group}"
        path = f"/backup/{name}" if after is None else f"/history/{name}/{after}"
        with self._request("POST", path, timeout_s) as response:
            if response.status == 200:
                last = response.getheader("X-Samyama-Last-Entry")
                commit_us = response.getheader("X-Samyama-Commit-Time")
                yield ReplicaStream(
                    None if last is None else tuple(map(int, filter(None, last.split("/")))),
                    chunks(),
                    None if commit_us is None else int(commit_us),
                    msgspec.json.decode(
                        response.getheader("X-Samyama-Voters", "[]"), type=list[set[int]]
                    ),
                )
                return
            body = self._read(response)
            # A plain-text 404 means an unknown path, not a missing replica.
            if response.status != 404 or _error_message(body) is None:
                raise self._error(response.status, body)
            yield None

    def get_json[T](self, path: str, decoder: msgspec.json.Decoder[T], timeout_s: float = 2.0) -> T:
        """Return a decoded page."""
        code, body = self.get(path, timeout_s)
        if code in (401, 403, 429, 503):
            raise self._error(code, body)
        if code != 200:
            raise Unreachable(f"{self.address}: {body.strip()[:200]} ({code})")
        return self._decode(body, decoder)

    def _post(
        self,
        path: str,
        timeout_s: float,
        body: bytes | Iterable[bytes] | None = None,
        size_bytes: int | None = None,
    ) -> str:
        with self._request("POST", path, timeout_s, body, size_bytes) as response:
            text = self._read(response)
        if response.status != 200:
            raise self._error(response.status, text)
        return text

    def _decode[T](self, body: str, decoder: msgspec.json.Decoder[T]) -> T:
        try:
            return decoder.decode(body)
        except msgspec.DecodeError as error:
            raise Unreachable(f"{self.address}: not a Samyama response: {error}") from None

    def _error(self, code: int, body: str) -> SamyamaError:
        message = f"{self.address}: {_error_message(body) or f'{body.strip()} ({code})'}"
        if code == 401:
            hint = "" if self.login.auth else f"; set {PASSWORD_VARIABLE} to log in"
            return AuthError(message + hint)
        if code == 429:
            return AuthError(message, codes.AUTHENTICATION_RATE_LIMIT)
        if code == 410:
            return DatabaseGone(message)
        return Unavailable(message) if code == 409 or code >= 500 else Rejected(message)

    @contextmanager
    def _request(
        self,
        method: str,
        path: str,
        timeout_s: float,
        body: bytes | Iterable[bytes] | None = None,
        size_bytes: int | None = None,
    ) -> Iterator[http.client.HTTPResponse]:
        # CSRF protection: a web page cannot send this header to another site.
        headers = {"X-Samyama-Request": "1"} if method == "POST" else {}
        headers["X-Samyama-Version-Max"] = str(CLUSTER_VERSION_MAX)
        if size_bytes is not None:
            headers["Content-Length"] = str(size_bytes)
        if self.login.auth:
            pair = base64.b64encode(":".join(self.login.auth).encode()).decode()
            headers["Authorization"] = f"Basic {pair}"
        with closing(self._connection(timeout_s)) as connection:
            with self._network_errors():
                connection.request(method, path, body=body, headers=headers)
                response = connection.getresponse()
            yield response

    def _connection(self, timeout_s: float) -> http.client.HTTPConnection:
        scheme, _, name = self.address.rpartition("://")
        host, _, port = name.rstrip("/").rpartition(":")
        if scheme not in ("", "http", "https", "https+ssc") or not host or not port.isdigit():
            raise Unreachable(f"{self.address}: expected HOST:PORT or https://HOST:PORT")
        host = host.strip("[]")
        if not scheme.startswith("https"):
            return http.client.HTTPConnection(host, int(port), timeout=timeout_s)
        context = self._tls_context(verify=scheme == "https")
        return http.client.HTTPSConnection(host, int(port), timeout=timeout_s, context=context)

    def _tls_context(self, *, verify: bool) -> ssl.SSLContext:
        if not verify:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            return context
        try:
            return ssl.create_default_context(cafile=self.login.ca)
        except OSError as error:
            raise Unreachable(f"{self.login.ca}: cannot read CA certificates: {error}") from None

    def _read(self, response: http.client.HTTPResponse) -> str:
        with self._network_errors():
            text = response.read().decode("utf-8", "replace")
        if response.status == 400 and text.startswith("This port requires TLS"):
            raise Unreachable(f"{self.address}: this node requires TLS: use https://{self.address}")
        return text

    @contextmanager
    def _network_errors(self) -> Iterator[None]:
        try:
            yield
        # A host name with an empty label raises UnicodeError.
        except (OSError, UnicodeError, http.client.HTTPException) as error:
            reason = getattr(error, "strerror", None) or str(error) or type(error).__name__
            raise Unreachable(f"{self.address}: {reason}") from None


def _error_message(body: str) -> str | None:
    try:
        return _REPLY.decode(body).error
    except msgspec.DecodeError:
        return None


class Member(NamedTuple):
    id: int
    is_voter: bool
    bolt: str
    admin: Admin

    @property
    def http(self) -> str:
        return self.admin.address


def list_members(client: Client) -> list[Member]:
    """Return the cluster's members, those in the URI first. They share the client's login and TLS mode."""
    query = "CALL samyama.cluster() YIELD id, voter, bolt, http RETURN id, voter, bolt, http"
    address, members = client._address, []
    for id, is_voter, bolt, web in client.execute_query(query, None, "r", SYSTEM_DATABASE).records:
        admin = Admin(_SCHEMES[address.verify] + address.reachable(web), client._login)
        members.append(Member(id, is_voter, address.reachable(bolt), admin))
    return sorted(members, key=lambda member: member.bolt not in address.servers)

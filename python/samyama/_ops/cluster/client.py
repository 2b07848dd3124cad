"""Requests to the HTTP port of one node: its status as a typed value, other pages as text, and changes.

An address is ``HOST:PORT``, or ``https://HOST:PORT`` for a node with TLS. The requests use
``http.client`` of the standard library, which is enough for a few of them.
"""

from __future__ import annotations

import base64
import http.client
from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote

import msgspec

from samyama._client import credentials as _credentials
from samyama._client.authority import client_context

__all__ = [
    "DEFAULT_DATABASE",
    "SYSTEM_DATABASE",
    "DatabaseCopy",
    "DatabaseGone",
    "DatabaseStatus",
    "Fingerprints",
    "Follower",
    "ListedDatabase",
    "NodeStatus",
    "NodeUnreachable",
    "NotNow",
    "Refused",
    "fetch_fingerprints",
    "fetch_status",
    "fetch_text",
    "open_copy",
    "rebuild_copy",
    "report_archived",
    "send_seed",
    "take_step",
    "transfer_leadership",
]

#: The database of clients that name none. It may be stopped or dropped like any other.
DEFAULT_DATABASE = "neo4j"
#: The database with the users and the list of databases. Its members are the members of the cluster.
SYSTEM_DATABASE = "system"
PIECE_BYTES = 1 << 20
#: TLS with any certificate, as for a Bolt URI with ``+ssc``.
UNVERIFIED_SCHEME = "https+ssc://"


class NodeUnreachable(Exception):
    """The address does not answer: the node is not running or cut off, or another program uses the port."""


class Refused(Exception):
    """The node refuses the request.

    If only the leader can do it and the node knows the leader, ``leader_http`` is the leader's address.
    """

    def __init__(self, why: str, leader_http: str | None = None) -> None:
        super().__init__(why)
        self.leader_http = leader_http


class NotNow(Exception):
    """The request was not carried out, or its outcome is unknown. It can be repeated, and may succeed soon."""


class DatabaseGone(Exception):
    """The database was dropped or replaced."""


class Follower(msgspec.Struct, frozen=True, kw_only=True):
    """A member as the answering node sees it. Only the leader knows how far members lag behind."""

    id: int
    bolt: str = ""
    peer: str = ""
    http: str = ""
    voter: bool = True
    #: The last log index that the member is known to have.
    matched: int | None = None
    lag_entries: int | None = None
    lag_ms: int | None = None
    answered_ms_ago: int | None = None
    #: While the member receives a snapshot: the bytes received, and the total.
    snapshot_bytes: tuple[int, int] | None = None


class _ReplicaStatus(msgspec.Struct, frozen=True, kw_only=True):
    """The state of one replica. Indexes are log indexes, and ``applied <= committed <= last_log``."""

    role: str
    term: int = 0
    leader: int | None = None
    last_log_index: int = 0
    committed_index: int = 0
    applied_index: int = 0
    snapshot_index: int = 0
    #: Entries up to this index are no longer in the log, because a snapshot holds their effects.
    purged_index: int = 0
    #: These four describe the graph at ``applied_index``.
    transaction_number: int = 0
    nodes: int = 0
    relationships: int = 0
    fingerprint: str = ""
    #: Milliseconds since a majority last acknowledged the leader; None if the node does not lead.
    quorum_acked_ms_ago: int | None = None
    members: list[Follower] = []
    #: The change of members that is going on, if any.
    change: str | None = None


def _replica_fields(status: _ReplicaStatus) -> dict[str, Any]:
    return {key: getattr(status, key) for key in _ReplicaStatus.__struct_fields__}


class DatabaseStatus(_ReplicaStatus, frozen=True, kw_only=True):
    """One database on one node."""

    name: str
    #: The Raft group that keeps the database.
    group: int


class ListedDatabase(msgspec.Struct, frozen=True, kw_only=True):
    """A database of the cluster as one node knows it: where it should be, and what that node has of it."""

    name: str
    group: int
    is_stopped: bool
    #: The nodes that should vote, and those that should have a copy without a vote.
    primaries: list[int]
    secondaries: list[int]
    #: The node to which leadership returns by itself, if there is one.
    preferred_leader: int | None = None
    #: ``starting``, ``online``, ``stopped`` or ``quarantined``; None if the node has no copy.
    state: str | None
    #: Why the copy is quarantined.
    quarantined: str | None = None
    #: Whether the copy is open and has not received anything yet.
    is_empty: bool = False


class NodeStatus(_ReplicaStatus, frozen=True, kw_only=True):
    """The answer of ``/status``. Role, term, members, indexes and graph are those of ``system``."""

    id: int
    cluster_id: str = ""
    #: Why the node accepts no writes at present, for example a full disk. It still serves reads.
    shortage: str | None = None
    #: Whether the node is so near its limit of memory that it refuses writes that make a graph grow.
    memory_is_full: bool = False
    #: How long the node's log has been waiting for its oldest unfinished sync, in milliseconds; 0 if there is none.
    sync_pending_ms: int = 0
    #: Why the node has failed and must be stopped.
    fatal: str | None = None
    #: Why the node's copy of ``system`` is quarantined.
    quarantined: str | None = None
    draining: bool = False
    #: The databases besides ``system`` that the node serves.
    databases: list[DatabaseStatus] = []
    #: All databases of the cluster besides ``system`` and composite ones, also those that the node does not have.
    listed: list[ListedDatabase] = []
    #: True until ``listed`` has been computed for the present members.
    is_placement_pending: bool = False
    #: ``member``, ``waiting`` (to be added) or ``removed``.
    membership_state: str = "member"
    #: The addresses at which the node is reached as a member.
    bolt: str = ""
    peer: str = ""
    http: str = ""
    #: The lowest id that a new node may have.
    next_id: int = 1
    version: str = ""
    #: The hash of ``procedures.file`` and ``procedures.modules``. Empty if the node has neither.
    procedures_hash: str = ""

    @property
    def system(self) -> DatabaseStatus:
        """The node's copy of ``system``, in the form that the other databases have."""
        return DatabaseStatus(name=SYSTEM_DATABASE, group=0, **_replica_fields(self))

    def about(self, database: str) -> NodeStatus:
        """Return this status with the fields that describe ``system`` replaced by those of a database.

        If the node does not serve that database, the role is ``none`` and the numbers are 0.
        """
        if database == SYSTEM_DATABASE:
            return self
        served = (one for one in self.databases if one.name == database)
        fields = _replica_fields(next(served, _ReplicaStatus(role="none")))
        why = next((one.quarantined for one in self.listed if one.name == database), None)
        return msgspec.structs.replace(self, quarantined=why, **fields)

    @property
    def own_member(self) -> Follower | None:
        """This node's entry among the members, or None if it has been removed."""
        return next((member for member in self.members if member.id == self.id), None)


class Fingerprints(msgspec.Struct, frozen=True, kw_only=True):
    """The answer of ``/fingerprints``: log indexes with the graph's fingerprint after each, for the newest entries."""

    id: int
    entries: list[tuple[int, str]]


class _Answer(msgspec.Struct, kw_only=True):
    leader: int | None = None
    error: str = ""
    seed: str = ""
    http: str | None = None


_STATUS = msgspec.json.Decoder(NodeStatus)
_FINGERPRINTS = msgspec.json.Decoder(Fingerprints)
_ANSWER = msgspec.json.Decoder(_Answer)


def _connection(address: str, timeout_s: float) -> http.client.HTTPConnection:
    is_encrypted = address.startswith(("https://", UNVERIFIED_SCHEME))
    name = address.partition("://")[2] if is_encrypted else address.removeprefix("http://")
    host, _, port = name.rstrip("/").rpartition(":")
    if not host or not port.isdigit() or "/" in host:
        raise NodeUnreachable(f"{address}: an address is HOST:PORT or https://HOST:PORT")
    host = host.strip("[]")
    if not is_encrypted:
        return http.client.HTTPConnection(host, int(port), timeout=timeout_s)
    try:
        context = client_context(verifies=not address.startswith(UNVERIFIED_SCHEME))
    except ValueError as error:
        raise NodeUnreachable(str(error)) from None
    return http.client.HTTPSConnection(host, int(port), timeout=timeout_s, context=context)


@contextmanager
def _response(
    method: str,
    address: str,
    path: str,
    timeout_s: float,
    body: bytes | Iterable[bytes] | None = None,
    size_bytes: int | None = None,
) -> Iterator[http.client.HTTPResponse]:
    # Nodes require this header for changes, because a page in a browser cannot send it to another
    # site.
    headers = {"X-Samyama-Request": "1"} if method == "POST" else {}
    if size_bytes is not None:
        headers["Content-Length"] = str(size_bytes)
    if credentials := _credentials.current():
        pair = base64.b64encode(":".join(credentials).encode()).decode()
        headers["Authorization"] = f"Basic {pair}"
    with closing(_connection(address, timeout_s)) as connection:
        with _reporting_failures(address):
            connection.request(method, path, body=body, headers=headers)
            response = connection.getresponse()
        yield response


@contextmanager
def _reporting_failures(address: str) -> Iterator[None]:
    try:
        yield
    # A host name with an empty label raises UnicodeError.
    except (OSError, UnicodeError, http.client.HTTPException) as error:
        text = getattr(error, "strerror", None) or str(error) or type(error).__name__
        raise NodeUnreachable(f"{address}: {text}") from None


def _text(address: str, response: http.client.HTTPResponse) -> str:
    with _reporting_failures(address):
        text = response.read().decode("utf-8", "replace")
    if response.status == 400 and text.startswith("This port requires TLS"):
        raise NodeUnreachable(f"{address}: this node requires TLS: write https://{address}")
    return text


def _request(
    method: str,
    address: str,
    path: str,
    timeout_s: float,
    body: bytes | Iterable[bytes] | None = None,
    size_bytes: int | None = None,
) -> tuple[int, str]:
    with _response(method, address, path, timeout_s, body, size_bytes) as response:
        return response.status, _text(address, response)


def fetch_text(address: str, path: str, timeout_s: float = 2.0) -> tuple[int, str]:
    """Read ``http://address/path``.

    Returns: the status code and the body.
    Raises: NodeUnreachable: the connection was refused or timed out, or the answer is not HTTP.
    """
    return _request("GET", address, path, timeout_s)


def _fetch_page(address: str, path: str, timeout_s: float) -> tuple[int, str]:
    """Read a page that only some users may read."""
    code, body = fetch_text(address, path, timeout_s)
    if code in (401, 403):
        raise NodeUnreachable(
            f"{address}: {body.strip()} ({code}; {_credentials.USER_VARIABLE} and"
            f" {_credentials.PASSWORD_VARIABLE} are used to log on)"
        )
    return code, body


def fetch_status(address: str, timeout_s: float = 2.0) -> NodeStatus:
    """Return the status that the node reports about itself.

    Raises: NodeUnreachable: no answer, or an answer that is not a Samyama node's.
    """
    code, body = _fetch_page(address, "/status", timeout_s)
    if code == 503:
        raise NodeUnreachable(f"{address}: {body.strip()}")
    try:
        return _STATUS.decode(body)
    except msgspec.DecodeError as error:
        raise NodeUnreachable(
            f"{address}: answered {code} with something that is no status: {error}"
        ) from None


def fetch_fingerprints(
    address: str, database: str = DEFAULT_DATABASE, timeout_s: float = 2.0
) -> Fingerprints:
    """Return the fingerprints of a database's graph after the newest entries.

    Raises: NodeUnreachable: no answer, or the node does not serve the database.
    """
    code, body = _fetch_page(address, f"/fingerprints?database={database}", timeout_s)
    if code == 404:
        raise NodeUnreachable(f"{address}: {body.strip()}")
    try:
        return _FINGERPRINTS.decode(body)
    except msgspec.DecodeError as error:
        raise NodeUnreachable(f"{address}: answered {code} without fingerprints: {error}") from None


def transfer_leadership(
    address: str, to: int | None, timeout_s: float = 10.0, database: str = DEFAULT_DATABASE
) -> int:
    """Ask a database's leader at ``address`` to hand over to member ``to``, or to the most advanced one.

    Returns: the id of the new leader.

    Raises:
        Refused: the node does not lead, there is no such member, or no member took over in time.
        NodeUnreachable: the node does not answer.
    """
    path = "/leadership/transfer" if to is None else f"/leadership/transfer/{to}"
    code, body = _request("POST", address, f"{path}?database={database}", timeout_s)
    try:
        answer = _ANSWER.decode(body)
    except msgspec.DecodeError:
        raise Refused(f"{address}: {code} {body.strip()}") from None
    if code != 200 or answer.leader is None:
        raise Refused(answer.error or f"{address}: {code}", answer.http)
    return answer.leader


def take_step(address: str, step: str, body: dict[str, object], timeout_s: float = 30.0) -> None:
    """Ask the leader of ``system`` for one step of a change of members: ``add``, ``promote`` or ``remove``.

    Raises:
        Refused: the step will not be taken, and nothing was changed.
        NotNow: another node leads, no majority answers, or the outcome is unknown. The request can
            be repeated.
        NodeUnreachable: the node does not answer. The step may have been taken; the request can be
            repeated.
    """
    path = f"/members/{step}"
    _check_done(address, *_request("POST", address, path, timeout_s, msgspec.json.encode(body)))


def rebuild_copy(address: str, database: str, timeout_s: float = 30.0) -> None:
    """Ask a node to give up its quarantined copy of a database. It then gets a new one in the background.

    Raises: Refused: it has no such copy. NodeUnreachable: the node does not answer.
    """
    _check_done(address, *_request("POST", address, f"/rebuild/{quote(database)}", timeout_s))


def report_archived(address: str, archived: dict[str, int], timeout_s: float) -> str:
    """Tell a node how far the archive has come. Returns its answer as JSON (``docs/format/archive.md``).

    Raises: Refused, NotNow, NodeUnreachable.
    """
    code, text = _request("POST", address, "/archive", timeout_s, msgspec.json.encode(archived))
    _check_done(address, code, text)
    return text


def _check_done(address: str, code: int, text: str) -> None:
    if code == 200:
        return
    try:
        why = _ANSWER.decode(text).error
    except msgspec.DecodeError:
        raise Refused(f"{address}: {code} {text.strip()}") from None
    if code in (409, 503, 504):
        raise NotNow(why)
    raise Refused(why)


def send_seed(address: str, pieces: Iterable[bytes], size_bytes: int, timeout_s: float) -> str:
    """Send the graph with which a new database will begin, and return the id that the node gives it.

    Without any bytes, this only checks that the user may send one.

    Raises: Refused, NodeUnreachable.
    """
    code, text = _request("POST", address, "/seed", timeout_s, pieces, size_bytes)
    try:
        answer = _ANSWER.decode(text)
    except msgspec.DecodeError:
        raise Refused(f"{address}: {code} {text.strip()}") from None
    if code != 200:
        raise Refused(f"{address}: {answer.error}")
    return answer.seed


@dataclass(frozen=True)
class DatabaseCopy:
    """The copy of a database while a node sends it (``docs/format/cluster_backup.md``)."""

    #: None for a running database. For a stopped one: term, leader and index of its last entry, or ``()``.
    last_entry: tuple[int, ...] | None
    #: Raises NodeUnreachable. It may also end early without an error.
    pieces: Iterator[bytes]
    #: For a running database: when its last transaction was committed, in microseconds since 1970.
    commit_us: int | None = None


@contextmanager
def open_copy(
    address: str, database: str, group: int, timeout_s: float, after: int | None = None
) -> Iterator[DatabaseCopy | None]:
    """Ask a node for its copy of a database, or for the transactions ``after`` a number. Gives None if it has none.

    Raises:
        Refused: the user lacks the privilege BACKUP.
        DatabaseGone: the database no longer has this Raft group.
        NotNow: the node cannot send its copy at present.
        NodeUnreachable: the node does not answer.
    """

    def pieces() -> Iterator[bytes]:
        with _reporting_failures(address):
            while piece := response.read(PIECE_BYTES):
                yield piece

    named = f"{quote(database)}/{group}"
    path = f"/backup/{named}" if after is None else f"/history/{named}/{after}"
    with _response("POST", address, path, timeout_s) as response:
        if response.status == 200:
            last = response.getheader("X-Samyama-Last-Entry")
            commit_us = response.getheader("X-Samyama-Commit-Time")
            yield DatabaseCopy(
                None if last is None else tuple(map(int, filter(None, last.split("/")))),
                pieces(),
                None if commit_us is None else int(commit_us),
            )
            return
        why = _text(address, response).strip()
        try:
            why, is_of_route = _ANSWER.decode(why).error, True
        except msgspec.DecodeError:
            is_of_route = False
        if response.status == 404 and is_of_route:
            yield None
        elif response.status == 410:
            raise DatabaseGone(database)
        else:
            raise (NotNow if response.status >= 500 else Refused)(f"{address}: {why}")

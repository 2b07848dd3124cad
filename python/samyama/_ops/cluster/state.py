"""Collects the status of every member of a cluster, starting from any of them."""

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

import msgspec

from samyama._client.admin import Admin
from samyama._client.login import Login
from samyama._client.status import NodeStatus
from samyama.errors import SamyamaError, Unreachable

__all__ = ["NodeResponse", "ClusterState", "fetch_state"]

_MAX_CONCURRENT_REQUESTS = 16
HTTPS = "https://"


class NodeResponse(msgspec.Struct, frozen=True, kw_only=True):
    """One node's status or error. After an error, ``id`` is known only if another member reported it."""

    http: str
    id: int | None
    status: NodeStatus | None
    error: str | None = None


class ClusterState(msgspec.Struct, frozen=True, kw_only=True):
    """The responses of all nodes, sorted by id, with unknown ids last."""

    responses: list[NodeResponse]

    def require_response(self) -> NodeStatus:
        """Return :attr:`newest`. Raises: Unreachable: no node responded that knows the cluster."""
        if self.newest is None:
            hint = "no node responds; expected HTTP addresses (listen.http)"
            raise Unreachable(
                "\n".join([*(str(response.error) for response in self.responses), hint])
            )
        if not self.newest.members:
            raise Unreachable(
                f"node {self.newest.id} is waiting to be added to its cluster: give the address of a member"
            )
        return self.newest

    @property
    def statuses(self) -> list[NodeStatus]:
        """The statuses of the nodes that responded."""
        return [response.status for response in self.responses if response.status is not None]

    @property
    def leader(self) -> NodeStatus | None:
        """The status of the ``system`` leader with the highest term."""
        leading = [status for status in self.statuses if status.role == "leader"]
        return max(leading, key=lambda status: status.term, default=None)

    @property
    def newest(self) -> NodeStatus | None:
        """The status of the most up-to-date node."""
        return self.leader or max(
            self.statuses, key=lambda status: (status.term, status.last_log_index), default=None
        )

    @property
    def version(self) -> int | None:
        """The cluster version, which decides the formats and features that the nodes may write."""
        members = [status for status in self.statuses if status.membership_state == "member"]
        return max((status.cluster_version for status in members or self.statuses), default=None)

    @property
    def outdated(self) -> list[NodeStatus]:
        """The nodes that are locked out, because their release does not support the cluster version."""
        return [node for node in self.statuses if node.cluster_version_max < (self.version or 0)]

    @property
    def can_finalize(self) -> bool:
        """Whether every member responds, and supports a newer cluster version."""
        return all(
            response.status and response.status.cluster_version_max > (self.version or 0)
            for response in self.responses
        )

    @property
    def addresses(self) -> dict[int, str]:
        """The HTTP addresses at which nodes responded, by their ids."""
        return {a.status.id: a.http for a in self.responses if a.status is not None}


def fetch_state(addresses: Sequence[str], login: Login, timeout_s: float = 2.0) -> ClusterState:
    """Query the given addresses, and every member that they name, over TLS if any address uses it.

    Raises: AuthError: the login was rejected, after a single attempt.
    """
    scheme = HTTPS if any(address.startswith(HTTPS) for address in addresses) else ""
    responses: dict[str, NodeResponse] = {}
    known: dict[str, int] = {}
    logged_in = False

    def query(address: str) -> NodeResponse:
        try:
            status = Admin(address, login).status(timeout_s)
        except SamyamaError as error:
            # If another member has accepted the login, this one is merely behind.
            if not logged_in and not error.retryable:
                raise
            return NodeResponse(http=address, id=None, status=None, error=str(error))
        return NodeResponse(http=address, id=status.id, status=status)

    with ThreadPoolExecutor(_MAX_CONCURRENT_REQUESTS) as threads:
        while pending := [
            http for http in dict.fromkeys([*addresses, *known]) if http not in responses
        ]:
            for response in list(threads.map(query, pending if logged_in else pending[:1])):
                responses[response.http] = response
                if status := response.status:
                    # A node that waits to join or to form a cluster does not check logins.
                    logged_in |= status.membership_state != "waiting" and status.is_initialized
                    known |= {
                        scheme + member.http: member.id for member in status.members if member.http
                    }
    named = [
        msgspec.structs.replace(a, id=known.get(a.http)) if a.status is None else a
        for a in responses.values()
    ]
    return ClusterState(
        responses=sorted(_deduplicate(named), key=lambda a: (a.id is None, a.id or 0, a.http))
    )


def _deduplicate(responses: list[NodeResponse]) -> list[NodeResponse]:
    """Keep one response per node, which may have been reached at two addresses, such as ``localhost``."""
    found: dict[tuple[str, int] | str, NodeResponse] = {}
    for response in responses:
        status = response.status
        key = response.http if status is None else (status.cluster_id, status.id)
        if status is not None and key in found:
            self_member = status.own_member
            if self_member is None or self_member.http != response.http.removeprefix(HTTPS):
                continue
        found[key] = response
    return list(found.values())

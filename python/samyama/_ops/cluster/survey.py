"""Asks every member of a cluster for its status, starting from one or more addresses."""

from __future__ import annotations

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

import msgspec

from samyama._client.admin import Admin
from samyama._client.login import Login
from samyama._client.status import NodeStatus
from samyama.errors import SamyamaError, Unreachable

__all__ = ["NodeAnswer", "Survey", "take_survey"]

#: How many nodes are asked at the same time, so that one that does not answer does not delay the
#: others.
ASKED_AT_ONCE = 16
HTTPS = "https://"


class NodeAnswer(msgspec.Struct, frozen=True, kw_only=True):
    """The answer of one address. If there was none, ``id`` is known only if another member named the address."""

    http: str
    id: int | None
    status: NodeStatus | None
    error: str | None = None


class Survey(msgspec.Struct, frozen=True, kw_only=True):
    """The answers of all nodes, sorted by id; nodes with an unknown id come last."""

    answers: list[NodeAnswer]

    def require_response(self) -> NodeStatus:
        """Return :attr:`newest`. Raises: Unreachable: no node responded."""
        if self.newest is None:
            hint = "no node answers; addresses are those of HTTP (listen.http)"
            raise Unreachable("\n".join([*(str(answer.error) for answer in self.answers), hint]))
        return self.newest

    @property
    def statuses(self) -> list[NodeStatus]:
        """The statuses of the nodes that answered."""
        return [answer.status for answer in self.answers if answer.status is not None]

    @property
    def leader(self) -> NodeStatus | None:
        """The status of the leader of ``system``; if several nodes claim to lead, of the one with the highest term."""
        leading = [status for status in self.statuses if status.role == "leader"]
        return max(leading, key=lambda status: status.term, default=None)

    @property
    def newest(self) -> NodeStatus | None:
        """The status of the best-informed node: the leader, or else the node with the newest log."""
        return self.leader or max(
            self.statuses, key=lambda status: (status.term, status.last_log_index), default=None
        )

    @property
    def addresses(self) -> dict[int, str]:
        """The HTTP addresses at which nodes answered, by their ids."""
        return {a.status.id: a.http for a in self.answers if a.status is not None}


def take_survey(addresses: Sequence[str], login: Login, timeout_s: float = 2.0) -> Survey:
    """Query the given addresses, and every member that they name, over TLS if any address uses it.

    Raises: AuthError: the login was rejected, after a single attempt.
    """
    scheme = HTTPS if any(address.startswith(HTTPS) for address in addresses) else ""
    answers: dict[str, NodeAnswer] = {}
    known: dict[str, int] = {}
    logged_in = False

    def query(address: str) -> NodeAnswer:
        try:
            status = Admin(address, login).status(timeout_s)
        except SamyamaError as error:
            # If another member has accepted the login, this one is merely behind.
            if not logged_in and not error.retryable:
                raise
            return NodeAnswer(http=address, id=None, status=None, error=str(error))
        return NodeAnswer(http=address, id=status.id, status=status)

    with ThreadPoolExecutor(ASKED_AT_ONCE) as threads:
        while pending := [
            http for http in dict.fromkeys([*addresses, *known]) if http not in answers
        ]:
            for answer in list(threads.map(query, pending if logged_in else pending[:1])):
                answers[answer.http] = answer
                if status := answer.status:
                    # A node that is waiting to be added does not check logins.
                    logged_in |= status.membership_state != "waiting"
                    known |= {
                        scheme + member.http: member.id for member in status.members if member.http
                    }
    named = [
        msgspec.structs.replace(a, id=known.get(a.http)) if a.status is None else a
        for a in answers.values()
    ]
    return Survey(answers=sorted(_once(named), key=lambda a: (a.id is None, a.id or 0, a.http)))


def _once(answers: list[NodeAnswer]) -> list[NodeAnswer]:
    """Keep one answer per node, if a node was reached under two addresses (``localhost`` and its real one)."""
    found: dict[tuple[str, int] | str, NodeAnswer] = {}
    for answer in answers:
        status = answer.status
        key = answer.http if status is None else (status.cluster_id, status.id)
        if status is not None and key in found:
            own = status.own_member
            if own is None or own.http != answer.http.removeprefix(HTTPS):
                continue
        found[key] = answer
    return list(found.values())

"""Adds, removes and replaces members of a running cluster, one safe step after the other.

A new node is already running and waits to be added (``samyama server --join``). It becomes a
learner, catches up by snapshot and log, and only then gets a vote. A change is complete when every
running database is on the nodes on which it should be. Each step is sent to the current leader of
``system`` and can be repeated safely. So if the leader changes, an answer is lost, or the command is
interrupted, running the same command again continues where the last one ended.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator, Sequence
from typing import TypeVar

import msgspec

from samyama._client.admin import Admin
from samyama._client.login import Login
from samyama._client.retry import Poll
from samyama._client.status import Follower, NodeStatus
from samyama._ops.cluster.databases import by_database
from samyama._ops.cluster.survey import Survey, take_survey
from samyama.errors import Rejected, Unavailable

__all__ = ["Members", "Progress", "add_member", "remove_member"]

#: A learner that lacks fewer entries than this counts as caught up here. The leader decides whether
#: it may vote.
_NEARLY = 1_000


class Progress(msgspec.Struct, frozen=True, kw_only=True):
    """How far a new copy has caught up. ``snapshot_bytes``: received and total, while it receives a snapshot."""

    database: str
    id: int
    applied: int
    last: int
    snapshot_bytes: tuple[int, int] | None


Tell = Callable[[Progress], None]
T = TypeVar("T")


class Members:
    """The members of one cluster, as the current leader of ``system`` reports them.

    Args:
        addresses: HTTP addresses; that of one member is enough.
        timeout_s: Limit for each step. It begins anew whenever a new copy makes progress.
        tell: Is called with that progress.
    """

    def __init__(
        self,
        addresses: Sequence[str],
        login: Login,
        timeout_s: float = 60.0,
        tell: Tell = lambda _: None,
    ) -> None:
        self.addresses = list(addresses)
        self._timeout_s = timeout_s
        self.login = login
        self._tell = tell

    def survey(self) -> tuple[Survey, NodeStatus]:
        """Return the answers of all members, and that of the leader.

        Raises: Unreachable: no node answers. Unavailable: there is no leader.
        """
        survey = take_survey(self.addresses, self.login)
        survey.require_response()
        self.addresses += [one for one in survey.addresses.values() if one not in self.addresses]
        if survey.leader is None:
            raise Unavailable("nobody leads now: a majority of the voters has to answer")
        return survey, survey.leader

    def step(self, name: str, body: dict[str, object]) -> None:
        """Ask the leader to take a step, again and again as long as it may still succeed.

        Raises: Rejected: the leader will not take it. TimeoutError: it was not taken in time.
        """
        self.retry(
            lambda survey, leader: Admin(survey.addresses[leader.id], self.login).change_membership(
                name, body
            )
        )

    def has(self, id: int) -> bool:
        """Return whether a node is a member.

        Raises: TimeoutError: no leader answered in time.
        """
        return self.retry(lambda _, leader: any(member.id == id for member in leader.members))

    def retry(
        self,
        work: Callable[[Survey, NodeStatus], T],
        advice: str = "Ask again with the same command",
    ) -> T:
        """Call ``work`` with a new survey and its leader, until it no longer raises Unavailable or Unreachable.

        Raises: TimeoutError: the time is up. The message ends with ``advice``.
        """
        best: dict[tuple[str, int], tuple[int, int]] = {}
        for _ in (poll := Poll(self._timeout_s)):
            try:
                survey, leader = self.survey()
                for copy in _catching_up(survey):
                    reached = (copy.applied, copy.snapshot_bytes[0] if copy.snapshot_bytes else -1)
                    if reached > best.get((copy.database, copy.id), (-1, -1)):
                        best[copy.database, copy.id] = reached
                        poll.reset()
                        self._tell(copy)
                return work(survey, leader)
            except Unavailable as error:
                reason = str(error)
        raise TimeoutError(f"not done within {self._timeout_s:g} s: {reason}. {advice}")


def add_member(members: Members, new: str, instead_of: int | None = None) -> NodeStatus:
    """Make the node that waits at HTTP address ``new`` a voter. It replaces member ``instead_of``, if that is given.

    Returns: the status of the new node.
    Raises:
        Unreachable: the new node does not answer.
        Rejected: the node cannot be added, or the cluster does not accept it.
        TimeoutError: the node does not catch up, or no majority answers.
    """
    node = Admin(new, members.login).status()
    take_survey(members.addresses, members.login).require_response()
    leader = members.retry(lambda _, leader: leader)
    _check_new(node, leader, new)
    ids = [member.id for member in leader.members]
    # If the new node is a member and the old one is not, an earlier command has already done this.
    if instead_of is not None and instead_of not in ids and node.id not in ids:
        raise Rejected(f"there is no node {instead_of}; members are {', '.join(map(str, ids))}")
    # The leader would refuse the last step, when the new node is a learner already.
    stopped = next((one.name for one in leader.listed if one.is_stopped), None)
    if instead_of in ids and stopped is not None:
        raise Rejected(
            f"the database {stopped} is stopped, and only a running one can leave a node:"
            f" START DATABASE {stopped} first, or drop it"
        )
    if not any(member.id == node.id and member.voter for member in leader.members):
        body = {"id": node.id, "peer": node.peer, "bolt": node.bolt, "http": node.http}
        members.step("add", body)
        _wait_until_caught_up(members, node.id)
    members.step("promote", {"id": node.id, "instead_of": instead_of})
    _wait_until_placed(members, node.id, "votes")
    return node


def remove_member(members: Members, id: int) -> None:
    """Remove a member. If it leads, it hands leadership over first.

    Raises:
        Rejected: there is no such member, or the remaining ones would not be a majority.
        TimeoutError: the member was not removed in time.
    """
    was_there = members.has(id)
    try:
        members.step("remove", {"id": id})
    except Rejected:
        # If the member was there and is gone now, an earlier request succeeded and its answer was
        # lost.
        if not was_there or members.has(id):
            raise
    _wait_until_placed(members, id, "is removed")


def _check_new(node: NodeStatus, leader: NodeStatus, address: str) -> None:
    way_out = (
        "start it with an empty directory and"
        f" `samyama server --id {leader.next_id} --join {leader.http or 'HOST:PORT'}`"
    )
    if node.cluster_id != leader.cluster_id:
        raise Rejected(
            f"node {node.id} at {address} belongs to cluster {node.cluster_id}, and this is {leader.cluster_id}:"
            f" {way_out}"
        )
    if node.membership_state == "removed":
        raise Rejected(
            f"node {node.id} was removed from this cluster, and ids are used once: {way_out}"
        )
    if any(member.id == node.id and member.voter for member in leader.members):
        if node.membership_state == "member":
            return
        raise Rejected(
            f"there is a member {node.id} already, and the node at {address} is another one: start it with an empty"
            f" directory and an id of {leader.next_id} or higher"
        )


def _catching_up(survey: Survey) -> Iterator[Progress]:
    """Yield the wanted copies without a vote that lack much of their leader's log, or that are not served yet."""
    for database in by_database(survey):
        if database.is_stopped or database.leader is None:
            continue
        last = database.copies[database.leader].last_log_index
        members = {member.id: member for member in database.members}
        for id in database.primaries + database.secondaries:
            if id in database.voters or id in database.quarantined:
                continue
            member = members.get(id, Follower(id=id))
            is_opening = id in survey.addresses and id not in database.copies
            if is_opening or not member.matched or last - member.matched > _NEARLY:
                yield Progress(
                    database=database.name,
                    id=id,
                    applied=member.matched or 0,
                    last=last,
                    snapshot_bytes=member.snapshot_bytes,
                )


def _check_caught_up(survey: Survey, leader: NodeStatus, nodes: Container[int]) -> None:
    if leader.is_placement_pending:
        raise Unavailable("the databases have not been placed on the present members yet")
    for copy in _catching_up(survey):
        if copy.id in nodes:
            raise Unavailable(f"the copy of {copy.database} on node {copy.id} does not catch up")


def _wait_until_caught_up(members: Members, id: int) -> None:
    def check(survey: Survey, leader: NodeStatus) -> None:
        if all(member.id != id for member in leader.members):
            raise Rejected(f"node {id} is no member any more: it was removed meanwhile")
        _check_caught_up(survey, leader, [id])

    members.retry(
        check,
        f"Node {id} is a learner: see its log, and whether all members reach its peer port; then ask again, or"
        " `samyama cluster remove` it",
    )


def _wait_until_placed(members: Members, id: int, state: str) -> None:
    """Wait for the databases after a change of node ``id``. Those that this node should have need a leader."""

    def check(survey: Survey, leader: NodeStatus) -> None:
        _check_caught_up(survey, leader, survey.addresses)
        for one in by_database(survey):
            if one.is_stopped:
                continue
            is_wanted = id in one.primaries + one.secondaries
            if one.leader is None and is_wanted:
                raise Unavailable(f"the database {one.name} has no leader")
            if one.is_moving or is_wanted != any(member.id == id for member in one.members):
                raise Unavailable(f"the database {one.name} is still being moved")
            if is_wanted and id in survey.addresses and id not in one.copies:
                raise Unavailable(f"node {id} does not serve the database {one.name}")

    members.retry(
        check, f"Node {id} {state}, and the cluster goes on by itself: see `samyama cluster status`"
    )

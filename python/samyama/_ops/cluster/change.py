"""Adds, removes and replaces members of a running cluster.

A new node (``samyama server --join``) becomes a learner, catches up, and is then promoted to voter. A change
is complete when every running database has its intended placement. Steps are idempotent and go to the current
leader of ``system``, so an interrupted command resumes when it is run again.
"""

import time
from collections.abc import Callable, Container, Iterator, Sequence

import msgspec

from samyama._client.admin import Admin
from samyama._client.login import Login
from samyama._client.retry import Poll
from samyama._client.status import MemberStatus, NodeStatus
from samyama._ops.cluster.databases import by_database
from samyama._ops.cluster.state import ClusterState, fetch_state
from samyama.errors import Rejected, Unavailable

__all__ = ["Members", "Progress", "add_member", "predecessors", "remove_member"]

#: A learner within this lag counts as caught up. The leader still decides whether to promote it.
_MAX_LAG_ENTRIES = 1_000
#: The reason for a wait is reported once it has lasted this long.
_QUIET_WAIT_S = 2


class Progress(msgspec.Struct, frozen=True, kw_only=True):
    """How far a new replica has caught up. ``snapshot_bytes`` is (received, total) during a snapshot transfer."""

    database: str
    id: int
    applied: int
    last: int
    snapshot_bytes: tuple[int, int] | None


OnProgress = Callable[[Progress | str], None]


class Members:
    """The members of one cluster, as the current leader of ``system`` reports them.

    Args:
        addresses: The HTTP address of at least one member.
        login: Used for every request.
        timeout_s: The limit for each step. It restarts whenever a new replica makes progress.
        on_progress: Receives that progress, or the reason for waiting without any.
    """

    def __init__(
        self,
        addresses: Sequence[str],
        login: Login,
        timeout_s: float = 60.0,
        on_progress: OnProgress = lambda _: None,
    ) -> None:
        self.addresses = list(addresses)
        self._timeout_s = timeout_s
        self.login = login
        self._on_progress = on_progress

    def state(self) -> tuple[ClusterState, NodeStatus]:
        """Return the cluster state and the leader's status. Raises: Unavailable."""
        state = fetch_state(self.addresses, self.login)
        state.require_response()
        self.addresses += [http for http in state.addresses.values() if http not in self.addresses]
        if state.leader is None:
            raise Unavailable("there is no leader: a majority of the voters must be reachable")
        return state, state.leader

    def leader(self) -> NodeStatus:
        """Wait for a leader, unless no member responds. Raises: Unreachable, TimeoutError."""
        fetch_state(self.addresses, self.login).require_response()
        return self.wait_for(lambda _, leader: leader)

    def step(self, name: str, body: dict[str, object]) -> None:
        """Apply one membership step. Raises: Rejected, TimeoutError."""

        def request(state: ClusterState, leader: NodeStatus) -> None:
            _check_movable(state, body["id"] if name == "remove" else body.get("instead_of"))
            Admin(state.addresses[leader.id], self.login).change_membership(name, body)

        self.wait_for(request)

    def has(self, id: int) -> bool:
        """Return whether a node is a member. Raises: TimeoutError."""
        return self.wait_for(lambda _, leader: any(member.id == id for member in leader.members))

    def wait_for[T](
        self,
        work: Callable[[ClusterState, NodeStatus], T],
        advice: str = "Run the same command again",
    ) -> T:
        """Call ``work`` with fresh cluster state until it stops raising Unavailable. Raises: TimeoutError."""
        best: dict[tuple[str, int], tuple[int, int]] = {}
        progressed_at = time.monotonic()
        for _ in (poll := Poll(self._timeout_s)):
            try:
                state, leader = self.state()
                for replica in _lagging_replicas(state):
                    reached = (
                        replica.applied,
                        replica.snapshot_bytes[0] if replica.snapshot_bytes else -1,
                    )
                    if reached > best.get((replica.database, replica.id), (0, -1)):
                        best[replica.database, replica.id] = reached
                        poll.reset()
                        progressed_at = time.monotonic()
                        self._on_progress(replica)
                return work(state, leader)
            except Unavailable as error:
                reason = str(error)
            if time.monotonic() - progressed_at > _QUIET_WAIT_S:
                self._on_progress(f"waiting: {reason}")
        raise TimeoutError(f"not done within {self._timeout_s:g} s: {reason}. {advice}")


def add_member(members: Members, new: str, instead_of: int | None = None) -> NodeStatus:
    """Add the node at HTTP address ``new`` as a voter, optionally replacing a member, and return its status.

    Raises: Unreachable, Rejected, TimeoutError.
    """
    node = Admin(new, members.login).status()
    leader = members.leader()
    _check_new(node, leader, new)
    ids = [member.id for member in leader.members]
    # If the new node is a member and the old one is not, an earlier command has already done this.
    if instead_of is not None and instead_of not in ids and node.id not in ids:
        raise Rejected(f"there is no node {instead_of}; members are {', '.join(map(str, ids))}")
    voters = {member.id: member for member in leader.members if member.voter}
    if node.id in voters and instead_of in voters:
        _check_resumable(voters[instead_of], voters[node.id], len(voters))
    # Fail early: the leader would only reject the last step, leaving the new node a learner.
    stopped = next((entry.name for entry in leader.placements if entry.is_stopped), None)
    if instead_of in ids and stopped is not None:
        raise Rejected(
            f"database {stopped} is stopped, and only a running database can be moved:"
            f" START DATABASE {stopped} first, or drop it"
        )
    if node.id not in voters:
        body = {"id": node.id, "peer": node.peer, "bolt": node.bolt, "http": node.http}
        members.step("add", body)
        _wait_until_caught_up(members, node.id)
    members.step("promote", {"id": node.id, "instead_of": instead_of})
    _wait_until_placed(members, node.id, "is a voter")
    return node


def predecessors(members: Members, new: str) -> list[int]:
    """Return the other members whose peer address the node at ``new`` has, oldest first.

    Raises: Unreachable, Rejected, TimeoutError.
    """
    node = Admin(new, members.login).status()
    same = [member.id for member in members.leader().members if member.peer == node.peer]
    if not same:
        raise Rejected(f"no member has the peer address {node.peer}: give the id of the old member")
    return sorted(id for id in same if id != node.id)


def remove_member(members: Members, id: int) -> None:
    """Remove a member. If it leads, it transfers leadership first.

    Raises:
        Rejected: there is no such member, or the remaining ones would not be a majority.
        TimeoutError: the member was not removed in time.
    """
    was_member = members.has(id)
    try:
        members.step("remove", {"id": id})
    except Rejected:
        # If the member has disappeared, an earlier request succeeded but its response was lost.
        if not was_member or members.has(id):
            raise
    _wait_until_placed(members, id, "is removed")


def _check_new(node: NodeStatus, leader: NodeStatus, address: str) -> None:
    advice = (
        "start it with an empty directory and"
        f" `samyama server --id {leader.next_id} --join {leader.http or 'HOST:PORT'}`"
    )
    if node.cluster_id != leader.cluster_id:
        raise Rejected(
            f"node {node.id} at {address} belongs to cluster {node.cluster_id}, and this is {leader.cluster_id}:"
            f" {advice}"
        )
    if node.membership_state == "removed":
        raise Rejected(
            f"node {node.id} was removed from this cluster, and ids cannot be reused: {advice}"
        )
    if any(member.id == node.id and member.voter for member in leader.members):
        if node.membership_state == "member":
            return
        raise Rejected(
            f"member {node.id} already exists, and {address} is a different node: start it with an empty"
            f" directory and an id of {leader.next_id} or higher"
        )


def _check_resumable(old: MemberStatus, new: MemberStatus, voters: int) -> None:
    """Both nodes vote: either a replacement was interrupted, or the command names the wrong node."""
    # Removing one of an even number of voters costs no fault tolerance.
    if old.id >= new.id or (old.peer != new.peer and voters % 2):
        raise Rejected(
            f"node {new.id} is a voter already, so no node would take the place of node {old.id}:"
            f" give the address of the new node, or run `samyama cluster remove {old.id}`"
        )


def _check_movable(state: ClusterState, leaving: object) -> None:
    for database in by_database(state):
        if (
            leaving in database.voters
            and not database.is_stopped
            and not database.has_quorum
            and leaving not in state.addresses
        ):
            raise Unavailable(
                f"{database.name} has lost its quorum, so it cannot move off node {leaving}: restart its primaries,"
                f" run `samyama cluster promote {database.name}`, or drop it"
            )


def _lagging_replicas(state: ClusterState) -> Iterator[Progress]:
    """Yield the non-voting replicas that are far behind their leader, or not serving yet."""
    for database in by_database(state):
        if database.is_stopped or database.leader is None:
            continue
        last = database.replicas[database.leader].last_log_index
        members = {member.id: member for member in database.members}
        for id in database.primaries + database.secondaries:
            if id in database.voters or id in database.quarantined:
                continue
            member = members.get(id, MemberStatus(id=id))
            is_opening = id in state.addresses and id not in database.replicas
            if is_opening or not member.matched or last - member.matched > _MAX_LAG_ENTRIES:
                yield Progress(
                    database=database.name,
                    id=id,
                    applied=member.matched or 0,
                    last=last,
                    snapshot_bytes=member.snapshot_bytes,
                )


def _check_caught_up(state: ClusterState, leader: NodeStatus, nodes: Container[int]) -> None:
    if not leader.is_initialized:
        raise Unavailable("not all initial members have connected to each other")
    if leader.is_placement_pending:
        raise Unavailable("database placement is pending")
    for replica in _lagging_replicas(state):
        if replica.id in nodes:
            raise Unavailable(
                f"the replica of {replica.database} on node {replica.id} is not catching up"
            )


def _wait_until_caught_up(members: Members, id: int) -> None:
    def check(state: ClusterState, leader: NodeStatus) -> None:
        if all(member.id != id for member in leader.members):
            raise Rejected(f"node {id} was removed concurrently")
        # A new cluster has no placement until this node has replaced the member that it waits for.
        if leader.is_initialized:
            _check_caught_up(state, leader, [id])

    members.wait_for(
        check,
        f"Node {id} is a learner: check its log and that all members can reach its peer port; then retry, or"
        " `samyama cluster remove` it",
    )


def _wait_until_placed(members: Members, id: int, outcome: str) -> None:
    """Wait until all databases have moved to or from node ``id``, and those that it hosts have a leader."""

    def check(state: ClusterState, leader: NodeStatus) -> None:
        _check_caught_up(state, leader, state.addresses)
        for database in by_database(state):
            if database.is_stopped:
                continue
            is_assigned = id in database.primaries + database.secondaries
            if database.leader is None and is_assigned:
                raise Unavailable(f"the database {database.name} has no leader")
            is_moving = database.is_moving and not database.awaits_only_absent(
                [*state.addresses, id]
            )
            if is_moving or is_assigned != any(member.id == id for member in database.members):
                raise Unavailable(f"the database {database.name} is still being moved")
            if is_assigned and id in state.addresses and id not in database.replicas:
                raise Unavailable(f"node {id} does not serve the database {database.name}")

    members.wait_for(
        check,
        f"Node {id} {outcome}, and the change continues in the background: see `samyama cluster status`",
    )

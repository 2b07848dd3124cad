"""The placement policy: which members host each database, and which one should lead it.

It is a pure function. ``crates/raft/src/replicas`` moves the replicas, and is safe whatever the policy returns.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field


@dataclass
class Placement:
    """A database's voting members, non-voting members, and preferred leader."""

    primaries: list[int] = field(default_factory=list)
    secondaries: list[int] = field(default_factory=list)
    leader: int | None = None


@dataclass(frozen=True)
class PlacementRequest:
    """A database's requested replica counts and current placement. None means as many as possible."""

    primaries: int | None
    secondaries: int | None
    current: Placement


def place(
    requests: Sequence[PlacementRequest],
    members: Mapping[int, bool],
    new_voters: Set[int] = frozenset(),
    down: Set[int] = frozenset(),
) -> list[Placement]:
    """Returns a placement for each database, given oldest first. ``members`` maps each id to whether it votes.

    A replica stays where it is unless its member cannot host it, or one of ``new_voters`` has less than its share. A
    new replica goes to the member with the fewest, and to one that is ``down`` only if there is no other.

    Examples:
        >>> place([PlacementRequest(2, 0, Placement([1, 3]))], {1: True, 2: True, 3: False})
        [Placement(primaries=[1, 2], secondaries=[], leader=None)]
    """
    voters = [member for member, votes in members.items() if votes]
    replica_counts = Counter(
        id for request in requests for id in request.current.primaries + request.current.secondaries
    )

    def best(
        candidates: Iterable[int], count: int | None, first: list[int], then: list[int]
    ) -> list[int]:
        ranked = sorted(
            candidates,
            key=lambda id: (id not in first, id not in then, id in down, replica_counts[id], id),
        )
        return sorted(ranked[:count])

    placements = []
    for request in requests:
        old = request.current
        replica_counts.subtract(old.primaries + old.secondaries)
        primaries = best(voters, request.primaries, old.primaries, old.secondaries)
        secondaries = best(
            members.keys() - primaries, request.secondaries, old.secondaries, old.primaries
        )
        replica_counts.update(primaries + secondaries)
        placements.append(Placement(primaries, secondaries, None if new_voters else old.leader))
    for voter in sorted(new_voters):
        _rebalance_onto(voter, placements, replica_counts)
    _choose_leaders(placements)
    return placements


def _rebalance_onto(voter: int, placed: list[Placement], counts: Counter[int]) -> None:
    """Moves primaries from the most loaded members to a new voter, until it is within one replica of them."""
    while movable := [
        (candidate, member)
        for candidate in placed
        if voter not in candidate.primaries + candidate.secondaries
        for member in candidate.primaries
        if counts[member] > counts[voter] + 1
    ]:
        placement, most_loaded = max(movable, key=lambda pair: counts[pair[1]])
        placement.primaries = sorted({*placement.primaries, voter} - {most_loaded})
        counts.update({voter: 1, most_loaded: -1})


def _choose_leaders(placed: list[Placement]) -> None:
    """Balances the leaders. The oldest database gets none, so a single-database cluster never moves its leader on its
    own.
    """
    for age, placement in enumerate(placed):
        if age == 0 or placement.leader not in placement.primaries:
            placement.leader = None
    leader_counts = Counter(placement.leader for placement in placed)
    for placement in placed[1:]:
        if placement.leader is None:
            placement.leader = min(placement.primaries, key=lambda id: (leader_counts[id], -id))
            leader_counts[placement.leader] += 1

"""The placement policy: which members keep each database, and which one should lead it.

It is a pure function. ``crates/raft/src/replicas`` moves the replicas, and is safe whatever the policy returns.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field


@dataclass
class Placement:
    """The members that vote in a database, those that only keep a copy, and the one that should lead."""

    primaries: list[int] = field(default_factory=list)
    secondaries: list[int] = field(default_factory=list)
    leader: int | None = None


@dataclass(frozen=True)
class Demand:
    """How many copies a database wants, and where it is. None stands for as many as there can be."""

    primaries: int | None
    secondaries: int | None
    present: Placement


def place(
    demands: Sequence[Demand], members: Mapping[int, bool], new_voters: Set[int] = frozenset()
) -> list[Placement]:
    """Returns a placement for each database, which are given oldest first. ``members`` says whether each one votes.

    A copy stays where it is unless its member cannot keep it, or one of ``new_voters`` has less than its share. A new
    copy goes to the member with the fewest.

    Examples:
        >>> place([Demand(2, 0, Placement([1, 3]))], {1: True, 2: True, 3: False})
        [Placement(primaries=[1, 2], secondaries=[], leader=None)]
    """
    voters = [member for member, votes in members.items() if votes]
    copies = Counter(
        id for one in demands for id in one.present.primaries + one.present.secondaries
    )

    def best(
        candidates: Iterable[int], count: int | None, first: list[int], then: list[int]
    ) -> list[int]:
        ranked = sorted(
            candidates, key=lambda id: (id not in first, id not in then, copies[id], id)
        )
        return sorted(ranked[:count])

    placed = []
    for demand in demands:
        old = demand.present
        copies.subtract(old.primaries + old.secondaries)
        primaries = best(voters, demand.primaries, old.primaries, old.secondaries)
        secondaries = best(
            members.keys() - primaries, demand.secondaries, old.secondaries, old.primaries
        )
        copies.update(primaries + secondaries)
        placed.append(Placement(primaries, secondaries, None if new_voters else old.leader))
    for voter in sorted(new_voters):
        _give_share(voter, placed, copies)
    _choose_leaders(placed)
    return placed


def _give_share(voter: int, placed: list[Placement], copies: Counter[int]) -> None:
    """Moves primaries from the fullest members to a new voter, until it has at most one copy less than they have."""
    while movable := [
        (one, member)
        for one in placed
        if voter not in one.primaries + one.secondaries
        for member in one.primaries
        if copies[member] > copies[voter] + 1
    ]:
        placement, fullest = max(movable, key=lambda pair: copies[pair[1]])
        placement.primaries = sorted({*placement.primaries, voter} - {fullest})
        copies.update({voter: 1, fullest: -1})


def _choose_leaders(placed: list[Placement]) -> None:
    """Spreads the leaders. The oldest database gets none, so that a cluster with one never moves its leader unasked."""
    for age, one in enumerate(placed):
        if age == 0 or one.leader not in one.primaries:
            one.leader = None
    led = Counter(one.leader for one in placed)
    for one in placed[1:]:
        if one.leader is None:
            one.leader = min(one.primaries, key=lambda id: (led[id], -id))
            led[one.leader] += 1

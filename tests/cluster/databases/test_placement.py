"""The placement policy is a pure function, so it is tested on many membership histories."""

from collections import Counter
from dataclasses import replace
from random import Random

from samyama._engine.admin.placement import Placement, PlacementRequest, place


def replicas(placement: Placement) -> set[int]:
    return {*placement.primaries, *placement.secondaries}


def rebalance(
    requests: list[PlacementRequest], members: dict[int, bool], new: set[int]
) -> list[PlacementRequest]:
    return [
        replace(request, current=placement)
        for request, placement in zip(requests, place(requests, members, new), strict=True)
    ]


def test_only_the_replicas_of_a_leaving_member_move_and_only_a_new_member_gets_others() -> None:
    for seed in range(300):
        random = Random(seed)
        members = dict.fromkeys(range(1, random.randint(6, 9)), True)
        requests = [
            PlacementRequest(random.randint(1, 3), random.randint(0, 1), Placement())
            for _ in range(random.randint(1, 20))
        ]
        first = rebalance(requests, members, set())
        load = Counter(id for entry in first for id in replicas(entry.current))
        assert max(load.values()) - min(load[id] for id in members) <= 1
        assert rebalance(first, members, set()) == first

        grown = rebalance(first, members | {99: True}, {99})
        del members[leaving := random.choice(list(members))]
        shrunk = rebalance(first, members, set())
        for before, larger, smaller in zip(first, grown, shrunk, strict=True):
            assert replicas(larger.current) - replicas(before.current) <= {99}
            assert replicas(before.current) - replicas(smaller.current) == replicas(
                before.current
            ) & {leaving}
            for placement in (larger.current, smaller.current):
                assert (
                    len(placement.primaries),
                    len(replicas(placement)) - len(placement.primaries),
                ) == (
                    before.primaries,
                    before.secondaries,
                )
                assert placement.leader in (None, *placement.primaries)


def test_a_new_voter_gets_its_share_of_replicas_and_leaders() -> None:
    first = rebalance(
        [PlacementRequest(1, 0, Placement())] * 12, dict.fromkeys([1, 2, 3], True), set()
    )
    grown = place(first, dict.fromkeys([1, 2, 3, 4], True), {4})
    assert Counter(entry.primaries[0] for entry in grown) == dict.fromkeys([1, 2, 3, 4], 3)
    everywhere = place(
        [PlacementRequest(None, None, Placement())] * 7, {1: True, 2: True, 3: True, 4: False}
    )
    assert Counter(entry.leader for entry in everywhere) == {None: 1, 1: 2, 2: 2, 3: 2}
    assert all(entry.secondaries == [4] for entry in everywhere)

"""The placement policy is a pure function, so it is tried on many histories of a cluster."""

from collections import Counter
from dataclasses import replace
from random import Random

from samyama._engine.admin.placement import Demand, Placement, place


def copies(placement: Placement) -> set[int]:
    return {*placement.primaries, *placement.secondaries}


def placed_again(demands: list[Demand], members: dict[int, bool], new: set[int]) -> list[Demand]:
    return [
        replace(one, present=now)
        for one, now in zip(demands, place(demands, members, new), strict=True)
    ]


def test_only_the_copies_of_a_leaving_member_move_and_only_a_new_member_gets_others() -> None:
    for seed in range(300):
        random = Random(seed)
        members = dict.fromkeys(range(1, random.randint(6, 9)), True)
        wishes = [
            Demand(random.randint(1, 3), random.randint(0, 1), Placement())
            for _ in range(random.randint(1, 20))
        ]
        first = placed_again(wishes, members, set())
        load = Counter(id for one in first for id in copies(one.present))
        assert max(load.values()) - min(load[id] for id in members) <= 1
        assert placed_again(first, members, set()) == first

        grown = placed_again(first, members | {99: True}, {99})
        del members[leaving := random.choice(list(members))]
        shrunk = placed_again(first, members, set())
        for before, larger, smaller in zip(first, grown, shrunk, strict=True):
            assert copies(larger.present) - copies(before.present) <= {99}
            assert copies(before.present) - copies(smaller.present) == copies(before.present) & {
                leaving
            }
            for now in (larger.present, smaller.present):
                assert (len(now.primaries), len(copies(now)) - len(now.primaries)) == (
                    before.primaries,
                    before.secondaries,
                )
                assert now.leader in (None, *now.primaries)


def test_a_new_voter_gets_its_share_of_copies_and_leaders() -> None:
    first = placed_again([Demand(1, 0, Placement())] * 12, dict.fromkeys([1, 2, 3], True), set())
    grown = place(first, dict.fromkeys([1, 2, 3, 4], True), {4})
    assert Counter(one.primaries[0] for one in grown) == dict.fromkeys([1, 2, 3, 4], 3)
    everywhere = place([Demand(None, None, Placement())] * 7, {1: True, 2: True, 3: True, 4: False})
    assert Counter(one.leader for one in everywhere) == {None: 1, 1: 2, 2: 2, 3: 2}
    assert all(one.secondaries == [4] for one in everywhere)

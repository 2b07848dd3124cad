"""A short run of ``make long NAME=campaign``, and tests of its model and shrinker."""

from dataclasses import replace
from pathlib import Path

import pytest
from tests.long.campaign.model import Batch, Database, Write
from tests.long.campaign.plan import Plan, draw_plan
from tests.long.campaign.play import Result, play, shrink
from tests.long.campaign.registry import operations

#: These take seconds each, or need another engine.
EXCLUDED = {"use_many_keys", "fill_a_disk", "write_large"}


@pytest.mark.cluster
@pytest.mark.parametrize(
    ("nodes", "kinds"),
    [
        (1, ("writes", "clients", "aliases", "schema", "keys", "accounts")),
        (3, ("writes", "databases", "network")),
    ],
)
def test_a_short_run_has_no_findings(nodes: int, kinds: tuple[str, ...], tmp_path: Path) -> None:
    """The steps do not come from a seed, so that they stay the same when an operation is added elsewhere."""
    names = [
        operation.name
        for kind in kinds
        for operation in operations().values()
        if operation.kind == kind
    ]
    names = ["create_database", "fill_every_database", *names, "kill_or_stop", "write_pipelined"]
    steps = [(name, seed) for seed, name in enumerate(names) if name not in EXCLUDED]
    result = play(
        Plan(0, nodes, {"raft.snapshot_log_entries": 20}, steps), tmp_path, is_verbose=True
    )
    assert not result.kind, result.finding
    assert len(result.executed) > len(steps) / 2, "most steps were skipped"


def test_plans_are_deterministic_and_cover_every_operation() -> None:
    plans = [draw_plan(seed) for seed in range(200)]
    assert plans[7] == draw_plan(7)
    assert {name for plan in plans for name, _ in plan.steps} == operations().keys()


def test_the_model_allows_only_the_reported_outcome() -> None:
    database = Database("films")
    write = Write(database, 7, None, Batch(nodes=2, characters=5), "", {})
    actual = {
        "absent": [],
        "there": [[7, 2, 5, 0, 2]],
        "twice": [[7, 4, 5, 0, 4]],
        "in part": [[7, 2, 5, 0, 1]],
        "with a phantom": [[7, 2, 5, 0, 2], [8, 2, 5, 0, 2]],
    }
    expected = {"acknowledged": ["there"], "rejected": ["absent"], "unknown": ["absent", "there"]}
    for outcome, allowed in expected.items():
        write.record(outcome)
        assert [
            name for name, rows in actual.items() if not any(database.differences(rows))
        ] == allowed


def test_a_finding_shrinks_to_a_minimal_plan() -> None:
    steps = [(name, 0) for name in "abcdefghijk"]

    def attempt(plan: Plan) -> Result:
        is_found = {("c", 0), ("h", 0)} <= {*plan.steps} and "x" in plan.settings and plan.nodes > 1
        return Result(plan, steps_started=len(plan.steps), kind="lost" if is_found else "another")

    large = Plan(1, 5, {"x": 1, "y": 2}, steps)
    small = replace(large, nodes=3, settings={"x": 1}, steps=[("c", 0), ("h", 0)])
    assert shrink(attempt(large), attempt, 60).plan == small

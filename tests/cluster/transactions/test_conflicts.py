"""Checks the conflict matrix against a golden file. No true conflict may be missed."""

from pathlib import Path

import pytest
from tests.cluster.transactions.conflicts import table

from samyama._engine.config.schema import Limits

GOLDEN_FILE = Path(__file__).with_name("conflicts.txt")


def test_no_conflict_is_missed_and_few_aborts_are_spurious(
    update: bool,
) -> None:
    actual = table(Limits())
    if update:
        GOLDEN_FILE.write_text(actual, encoding="utf-8")
    assert actual == GOLDEN_FILE.read_text(encoding="utf-8")


@pytest.mark.long
def test_comparing_snapshots_finds_the_conflicts_of_the_validation_log() -> None:
    compared = table(Limits(validation_log_bytes_max=0))
    precise = GOLDEN_FILE.read_text(encoding="utf-8")
    assert compared.replace("~", ".") == precise.replace("~", ".")
    assert compared.count("~") <= precise.count("~")


@pytest.mark.long
def test_promoted_read_sets_miss_no_conflict_and_do_not_cover_everything() -> None:
    coarse = table(Limits(read_set_entries_max=2), "CYPHER runtime=pipelined ")
    precise = GOLDEN_FILE.read_text(encoding="utf-8")
    assert coarse.replace("~", ".") == precise.replace("~", ".")
    assert precise.count("~") < coarse.count("~") < precise.count(".") / 2

"""The plans that the simulator embeds for its clients.

``crates/sim/plans/NAME.plan`` is compiled from ``NAME.cypher``; ``--update`` regenerates it. With a stale plan, the
simulator would not test what is shipped.
"""

from pathlib import Path

import pytest
from tests.support.paths import ROOT

from samyama._cypher import plan
from samyama._cypher.catalog import Catalog, IndexInfo
from samyama._cypher.compile import compile_plan

PLANS = ROOT / "crates/sim/plans"

#: Every simulation starts with one constraint and its backing index.
CATALOG = Catalog(
    labels={"Register": 8},
    keys=["key", "value"],
    indexes=[
        IndexInfo("register_key", "node", "Register", ["key"], unique=True, entries=8, distinct=8)
    ],
)


def query_files() -> list[Path]:
    return sorted(PLANS.glob("*.cypher"))


@pytest.mark.parametrize("path", query_files(), ids=lambda path: path.stem)
def test_the_plan_is_up_to_date(path: Path, update: bool) -> None:
    compiled = plan.encode(compile_plan(path.read_text("utf-8").strip(), catalog=CATALOG))
    fixture = path.with_suffix(".plan")
    if update:
        fixture.write_bytes(compiled)
    assert fixture.exists(), f"{fixture.name} is missing: run this test with --update"
    assert fixture.read_bytes() == compiled, (
        f"{fixture.name} is out of date: run this test with --update"
    )


def test_every_plan_has_its_text_and_every_register_statement_uses_the_index() -> None:
    names = {path.stem for path in query_files()}
    assert {path.stem for path in PLANS.glob("*.plan")} == names
    for name in ("get", "compare_and_set"):
        compiled = compile_plan(
            (PLANS / f"{name}.cypher").read_text("utf-8").strip(), catalog=CATALOG
        )
        assert "IndexSeek" in repr(compiled), f"{name} scans instead of seeking"

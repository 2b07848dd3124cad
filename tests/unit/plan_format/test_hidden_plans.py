"""Plan fixtures for the executor's access control tests.

``crates/exec/tests/fixtures/hidden.cypher`` has one query per line, and ``hidden.plans`` beside it the plan of each,
as hexadecimal digits. ``crates/exec/tests/hidden.rs`` runs them. ``--update`` regenerates the plans.
"""

from tests.support.paths import ROOT

from samyama._cypher import plan
from samyama._cypher.catalog import Catalog, IndexInfo
from samyama._cypher.compile import compile_plan
from samyama._engine.procedures import built_in

QUERIES = ROOT / "crates/exec/tests/fixtures/hidden.cypher"
PLANS = QUERIES.with_suffix(".plans")

#: The parts of the test graph's catalogue that affect plans.
CATALOG = Catalog(
    nodes=5000,
    relationships=9000,
    labels={"Person": 4000, "Secret": 1000},
    types={"KNOWS": 6000, "OWNS": 3000},
    keys=["name", "salary", "about", "vector"],
    indexes=[
        IndexInfo("names", "node", "Person", ["name"], entries=4000, distinct=4000),
        IndexInfo("salaries", "node", "Person", ["salary"], entries=4000, distinct=400),
    ],
)


def test_the_plan_fixtures_are_up_to_date(update: bool) -> None:
    compiled = [
        compile_plan(text, catalog=CATALOG, registry=built_in())
        for text in QUERIES.read_text("utf-8").splitlines()
    ]
    if update:
        PLANS.write_text("".join(f"{plan.encode(query_plan).hex()}\n" for query_plan in compiled))
    fixture = PLANS.read_text().splitlines()
    assert fixture == [plan.encode(query_plan).hex() for query_plan in compiled], (
        "run this test with --update"
    )
    operators = " ".join(map(repr, compiled))
    for name in ("NodeIndexSeek", "CountStore", "ShortestPath", "VarLengthExpand"):
        assert name in operators, f"no query uses {name}"

"""A sample of ``make long NAME=execution-paths`` that covers each kind of path once."""

from collections.abc import Iterator

import pytest
from tests.cluster.equivalence.access import AccessPath
from tests.cluster.equivalence.compare import Comparison
from tests.cluster.equivalence.scripts import feature_scripts, generated_script

pytestmark = pytest.mark.cluster

SCRIPTS = {script.name: script for script in [generated_script(1), *feature_scripts()]}
SLICE = {
    "seed-1": [
        "use/pipelined/system-leader",
        "home/pipelined/system-leader",
        "composite/auto-commit/follower",
        "composite/transaction/leader",
    ],
    "call_in_transactions": ["alias/http/follower"],
    "constraints": ["name/transaction/follower"],
    "fulltext": ["alias/pipelined/follower"],
    "vector": ["name/auto-commit/follower"],
    "vector_type": ["name/http-transaction/follower", "composite/auto-commit/follower"],
    "schema_procedures": ["use/transaction/follower"],
    "roles": ["name/auto-commit/follower"],
}


@pytest.fixture(scope="module")
def comparison() -> Iterator[Comparison]:
    with Comparison() as comparison:
        yield comparison


@pytest.mark.parametrize("name", SLICE)
def test_a_script_matches_the_embedded_result(comparison: Comparison, name: str) -> None:
    paths = [AccessPath(*path.split("/")) for path in SLICE[name]]
    differences = list(comparison.differences(SCRIPTS[name], paths))
    assert not differences, "\n".join(map(str, differences))

"""Checks the reference interpreter against a fixed quarter of the openCypher TCK."""

import zlib

import pytest
from tests.embedded.tck.reference import Reference
from tests.embedded.tck.report import side_by_side
from tests.embedded.tck.runner import run_scenario
from tests.embedded.tck.suite import Scenario, SuiteMissing, find_suite

try:
    SUITE = find_suite()
except SuiteMissing as error:
    pytest.skip(str(error), allow_module_level=True)


def in_sample(scenario: Scenario) -> bool:
    return zlib.crc32(scenario.id.encode()) % 4 == 0 and not scenario.ignored


@pytest.mark.parametrize("folder", ["clauses", "expressions", "useCases"])
def test_the_reference_passes_the_sample(folder: str) -> None:
    failures = [
        side_by_side(scenario, result)
        for scenario in SUITE.scenarios(folder)
        if in_sample(scenario) and not (result := run_scenario(SUITE, scenario, Reference())).passed
    ]
    assert not failures, "\n\n".join(failures)

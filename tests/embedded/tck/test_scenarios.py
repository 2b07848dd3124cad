"""The whole openCypher TCK, including the scenario that it marks as ignored."""

import pytest
from tests.embedded.tck.embedded import Embedded
from tests.embedded.tck.report import side_by_side
from tests.embedded.tck.runner import run_scenario
from tests.embedded.tck.suite import SUITE_SIZE, Scenario, SuiteMissing, find_suite

try:
    SUITE = find_suite()
except SuiteMissing as error:
    pytest.skip(str(error), allow_module_level=True)

SCENARIOS = list(SUITE.scenarios())


def test_no_scenario_is_missing() -> None:
    assert len(SCENARIOS) == SUITE_SIZE


@pytest.mark.parametrize("scenario", SCENARIOS, ids=lambda scenario: scenario.id)
def test_scenario(scenario: Scenario) -> None:
    result = run_scenario(SUITE, scenario, Embedded())
    assert result.passed, side_by_side(scenario, result)

"""Runs every regression case on the engine and on the reference."""

import pytest
from tests.embedded.differential.render import table
from tests.embedded.regressions.cases import Regression, load_all

CASES = load_all()


def _to_param(case: Regression) -> object:
    marks = [pytest.mark.xfail(reason=case.open, strict=True)] if case.open else []
    return pytest.param(case, id=case.path.stem, marks=marks)


@pytest.mark.parametrize("case", [_to_param(case) for case in CASES])
def test_the_engine_returns_the_expected_result(case: Regression) -> None:
    difference = case.difference()
    assert difference is None, difference


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.path.stem)
def test_the_expected_result_matches_the_reference(case: Regression) -> None:
    assert table(case.reference(), ordered=case.query.ordered) == case.result

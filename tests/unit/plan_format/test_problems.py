"""Every GQL status that compilation can raise has its standard text in the Bolt server, which sends both."""

import re

from tests.support.paths import ROOT

from samyama._cypher import errors
from samyama._cypher.errors import Problem


def test_every_status_has_a_description() -> None:
    table = (ROOT / "crates" / "api" / "src" / "failure.rs").read_text("utf-8")
    described = set(re.findall(r'"([0-9A-Z]{5})",\s+"[a-z]', table))
    problems = {n: p for n, p in vars(errors).items() if isinstance(p, Problem)}
    assert len(problems) > 50
    assert {n: p.gql_status for n, p in problems.items() if p.gql_status not in described} == {}


def test_every_code_has_four_parts_and_a_tck_error_type() -> None:
    types = {"SyntaxError", "TypeError", "ProcedureError", "ParameterMissing"}
    for problem in (p for p in vars(errors).values() if isinstance(p, Problem)):
        assert len(problem.code.split(".")) == 4, problem
        assert problem.error_type in types, problem

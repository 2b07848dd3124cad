"""The trails of a pattern are its walks without a repeated relationship.

Its acyclic paths are its trails without a repeated node.
"""

from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import check_equivalent
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Queries, Query
from tests.support.generators.scope import Scope

__all__ = ["PathModes"]

_START = "MATCH walked = "


def _all_distinct(function: str) -> str:
    return f"FILTER all(x IN {function}(walked) WHERE single(y IN {function}(walked) WHERE x = y))"


class PathModes:
    name, weight = "path_modes", 4

    def make(self, choices: Choices) -> Query:
        path = Queries(choices).patterns.path(
            Scope(), set(), hops=choices.between(1, 3), named=False
        )
        return Query([_START + path, "RETURN walked"], {"walked": "path"})

    def run(self, harness: Harness, query: Query, choices: Choices) -> Violation | None:
        pattern, separator, _ = query.text.partition("\nRETURN walked")
        if not separator or not pattern.startswith(_START):
            raise Inconclusive
        path = pattern.removeprefix(_START)
        if choices.chance(50):
            walks = f"MATCH REPEATABLE ELEMENTS walked = {path}"
            return check_equivalent(
                harness, query, [f"{walks} {_all_distinct('relationships')} RETURN walked"]
            )
        acyclic = Query([f"{_START}ACYCLIC {path}", "RETURN walked"], query.columns)
        return check_equivalent(
            harness, acyclic, [f"{pattern} {_all_distinct('nodes')} RETURN walked"]
        )

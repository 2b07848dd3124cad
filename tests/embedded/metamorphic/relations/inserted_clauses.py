"""Pass-through clauses may be inserted anywhere: ``WITH *``, ``UNWIND [1] AS x`` with a new name,
``CALL (*) { RETURN 1 AS x }``, ``WITH * WHERE true``. (Dinkel; GRev.)"""

from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import check_equivalent, fresh_name, tree_of
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Query, generate_query
from tests.support.generators.unparse import query as unparse_query

from samyama._cypher import ast
from samyama._cypher.parser import parse

__all__ = ["InsertedClauses"]

_FORMS = (
    "WITH *",
    "UNWIND [1] AS {name}",
    "CALL (*) {{ RETURN 1 AS {name} }}",
    "WITH * WHERE true",
    "WITH *, 1 AS {name}",
    "UNWIND [{{}}] AS {name}",
)


def _binds(clause: ast.Clause) -> bool:
    """Return whether a variable is certain to be in scope after it."""
    match clause:
        case ast.Unwind() | ast.Projection():
            return True
        case ast.Match():
            return any(node.variable for path in clause.paths for node in path.nodes)
    return False


class InsertedClauses:
    name, weight = "inserted_clauses", 10

    def make(self, choices: Choices) -> Query:
        return generate_query(choices)

    def run(self, harness: Harness, query: Query, choices: Choices) -> Violation | None:
        tree = tree_of(query)
        part = choices.pick(tree.parts)
        positions = [
            index for index in range(1, len(part.clauses)) if _binds(part.clauses[index - 1])
        ]
        if not positions:
            raise Inconclusive
        index = choices.pick(positions)
        form = choices.pick(_FORMS).format(name=fresh_name(tree, "u"))
        body = parse(f"WITH 1 AS one {form} RETURN 1").body
        assert isinstance(body, ast.Query), "expected a query"
        part.clauses = [*part.clauses[:index], body.parts[0].clauses[1], *part.clauses[index:]]
        return check_equivalent(harness, query, [unparse_query(tree, "\n")])

"""The plan cache never changes a result.

Compares literals with parameters, fresh plans with both cache levels, and whitespace variants. A query with
different literals runs in between.
"""

from typing import Any

from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import differ, replace_node, tree_of
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Query, generate_query
from tests.support.generators.unparse import query as unparse_query
from tests.support.reference.tree import children

from samyama._cypher import ast

__all__ = ["PlanCache"]


def _literals(node: ast.Node) -> list[ast.Literal]:
    """Literals that can become parameters, which excludes type names."""
    result: list[ast.Literal] = []
    for child in children(node):
        if isinstance(node, ast.Call) and node.name == "is ::" and child is node.arguments[1]:
            continue
        if isinstance(child, ast.Literal):
            if child.value is not None and not isinstance(child.value, bool):
                result.append(child)
        else:
            result += _literals(child)
    return result


class PlanCache:
    name, weight = "plan_cache", 8

    def make(self, choices: Choices) -> Query:
        return generate_query(choices)

    def run(self, harness: Harness, query: Query, choices: Choices) -> Violation | None:
        tree = tree_of(query)
        literals = _literals(tree)
        executed = [(query.text, harness.engine.run_query(query.text))]
        executed.append((query.text, harness.engine.run_query(query.text)))
        spaced = "/* again */ " + query.text.replace("\n", "  \n\t")
        executed.append((spaced, harness.engine.run_query(spaced)))
        if literals:
            text, parameters = self._with_parameters(tree, choices, literals)
            executed.append(
                (f"{text}\n// {parameters}", harness.engine.run_query(text, parameters))
            )
            # In between, run the same shape with other literals.
            harness.engine.run_query(self._with_other_literals(tree, literals))
            executed.append((query.text, harness.engine.run_query(query.text)))
        first = executed[0][1]
        if all(result.error for _, result in executed):
            raise Inconclusive
        for text, result in executed[1:]:
            if result.error or first.error:
                if result.error != first.error:
                    return Violation("error", [executed[0], (text, result)])
            elif result.columns != first.columns and "$" not in text:
                return Violation("columns", [executed[0], (text, result)])
            elif differ(query, first, result, ordered=query.ordered):
                return Violation("rows", [executed[0], (text, result)])
        return None

    def _with_parameters(
        self, tree: ast.Query, choices: Choices, literals: list[ast.Literal]
    ) -> tuple[str, dict[str, Any]]:
        parameters: dict[str, Any] = {}
        # A parameter is valid next to an aggregate, but ORDER BY matches such items textually.
        selected = choices.subset(literals, 3) or literals[:1]
        changed: ast.Node = tree
        for number, literal in enumerate(selected):
            name = f"p{number}"
            parameters[name] = literal.value
            changed = replace_node(changed, literal, ast.Parameter(0, 0, name))
        assert isinstance(changed, ast.Query), "the rewrite returns a query"
        return unparse_query(changed, "\n"), parameters

    def _with_other_literals(self, tree: ast.Query, literals: list[ast.Literal]) -> str:
        changed: ast.Node = tree
        for literal in literals[:3]:
            value = literal.value
            other = value + "z" if isinstance(value, str) else (value or 0) + 1
            changed = replace_node(changed, literal, ast.Literal(0, 0, other))
        assert isinstance(changed, ast.Query), "the rewrite returns a query"
        return unparse_query(changed, "\n")

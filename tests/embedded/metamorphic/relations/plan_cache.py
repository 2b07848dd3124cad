"""The plan cache never changes a result.

Compares literals with parameters, fresh plans with both cache levels, and whitespace variants. A query with
different literals runs in between.
"""

from __future__ import annotations

from typing import Any

from tests.embedded.differential.answers import Answer
from tests.embedded.metamorphic.bench import Bench
from tests.embedded.metamorphic.check import Fault, NoVerdict
from tests.embedded.metamorphic.linear import differ, replace_node, tree_of
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Query, generate_query
from tests.support.generators.unparse import query as written
from tests.support.reference.tree import children

from samyama._cypher import ast

__all__ = ["PlanCache"]


def _literals(node: ast.Node) -> list[ast.Literal]:
    """Literals that can become parameters, which excludes type names."""
    found: list[ast.Literal] = []
    for child in children(node):
        if isinstance(node, ast.Call) and node.name == "is ::" and child is node.arguments[1]:
            continue
        if isinstance(child, ast.Literal):
            if child.value is not None and not isinstance(child.value, bool):
                found.append(child)
        else:
            found += _literals(child)
    return found


class PlanCache:
    name, weight = "plan_cache", 8

    def make(self, choices: Choices) -> Query:
        return generate_query(choices)

    def run(self, bench: Bench, query: Query, choices: Choices) -> Fault | None:
        tree = tree_of(query)
        literals = _literals(tree)
        asked: list[tuple[str, Answer]] = [(query.text, bench.engine.ask(query.text))]
        asked.append((query.text, bench.engine.ask(query.text)))
        spaced = "/* again */ " + query.text.replace("\n", "  \n\t")
        asked.append((spaced, bench.engine.ask(spaced)))
        if literals:
            text, parameters = self._with_parameters(tree, choices, literals)
            asked.append((f"{text}\n// {parameters}", bench.engine.ask(text, parameters)))
            # In between, run the same shape with other literals.
            bench.engine.ask(self._with_others(tree, literals))
            asked.append((query.text, bench.engine.ask(query.text)))
        first = asked[0][1]
        if all(answer.error for _, answer in asked):
            raise NoVerdict
        for text, answer in asked[1:]:
            if answer.error or first.error:
                if answer.error != first.error:
                    return Fault("error", [asked[0], (text, answer)])
            elif answer.columns != first.columns and "$" not in text:
                return Fault("columns", [asked[0], (text, answer)])
            elif differ(query, first, answer, ordered=query.ordered):
                return Fault("rows", [asked[0], (text, answer)])
        return None

    def _with_parameters(
        self, tree: ast.Query, choices: Choices, literals: list[ast.Literal]
    ) -> tuple[str, dict[str, Any]]:
        parameters: dict[str, Any] = {}
        # A parameter is valid next to an aggregate, but ORDER BY matches such items textually.
        chosen = choices.subset(literals, 3) or literals[:1]
        changed: ast.Node = tree
        for number, literal in enumerate(chosen):
            name = f"p{number}"
            parameters[name] = literal.value
            changed = replace_node(changed, literal, ast.Parameter(0, 0, name))
        assert isinstance(changed, ast.Query), "the rewrite returns a query"
        return written(changed, "\n"), parameters

    def _with_others(self, tree: ast.Query, literals: list[ast.Literal]) -> str:
        changed: ast.Node = tree
        for literal in literals[:3]:
            value = literal.value
            other = value + "z" if isinstance(value, str) else (value or 0) + 1
            changed = replace_node(changed, literal, ast.Literal(0, 0, other))
        assert isinstance(changed, ast.Query), "the rewrite returns a query"
        return written(changed, "\n")

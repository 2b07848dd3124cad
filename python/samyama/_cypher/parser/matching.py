"""Parses the parts of MATCH other than patterns: the match mode, path modes and SEARCH."""

from collections.abc import Iterator
from typing import NoReturn

from samyama._cypher import ast
from samyama._cypher.parser.expressions import Expressions
from samyama._cypher.tree import conjuncts, path_parts

__all__ = ["Matching"]

#: The operators of a vector search, for a property on the left and on the right of a comparison.
_COMPARISONS = {
    "=": ("eq", "eq"),
    "<>": ("ne", "ne"),
    "<": ("lt", "gt"),
    "<=": ("lte", "gte"),
    ">": ("gt", "lt"),
    ">=": ("gte", "lte"),
}


class Matching(Expressions):
    """Parses the modes of MATCH, and SEARCH."""

    def begins_match_mode(self) -> bool:
        return self.uppers[self.at] in ("REPEATABLE", "DIFFERENT") and self.is_name(1)

    def graph_pattern(self) -> list[ast.PathPattern]:
        """Parses the match mode and the paths of a MATCH, and gives each path its mode."""
        is_repeatable = self._match_mode("REPEATABLE", "ELEMENT")
        if not is_repeatable:
            self._match_mode("DIFFERENT", "RELATIONSHIP")
        paths = self.comma_separated(lambda: self.path_pattern(allow_mode=True))
        is_acyclic = any(path.mode == "acyclic" for path in paths)
        for path in paths:
            if is_repeatable and path.mode not in ("", "walk"):
                self.fail(
                    f"{path.mode.upper()} cannot be combined with REPEATABLE ELEMENTS",
                    at=path.start,
                )
            if is_acyclic and path.mode != "acyclic":
                self.fail("If one path of a MATCH is ACYCLIC, all must be", at=path.start)
            # Without REPEATABLE ELEMENTS no relationship is repeated, so every walk is a trail.
            self._set_mode(path, "walk" if is_repeatable else "acyclic" if is_acyclic else "trail")
        return paths

    def _match_mode(self, adjective: str, noun: str) -> bool:
        """Parses a match mode such as ``REPEATABLE ELEMENTS`` or ``REPEATABLE ELEMENT [BINDINGS]``."""
        if not self.accept_words(adjective, noun):
            return self.accept_words(adjective, noun + "S")
        self.at += self.is_word("BINDINGS") and not self.is_op("=", 1)
        return True

    def _set_mode(self, path: ast.PathPattern, mode: str) -> None:
        path.mode = mode
        if mode != "trail" and path.shortest:
            message = "shortestPath() has no modes; use a selector such as ANY SHORTEST"
            self.fail(message, at=path.start)
        for part in path.relationships if mode == "walk" else ():
            if isinstance(part, ast.Quantified):
                self._set_mode(part.path, mode)
            if (
                part.high if isinstance(part, ast.Quantified) else (part.length or (1, 1))[1]
            ) is None:
                message = (
                    "With REPEATABLE ELEMENTS this pattern is unbounded; give it an upper bound"
                )
                self.fail(message, at=part.start)

    def search(self, paths: list[ast.PathPattern]) -> ast.Search | None:
        """Parses SEARCH, and returns None if there is none."""
        start = self.start()
        if not self.accept_word("SEARCH"):
            return None
        variable = self.expect_name("a variable")
        is_node = self._is_searched_node(variable, paths, start)
        self.expect_word("IN")
        self.expect_op("(")
        self.expect_word("VECTOR", "INDEX")
        index = self.expect_name("the name of an index")
        self.expect_word("FOR")
        vector = self.expression()
        where = self.optional_where()
        conditions = [
            condition for part in conjuncts(where) for condition in self._conditions(variable, part)
        ]
        if len({(condition.key, condition.operator) for condition in conditions}) < len(conditions):
            self.fail("SEARCH compares a property twice by the same operator", at=start)
        self.expect_word("LIMIT")
        limit = self.expression()
        self.expect_op(")")
        score = self.expect_name("a variable") if self.accept_words("SCORE", "AS") else None
        return ast.Search(
            start, self.end(), variable, is_node, index, vector, conditions, limit, score
        )

    def _is_searched_node(self, variable: str, paths: list[ast.PathPattern], start: int) -> bool:
        """Returns whether the variable of SEARCH is a node, and not a relationship."""
        if any(path.selector or path.shortest for path in paths):
            self.fail("A MATCH with SEARCH cannot select shortest paths", at=start)
        for part in (part for path in paths for part in path_parts(path)):
            if part.variable == variable and not getattr(part, "length", None):
                return isinstance(part, ast.NodePattern)
        self.fail(f"`{variable}` must be a single node or relationship of this MATCH", at=start)

    def _conditions(self, variable: str, condition: ast.Expr) -> Iterator[ast.SearchCondition]:
        def single_condition(
            subject: ast.Expr, operator: str, operand: ast.Expr
        ) -> ast.SearchCondition:
            key = _key_of(subject, variable)
            if key is None:
                self._reject_condition(variable, condition)
            return ast.SearchCondition(condition.start, condition.end, key, operator, operand)

        def boolean(value: bool) -> ast.Expr:
            return ast.Literal(condition.end, condition.end, value)

        match condition:
            case ast.Comparison(operands=operands, operators=operators) if {*operators} <= {
                *_COMPARISONS
            }:
                for left, operator, right in zip(operands, operators, operands[1:], strict=False):
                    if _key_of(left, variable) is None:
                        yield single_condition(right, _COMPARISONS[operator][1], left)
                    else:
                        yield single_condition(left, _COMPARISONS[operator][0], right)
            case ast.Binary(operator="IN"):
                yield single_condition(condition.left, "in", condition.right)
            case ast.Unary(operator="IS NULL" | "IS NOT NULL"):
                yield single_condition(
                    condition.operand, "isNull", boolean(condition.operator == "IS NULL")
                )
            case ast.Unary(operator="NOT"):
                yield single_condition(condition.operand, "eq", boolean(False))
            case _:
                yield single_condition(condition, "eq", boolean(True))

    def _reject_condition(self, variable: str, condition: ast.Expr) -> NoReturn:
        message = (
            f"Inside SEARCH, WHERE can only compare properties of `{variable}` with values, joined by AND;"
            " write other conditions after it"
        )
        self.fail(message, at=condition.start)


def _key_of(expression: ast.Expr, variable: str) -> str | None:
    match expression:
        case ast.Property(entity=ast.Variable(name=name)) if name == variable:
            return expression.key
    return None

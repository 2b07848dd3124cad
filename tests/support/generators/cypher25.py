"""Generates read queries with Cypher 25 features: NEXT, WHEN, braces, LET, FILTER, FOR and match modes.

As in ``queries``, each query has a deterministic result.
"""

from tests.support.generators.choices import Choices
from tests.support.generators.patterns import Patterns
from tests.support.generators.queries import Queries, Query
from tests.support.generators.scope import Scope

__all__ = ["Cypher25Queries", "generate_cypher25"]

_KINDS = ("integer", "string", "boolean", "list of integer")


class _AcyclicPatterns(Patterns):
    """Neo4j has no ``-[*1..2]-`` in an ACYCLIC path, and misses paths of length 0 if a variable appears twice."""

    #: Nodes bound by earlier clauses that are not in the path yet.
    unused: list[str]

    def variable_length(self, scope: Scope) -> str:
        return self.quantified(scope)

    def node(self, scope: Scope) -> str:
        if self.unused and self.choices.chance(35):
            return f"({self.unused.pop()})"
        name, labels = self.names.fresh("n"), self.choices.pick(("", "", ":A", ":!B"))
        body = self._predicates(name, scope, "node")
        scope.kinds = {**scope.kinds, name: "node"}
        return f"({name}{labels}{body})"


class Cypher25Queries(Queries):
    def query(self) -> Query:
        """One to three queries, joined by NEXT."""
        parts: list[str] = []
        scope = Scope()
        for number in range(self.choices.weighted((40, 1), (45, 2), (15, 3))):
            form = self.choices.weighted((55, self._plain), (25, self._when), (20, self._braces))
            text, columns = form(scope)
            parts += [*(["NEXT"] if number else []), text]
            scope = Scope(columns)
        return Query(parts, scope.kinds)

    def _plain(self, scope: Scope) -> tuple[str, dict[str, str]]:
        clauses, scope = self.clauses(scope, self.choices.between(1, 2))
        text, columns, _ = self.projection("RETURN", scope)
        return "\n".join([*clauses, text]), columns

    def _columns(self) -> dict[str, str]:
        count = self.choices.between(1, 2)
        return {self.names.fresh("c"): self.choices.pick(_KINDS) for _ in range(count)}

    def _returning(self, scope: Scope, columns: dict[str, str]) -> str:
        """A query with exactly these columns. An integer column is sometimes a row count."""
        clauses, scope = self.clauses(scope, self.choices.between(0, 1))
        items = []
        for name, kind in columns.items():
            counts = kind == "integer" and self.choices.chance(30)
            items.append(f"{'count(*)' if counts else self.expressions.of(kind, scope)} AS {name}")
        return " ".join([*clauses, f"RETURN {', '.join(items)}"])

    def _when(self, scope: Scope) -> tuple[str, dict[str, str]]:
        columns = self._columns()
        branches = [
            f"WHEN {self.expressions.of('boolean', scope, 2)} THEN"
            for _ in range(self.choices.between(1, 2))
        ]
        branches += ["ELSE"] if self.choices.chance(70) else []
        return "\n".join(
            f"{branch} {self._returning(scope, columns)}" for branch in branches
        ), columns

    def _braces(self, scope: Scope) -> tuple[str, dict[str, str]]:
        columns = self._columns()
        parts = [self._returning(scope, columns) for _ in range(2)]
        text = f" {self.choices.pick(('UNION ALL', 'UNION'))} ".join(parts)
        if scope.kinds or self.choices.chance(50):
            # After NEXT, Neo4j runs a UNION that contains another one row by row.
            return text, columns
        return (
            f"{{ {text} }}\n{self.choices.pick(('UNION ALL', 'UNION'))} {self._returning(scope, columns)}",
            columns,
        )

    def match(self, scope: Scope) -> tuple[str, Scope]:
        mode = self.choices.pick(("", "REPEATABLE ELEMENTS", "ACYCLIC"))
        if mode != "ACYCLIC":
            text, after = self.patterns.paths(scope)
            return f"MATCH {mode} {text}{self.where(after, 20)}", after
        after, patterns = scope.copy(), _AcyclicPatterns(self.choices, self.names, self.expressions)
        patterns.earlier, patterns.unused = scope, scope.of("node")
        name, equals, path = patterns.path(after, set(scope.of("relationship"))).partition(" = ")
        is_named = bool(equals) and name.isidentifier()
        text = f"{name} = ACYCLIC {path}" if is_named else f"ACYCLIC {name}{equals}{path}"
        return f"MATCH {text}{self.where(after, 20)}", after

    def shortest(self, scope: Scope) -> tuple[str, Scope]:
        """Selectors with modes. The choice among paths is unspecified, so only endpoints and lengths are projected."""
        a, b, path, length = (self.names.fresh(prefix) for prefix in "nnpk")
        hops = self.choices.pick(
            ("--{1,3}", "-->{0,4}", "--{2,4}", "-->()--{1,2}", "(()--()<--()){1,2}")
        )
        selector, groups = self.choices.pick(
            (
                ("ANY SHORTEST", ""),
                ("ALL SHORTEST", ""),
                ("SHORTEST 3", ""),
                ("SHORTEST 2", "GROUPS"),
            )
        )
        match_mode, path_mode = self.choices.pick((("REPEATABLE ELEMENTS", ""), ("", "ACYCLIC")))
        text = f"MATCH {match_mode} {path} = {selector} {path_mode} {groups} ({a}){hops}({b})"
        after = scope.with_(**{a: "node", b: "node", length: "integer"})
        return f"{text}\nLET {length} = length({path})", after

    def with_(self, scope: Scope) -> tuple[str, Scope]:
        form = self.choices.pick((super().with_, self._let, self._filter, self.shortest))
        return form(scope)

    def _let(self, scope: Scope) -> tuple[str, Scope]:
        name, kind = self.names.fresh("c"), self.choices.pick(_KINDS)
        return f"LET {name} = {self.expressions.of(kind, scope)}", scope.with_(**{name: kind})

    def _filter(self, scope: Scope) -> tuple[str, Scope]:
        return f"FILTER {self.expressions.of('boolean', scope, 2)}", scope

    def unwind(self, scope: Scope) -> tuple[str, Scope]:
        text, after = super().unwind(scope)
        source, _, name = text.removeprefix("UNWIND ").rpartition(" AS ")
        return self.choices.pick((text, f"FOR {name} IN {source}")), after


def generate_cypher25(choices: Choices) -> Query:
    queries = Cypher25Queries(choices)
    queries.expressions.converts_any_value = False
    return queries.query()

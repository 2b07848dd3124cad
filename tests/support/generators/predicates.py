"""Generates boolean expressions."""

from tests.support.generators.schema import KEY_KINDS, KEYS, LABELS, VALUES
from tests.support.generators.scope import Scope, element_kind
from tests.support.generators.writer import Writer

__all__ = ["Predicates"]

_COMPARED = (
    "integer",
    "string",
    "float",
    "date",
    "boolean",
    "any",
    "list of integer",
    "duration",
    "localdatetime",
    "datetime",
    "localtime",
    "time",
)


class Predicates(Writer):
    def comparison(self, scope: Scope, depth: int) -> str:
        kind = self.choices.pick(_COMPARED)
        left = self.of(kind, scope, depth)
        if self.choices.chance(8):
            kind = self.choices.pick(_COMPARED)
        right = self.of(kind, scope, depth)
        operator = self.choices.pick(("=", "<>", "<", "<=", ">", ">="))
        if self.choices.chance(5):
            extra = self.choices.pick(("=", "<", ">="))
            return f"{left} {operator} {right} {extra} {self.of(kind, scope, depth)}"
        return f"{left} {operator} {right}"

    def logic(self, scope: Scope, depth: int) -> str:
        left, right = self.of("boolean", scope, depth), self.of("boolean", scope, depth)
        operator = self.choices.pick(("AND", "OR", "XOR"))
        return f"({left} {operator} {right})"

    def negation(self, scope: Scope, depth: int) -> str:
        return f"(NOT ({self.of('boolean', scope, depth)}))"

    def null_test(self, scope: Scope, depth: int) -> str:
        kind = self.choices.pick(("integer", "any", "string", "node", "boolean"))
        test = self.choices.pick(("IS NULL", "IS NOT NULL"))
        return f"({self.of(kind, scope, depth)}) {test}"

    def membership(self, scope: Scope, depth: int) -> str:
        kind = self.choices.pick(("integer", "string", "any"))
        items = [self.of(kind, scope, 0) for _ in range(self.choices.between(0, 3))]
        source = f"[{', '.join(items)}]"
        if self.choices.chance(20):
            source = self.long_list(kind, items)
        elif self.choices.chance(40):
            source = self.of(f"list of {kind}", scope, depth)
        return f"{self.of(kind, scope, 0)} IN {source}"

    def long_list(self, kind: str, items: list[str]) -> str:
        """A list long enough for a hash lookup: numbers, or mixed-type values that compare equal to others."""
        if kind == "integer" and self.choices.chance(50):
            return f"range({self.choices.between(-3, 3)}, 40, {self.choices.between(1, 2)})"
        mixed = (*VALUES["any"], "1.0", "(0.0 / 0.0)", "[1, 2]", "{a: 1}", "time('09:00Z')")
        extra = ("null", "[1, null]", "{a: null}", "-0.0")
        return f"[{', '.join([*items, *mixed, *self.choices.subset(extra, 2)])}]"

    def seekable(self, scope: Scope) -> str:
        """Equalities joined by OR and AND, which an index, a join or a reversed expansion can serve."""
        names = scope.of("node")
        first, other = self.choices.pick(names), names[-1]
        forms = [
            f"{self.key_test(first, scope)} OR {self.key_test(first, scope)}",
            f"{self.key_test(other, scope)}",
            f"({self.key_test(first, scope)} AND {self.key_test(other, scope)}) OR {self.key_test(first, scope)}",
            f"{self.key_test(first, scope)} AND {self.key_test(other, scope)}",
            f"{first}:{self.choices.pick(LABELS)}|{self.choices.pick(LABELS)}",
        ]
        key = self.choices.pick(KEYS)
        forms.append(f"{first}.{key} = {other}.{key}")
        return self.choices.pick(forms)

    def key_test(self, name: str, scope: Scope) -> str:
        key = self.choices.pick(KEYS)
        kind = KEY_KINDS[key]
        if self.choices.chance(20):
            return f"{name}.{key} IN [{self.of(kind, scope, 0)}, {self.of(kind, scope, 0)}]"
        return f"{name}.{key} = {self.of(kind, scope, self.choices.below(2))}"

    def string_test(self, scope: Scope, depth: int) -> str:
        operator = self.choices.pick(("STARTS WITH", "ENDS WITH", "CONTAINS", "=~"))
        left = self.of("string", scope, depth)
        right = self.choices.pick(("'a.*'", "'[ab]+'", "'(a|b)?'")) if operator == "=~" else None
        return f"{left} {operator} {right or self.of('string', scope, 0)}"

    def label_test(self, scope: Scope, _: int) -> str | None:
        nodes = scope.of("node")
        if not nodes:
            return None
        return f"{self.choices.pick(nodes)}:{self.label_expression(LABELS)}"

    def label_expression(self, names: tuple[str, ...]) -> str:
        a, b = self.choices.pick(names), self.choices.pick(names)
        forms = (a, f"{a}|{b}", f"{a}&{b}", f"!{a}", "%", f"({a}|{b})&!({a}&{b})", "!%")
        values = (f"$('{a}')", f"$any(['{a}', '{b}'])", f"!$(['{a}', '{b}'])|{a}", f"{a}&$('{b}')")
        weights = (28, 6, 4, 4, 2, 2, 2, 1, 1, 1, 1)
        return self.choices.weighted(*zip(weights, (*forms, *values), strict=True))

    def type_test(self, scope: Scope, depth: int) -> str:
        kind = self.choices.pick(("any", "integer", "list of integer", "map"))
        types = ("INTEGER", "STRING NOT NULL", "INTEGER | FLOAT", "LIST<INTEGER>", "DATE", "ANY")
        negated = self.choices.pick(("IS ::", "IS NOT ::"))
        return f"(({self.of(kind, scope, depth)}) {negated} {self.choices.pick(types)})"

    def quantifier(self, scope: Scope, depth: int) -> str:
        kind = self.choices.pick(("integer", "string"))
        source = self.of(f"list of {kind}", scope, depth)
        bags = [name for name in scope.lists() if element_kind(scope.kinds[name]) != "any"]
        if bags and self.choices.chance(40):
            source = self.choices.pick(bags)
            kind = element_kind(scope.kinds[source])
        if self.choices.chance(20):
            source = self.bag(kind, scope, depth)
        name = self.names.fresh("q")
        inner = self.of("boolean", scope.with_(**{name: kind}), depth)
        return f"{self.choices.pick(('any', 'all', 'none', 'single'))}({name} IN {source} WHERE {inner})"

    def exists(self, scope: Scope, depth: int) -> str | None:
        if self.queries is None:
            return None
        return f"EXISTS {{ {self.queries.subquery_body(scope, depth)} }}"

    def same_entity(self, scope: Scope, _: int) -> str | None:
        kind = self.choices.pick(("node", "relationship"))
        names = scope.of(kind)
        if len(names) < 2:
            return None
        operator = self.choices.pick(("=", "<>"))
        return f"{self.choices.pick(names)} {operator} {self.choices.pick(names)}"

    def boolean_of(self, scope: Scope, depth: int) -> str:
        entities = scope.of("node", "relationship")
        forms = [
            f"isNaN({self.of('float', scope, depth)})",
            f"toBoolean({self.of('string', scope, depth)})",
            f"toBooleanOrNull({self.of('any', scope, depth)})",
            f"point.withinBBox({self.of('point', scope, 0)}, point({{x: 0, y: 0}}), point({{x: 1, y: 2}}))",
        ]
        if entities:
            forms.append(f"exists({self.choices.pick(entities)}.{self.choices.pick(KEYS)})")
        return self.choices.pick(forms)

    def empty_test(self, scope: Scope, depth: int) -> str:
        kind = self.choices.pick(("string", "list of integer", "map"))
        return f"isEmpty({self.of(kind, scope, depth)})"

"""Generates write queries whose effect does not depend on the unspecified row order.

A property is set to the same value wherever the query sets it, or from the node itself where every node has one row.
Write clauses contain no subqueries, which could see what the clause did for other rows.
"""

from tests.support.generators.choices import Choices
from tests.support.generators.queries import Queries, Query
from tests.support.generators.schema import KEY_KINDS, KEYS, LABELS, TYPES, VALUES
from tests.support.generators.scope import Scope

__all__ = ["generate_write"]


class Writes:
    def __init__(self, choices: Choices) -> None:
        self.choices = choices
        self.queries = Queries(choices)
        #: The single value that this query assigns to each key.
        self.values = {key: choices.pick(VALUES[KEY_KINDS[key]]) for key in KEYS}

    def query(self) -> Query:
        scope = Scope()
        clauses: list[str] = []
        source = self.choices.weighted((35, "match"), (20, "nothing"), (20, "unwind"), (25, "each"))
        if source == "match":
            clauses, scope = self.queries.clauses(scope, self.choices.between(1, 2))
        elif source == "unwind":
            name = self.queries.names.fresh("x")
            items = [
                self.choices.pick(VALUES["integer"]) for _ in range(self.choices.between(1, 3))
            ]
            clauses, scope = [f"UNWIND [{', '.join(items)}] AS {name}"], Scope({name: "integer"})
        elif source == "each":
            text, scope = self.each_node()
            clauses = [text]
        for _ in range(self.choices.between(1, 3)):
            text, scope = self.update(scope)
            clauses.append(text)
        columns: dict[str, str] = {}
        must_return = clauses[-1].rpartition("\n")[2].startswith("WITH")
        if must_return or self.choices.chance(60):
            returned, columns = self.final_clauses(scope)
            clauses += returned
        return Query(clauses, columns, writes=True)

    # -------------------------------------------------------------------------------------------------- sources

    def each_node(self) -> tuple[str, Scope]:
        """Update each node once, based on its own properties."""
        name = self.queries.names.fresh("n")
        scope = Scope({name: "node"})
        label = f":{self.choices.pick(LABELS)}" if self.choices.chance(40) else ""
        text = f"MATCH ({name}{label}){self.queries.where(scope, 30)}"
        if self.choices.chance(50):
            # All values see the node as it was before the first is set.
            keys = self.choices.subset(KEYS, 3) or [self.choices.pick(KEYS)]
            items = (f"{name}.{key} = {self.plain(KEY_KINDS[key], scope)}" for key in keys)
            text += f"\nSET {', '.join(items)}"
        return text, scope

    def plain(self, kind: str, scope: Scope) -> str:
        """A storable expression without subqueries."""
        expressions = self.queries.expressions
        expressions.queries = None
        text = expressions.of("integer" if kind == "any" else kind, scope, 1)
        expressions.queries = self.queries
        # A list with null in it cannot be stored.
        return self.choices.pick(VALUES[kind]) if kind.startswith("list") else text

    # -------------------------------------------------------------------------------------------------- updates

    def update(self, scope: Scope) -> tuple[str, Scope]:
        entities = bool(scope.of("node", "relationship"))
        weight = 1 if entities else 0
        form = self.choices.weighted(
            (25, self.create),
            (20, self.merge_node),
            (15 * weight, self.merge_relationship),
            (25 * weight, self.set_items),
            (10 * weight, self.remove),
            (10 * weight, self.delete),
            (8, self.foreach),
            (6, self.call),
        )
        return form(scope)

    def assignments(self, name: str) -> str:
        keys = self.choices.subset(KEYS, 2) or [KEYS[0]]
        return ", ".join(f"{name}.{key} = {self.values[key]}" for key in keys)

    def map_of(self, scope: Scope, maximum: int = 2) -> str:
        keys = self.choices.subset(KEYS[:4], maximum)
        pairs = []
        for key in keys:
            variables = scope.of(KEY_KINDS[key])
            value = (
                self.choices.pick(variables)
                if variables and self.choices.chance(40)
                else self.values[key]
            )
            pairs.append(f"{key}: {value}")
        return f" {{{', '.join(pairs)}}}" if pairs else ""

    def new_node(self, scope: Scope) -> str:
        labels = "".join(f":{label}" for label in self.choices.subset(LABELS, 2))
        return f"({{name}}{labels}{self.map_of(scope)})"

    def create(self, scope: Scope) -> tuple[str, Scope]:
        after = scope.copy()
        nodes = scope.of("node")
        parts = []
        for number in range(self.choices.between(1, 3)):
            if number:
                arrow = self.choices.pick(("-[{}:{}{}]->", "<-[{}:{}{}]-"))
                name = self.queries.names.fresh("r")
                after.kinds[name] = "relationship"
                parts.append(arrow.format(name, self.choices.pick(TYPES), self.map_of(scope)))
            if nodes and number and self.choices.chance(40):
                # Optional nodes may be null, which is not a valid endpoint. New nodes are safe.
                parts.append(f"({self.queries.names.fresh('n')})")
            else:
                name = self.queries.names.fresh("n")
                after.kinds[name] = "node"
                parts.append(self.new_node(scope).replace("{name}", name))
        return "CREATE " + "".join(parts), after

    def merge_node(self, scope: Scope) -> tuple[str, Scope]:
        name = self.queries.names.fresh("n")
        label = self.choices.pick(("", f":{self.choices.pick(LABELS)}"))
        key = self.choices.pick(("i", "s"))
        variables = scope.of("integer") if key == "i" else []
        value = self.values[key]
        if variables and variables[0].startswith("x") and self.choices.chance(60):
            value = variables[0]
        text = f"MERGE ({name}{label} {{{key}: coalesce({value}, 1)}})" if key == "i" else ""
        text = text or f"MERGE ({name}{label} {{{key}: {value}}})"
        return text + self.actions(name), scope.with_(**{name: "node"})

    def actions(self, name: str) -> str:
        text = ""
        if self.choices.chance(30):
            text += f"\n  ON CREATE SET {name}.b = {self.values['b']}, {name}:C"
        if self.choices.chance(30):
            text += f"\n  ON MATCH SET {name}.f = {self.values['f']}"
        return text

    def merge_relationship(self, scope: Scope) -> tuple[str, Scope]:
        """MERGE between existing nodes. The first clause ensures that they are not null."""
        nodes = scope.of("node")
        if not nodes:
            return self.merge_node(scope)
        a, b = self.choices.pick(nodes), self.choices.pick(nodes)
        arrows = [("-", "->"), ("<-", "-")]
        if a == b:
            # The first row determines the direction of a merged relationship, and row order is unspecified.
            arrows.append(("-", "-"))
        left, right = self.choices.pick(arrows)
        name = self.queries.names.fresh("r")
        text = f"MERGE ({a}){left}[{name}:{self.choices.pick(TYPES)}]{right}({b})"
        guard = f"WITH * WHERE {a} IS NOT NULL AND {b} IS NOT NULL\n"
        return guard + text + self.actions(name).replace(f", {name}:C", ""), scope.with_(
            **{name: "relationship"}
        )

    def set_items(self, scope: Scope) -> tuple[str, Scope]:
        name = self.choices.pick(scope.of("node", "relationship"))
        is_node = scope.kinds[name] == "node"
        form = self.choices.below(5)
        if form == 0:
            return f"SET {self.assignments(name)}", scope
        if form == 1 and is_node:
            first, other = self.choices.pick(LABELS), self.choices.pick(LABELS)
            if self.choices.chance(20):
                return f"SET {name}:$(['{first}', '{other}'])", scope
            return f"SET {name}:{first}:{other}", scope
        if form == 2:
            return f"SET {name} += {{i: {self.values['i']}, s: null}}", scope
        if form == 3:
            return f"SET {name} = {{i: {self.values['i']}, f: {self.values['f']}}}", scope
        return f"SET {name}['{self.choices.pick(KEYS[:3])}'] = null", scope

    def remove(self, scope: Scope) -> tuple[str, Scope]:
        name = self.choices.pick(scope.of("node", "relationship"))
        if scope.kinds[name] == "node" and self.choices.chance(40):
            label = self.choices.pick(LABELS)
            return f"REMOVE {name}:" + (
                f"$('{label}')" if self.choices.chance(20) else label
            ), scope
        return f"REMOVE {name}.{self.choices.pick(KEYS)}", scope

    def delete(self, scope: Scope) -> tuple[str, Scope]:
        """The deleted variable and its possible aliases go out of scope."""
        name = self.choices.pick(scope.of("node", "relationship"))
        kinds = {n: k for n, k in scope.kinds.items() if k in ("integer", "string", "boolean")}
        keyword = "DETACH DELETE" if self.choices.chance(70) else "DELETE"
        keep = ", ".join(kinds) or "1 AS one"
        after = dict(kinds) or {"one": "integer"}
        return f"{keyword} {name}\nWITH {keep}", Scope(after)

    def foreach(self, scope: Scope) -> tuple[str, Scope]:
        name = self.queries.names.fresh("e")
        source = self.choices.pick(("[1, 2]", "range(0, 2)", "[]", "[3]"))
        inner = self.choices.pick(("CREATE", "MERGE"))
        label = self.choices.pick(LABELS)
        return f"FOREACH ({name} IN {source} | {inner} (:{label} {{i: {name}}}))", scope

    def call(self, scope: Scope) -> tuple[str, Scope]:
        """A unit subquery."""
        imports = [name for name in scope.of("node")[:1] if self.choices.chance(60)]
        if imports:
            return f"CALL ({imports[0]}) {{ SET {self.assignments(imports[0])} }}", scope
        return f"CALL () {{ {self.create(Scope())[0]} }}", scope

    # --------------------------------------------------------------------------------------------------- ending

    def final_clauses(self, scope: Scope) -> tuple[list[str], dict[str, str]]:
        """Reads what was written."""
        clauses = []
        if self.choices.chance(40):
            text, scope = self.queries.match(scope)
            clauses = ["WITH *", text] if scope.kinds else [text]
        text, columns, _ = self.queries.projection("RETURN", scope)
        return [*clauses, text], columns


def generate_write(choices: Choices) -> Query:
    return Writes(choices).query()

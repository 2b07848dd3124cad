"""Hidden data must be indistinguishable from absent data.

The check draws privileges, runs a query as a user who has them, and runs the same query without restrictions on a
second graph from which everything hidden was removed. The results must be equal.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from tests.embedded.differential.results import Engine, QueryResult
from tests.embedded.metamorphic.check import Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.linear import compare_engines
from tests.support.generators.choices import Choices
from tests.support.generators.graphs import GraphSpec, NodeSpec, RelationshipSpec
from tests.support.generators.queries import Query, generate_query
from tests.support.generators.schema import KEYS, LABELS, TYPES

__all__ = ["Restricted", "compare_with_visible"]

ROLE = "restricted"
ALL = "*"


@dataclass(frozen=True)
class Rule:
    """One GRANT or DENY. ``names`` are labels or relationship types, and ``keys`` are property keys."""

    denies: bool
    action: str
    entity: str
    names: tuple[str, ...]
    keys: tuple[str, ...] = ()

    @property
    def text(self) -> str:
        keys = f" {{{', '.join(self.keys)}}}" if self.keys else ""
        verb = "DENY" if self.denies else "GRANT"
        return (
            f"{verb} {self.action}{keys} ON GRAPH * {self.entity} {', '.join(self.names)} TO {ROLE}"
        )

    def covers(self, names: list[str]) -> bool:
        return self.names == (ALL,) or any(name in self.names for name in names)


@dataclass
class Rules:
    """The privileges of a role, and what they hide: a second implementation that is as simple as possible."""

    rules: list[Rule] = field(default_factory=list)

    def _allow(self, actions: set[str], entity: str, names: list[str], key: str = "") -> bool:
        matching = [
            rule
            for rule in self.rules
            if rule.action in actions
            and rule.entity == entity
            and rule.covers(names)
            and (not key or rule.keys == (ALL,) or key in rule.keys)
        ]
        return bool(matching) and not any(rule.denies for rule in matching)

    def can_see(self, entity: str, names: list[str]) -> bool:
        # GRANT MATCH contains TRAVERSE. DENY MATCH denies TRAVERSE only if it names all properties.
        rules = [
            rule
            for rule in self.rules
            if not (rule.denies and rule.action == "MATCH" and rule.keys != (ALL,))
        ]
        return Rules(rules)._allow({"TRAVERSE", "MATCH"}, entity, names)

    def readable(self, entity: str, names: list[str], properties: dict[str, str]) -> dict[str, str]:
        return {
            key: value
            for key, value in properties.items()
            if self._allow({"READ", "MATCH"}, entity, names, key)
        }

    def visible_subgraph(self, spec: GraphSpec) -> tuple[GraphSpec, list[int], list[int]]:
        """Return the visible part of a graph, and the numbers that its nodes and relationships had."""
        nodes = [i for i, node in enumerate(spec.nodes) if self.can_see("NODES", node.labels)]
        new_index = {old: new for new, old in enumerate(nodes)}
        relationships = [
            i
            for i, relationship in enumerate(spec.relationships)
            if relationship.start in new_index
            and relationship.end in new_index
            and self.can_see("RELATIONSHIPS", [relationship.type])
        ]
        subgraph = GraphSpec()
        for i in nodes:
            node = spec.nodes[i]
            properties = self.readable("NODES", node.labels, node.properties)
            subgraph.nodes.append(NodeSpec(node.labels, properties))
        for i in relationships:
            relationship = spec.relationships[i]
            properties = self.readable(
                "RELATIONSHIPS", [relationship.type], relationship.properties
            )
            ends = new_index[relationship.start], new_index[relationship.end]
            subgraph.relationships.append(RelationshipSpec(relationship.type, *ends, properties))
        return subgraph, nodes, relationships


def _rule(choices: Choices, *, denies: bool) -> Rule:
    entity, known = choices.pick((("NODES", LABELS), ("RELATIONSHIPS", TYPES)))
    names = (ALL,) if choices.chance(30) else tuple(choices.subset(known, 2)) or (ALL,)
    action = choices.pick(("TRAVERSE", "READ", "MATCH"))
    if action == "TRAVERSE":
        return Rule(denies, action, entity, names)
    keys = (ALL,) if choices.chance(40) else tuple(choices.subset(KEYS, 3)) or (ALL,)
    return Rule(denies, action, entity, names, keys)


def draw_rules(choices: Choices) -> Rules:
    """Generate privileges that usually hide only a little, because empty results test nothing."""
    rules = []
    for entity in ("NODES", "RELATIONSHIPS"):
        if choices.chance(70):
            rules.append(Rule(False, "MATCH", entity, (ALL,), (ALL,)))
    rules += [_rule(choices, denies=False) for _ in range(choices.below(4))]
    rules += [_rule(choices, denies=True) for _ in range(choices.between(1, 3))]
    return Rules(rules)


def visible(harness: Harness, rules: Rules) -> Engine:
    """Return an engine with the visible subgraph. Entities keep their numbers in the whole graph."""
    subgraph, nodes, relationships = rules.visible_subgraph(harness.spec)
    other = harness.other(subgraph)
    other.numbers = {
        "node": {id: nodes[i] for id, i in other.numbers["node"].items()},
        "relationship": {id: relationships[i] for id, i in other.numbers["relationship"].items()},
    }
    return other


def compare_with_visible(
    harness: Harness,
    query: Query,
    choices: Choices,
    *,
    set_role: Callable[[str, list[str]], None],
    run_query: Callable[..., QueryResult],
    indexes: Sequence[str] = (),
) -> Violation | None:
    """Compare a restricted user's result with the result on the visible subgraph.

    ``set_role`` and ``run_query`` belong to the database with the whole graph. ``indexes`` are made in the other one.
    """
    rules = draw_rules(choices)
    set_role(ROLE, [rule.text for rule in rules.rules])
    if choices.chance(50):
        # The plan that is cached now must not leak the privileges of an administrator to the user.
        run_query(query.text)
    result = run_query(query.text, user=ROLE)
    subgraph = visible(harness, rules)
    subgraph.prepare(indexes)
    return compare_engines(query, subgraph.run_query(query.text), result)


class Restricted:
    name, weight = "restricted", 8

    def make(self, choices: Choices) -> Query:
        return generate_query(choices)

    def run(self, harness: Harness, query: Query, choices: Choices) -> Violation | None:
        engine = harness.engine
        return compare_with_visible(
            harness, query, choices, set_role=engine.set_role, run_query=engine.run_query
        )

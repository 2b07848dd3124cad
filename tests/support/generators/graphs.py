"""Small graphs: up to twelve nodes, several labels, parallel relationships, loops, missing properties, mixed types."""

from dataclasses import dataclass, field

from tests.support.generators.choices import Choices
from tests.support.generators.schema import KEY_KINDS, KEYS, LABELS, TYPES, VALUES

__all__ = ["GraphSpec", "NodeSpec", "RelationshipSpec", "generate_graph"]

NODES_MAX, RELATIONSHIPS_MAX = 12, 16


@dataclass
class NodeSpec:
    """``properties`` maps keys to Cypher literals."""

    labels: list[str]
    properties: dict[str, str]


@dataclass
class RelationshipSpec:
    type: str
    start: int
    end: int
    properties: dict[str, str]


@dataclass
class GraphSpec:
    nodes: list[NodeSpec] = field(default_factory=list)
    relationships: list[RelationshipSpec] = field(default_factory=list)

    def create(self, *, ids: bool = False) -> str:
        """Return the CREATE statement. With ``ids``, it returns the ids, nodes first."""
        parts = [
            f"(n{i}{''.join(':' + label for label in node.labels)}{_map(node.properties)})"
            for i, node in enumerate(self.nodes)
        ]
        parts += [
            f"(n{r.start})-[r{i}:{r.type}{_map(r.properties)}]->(n{r.end})"
            for i, r in enumerate(self.relationships)
        ]
        if not parts:
            return "RETURN [] AS nodes, [] AS relationships" if ids else "RETURN 1"
        text = "CREATE " + ", ".join(parts)
        if ids:
            nodes = ", ".join(f"id(n{i})" for i in range(len(self.nodes)))
            relationships = ", ".join(f"id(r{i})" for i in range(len(self.relationships)))
            text += f" RETURN [{nodes}] AS nodes, [{relationships}] AS relationships"
        return text


def _map(properties: dict[str, str]) -> str:
    if not properties:
        return ""
    return " {" + ", ".join(f"{key}: {value}" for key, value in properties.items()) + "}"


def _properties(choices: Choices, maximum: int) -> dict[str, str]:
    return {key: choices.pick(VALUES[KEY_KINDS[key]]) for key in choices.subset(KEYS, maximum)}


def generate_graph(
    choices: Choices, nodes_max: int = NODES_MAX, relationships_max: int = RELATIONSHIPS_MAX
) -> GraphSpec:
    graph = GraphSpec()
    for _ in range(
        choices.weighted((1, 0), (1, 1), (1, 2), (1, 3), *[(2, n) for n in range(4, nodes_max + 1)])
    ):
        graph.nodes.append(NodeSpec(choices.subset(LABELS, 2), _properties(choices, 5)))
    if graph.nodes:
        last = len(graph.nodes) - 1
        maximum = min(relationships_max, 2 * len(graph.nodes))
        for _ in range(choices.between(min(maximum, len(graph.nodes)), maximum)):
            ends = choices.between(0, last), choices.between(0, last)
            graph.relationships.append(
                RelationshipSpec(choices.pick(TYPES), *ends, _properties(choices, 3))
            )
    return graph

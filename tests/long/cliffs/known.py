"""Ordinary queries that once took far too long or too much memory. Each can run repeatedly.

``test_cliffs.py`` bounds their work, and ``make bench NAME=neo4j`` compares their times with Neo4j's.
"""

from collections.abc import Iterator
from typing import Any, NamedTuple

from tests.long.cliffs.graphs import SHAPES, Statement

__all__ = ["BENCHMARK_SIZES", "KNOWN", "PARAMETERS", "statements"]


class Cliff(NamedTuple):
    text: str
    #: Maximum rows and database hits on the test graphs.
    work_max: int


BENCHMARK_SIZES = {"Hub": 100_000, "Grid": 900, "Chain": 20_000, "Table": 520_000, "Social": 3_000}
PARAMETERS: dict[str, Any] = {
    "label": "Table",
    "ids": [*range(100, 200)],
    "rare": [2],
    "rows": [{"id": i, "name": f"n{i}"} for i in range(3_000)],
}

_CORNERS = "MATCH (a:Grid {id: 0}), (b:Grid {id: 899})"
_NEAR = "MATCH (a:Grid {id: 0}), (b:Grid {id: 155})"
_COLLECTED = "WITH collect(c) AS l UNWIND l AS c"
_IDS = "UNWIND $ids AS i"
_LENGTHS = "RETURN count(*), max(length(p))"
KNOWN = {
    "delete_collected": Cliff(
        f"UNWIND $rows AS row CREATE (c:Old) {_COLLECTED} DETACH DELETE c", 40_000
    ),
    "set_collected": Cliff(f"MATCH (c:Social) {_COLLECTED} SET c.k = c.id RETURN sum(c.k)", 50_000),
    "loader": Cliff(
        "WITH $rows AS rows UNWIND rows AS row MATCH (c:Social {id: row.id}) SET c += row", 50_000
    ),
    "shortest_1": Cliff(f"{_NEAR} MATCH p = SHORTEST 1 (a)-[:GRID]-+(b) {_LENGTHS}", 1_000),
    "shortest_3": Cliff(f"{_CORNERS} MATCH p = SHORTEST 3 (a)-[:GRID]-+(b) {_LENGTHS}", 6_000),
    "shortest_groups": Cliff(
        f"{_NEAR} MATCH p = SHORTEST 2 GROUPS (a)-[:GRID]-+(b) {_LENGTHS}", 20_000
    ),
    "any_path": Cliff(f"{_CORNERS} MATCH ANY (a)-[:GRID]-+(b) RETURN count(*)", 6_000),
    "inner_nodes": Cliff(
        f"{_CORNERS} MATCH p = SHORTEST 1 (a) (()-[:GRID]-(n WHERE n.k % 7 <> 1))+ (b) {_LENGTHS}",
        15_000,
    ),
    "all_relationships": Cliff(
        f"MATCH p = (:Grid {{id: 0}})-[:GRID*]-() WHERE all(r IN relationships(p) WHERE r.open) {_LENGTHS}",
        200,
    ),
    "no_nodes": Cliff(
        f"MATCH p = (:Grid {{id: 0}})-[:GRID*]-() WHERE none(n IN nodes(p) WHERE n.k > 31) {_LENGTHS}",
        3_000,
    ),
    "first_of_all_shortest": Cliff(
        f"{_CORNERS} MATCH p = allShortestPaths((a)-[:GRID*]-(b)) RETURN length(p) LIMIT 3", 3_000
    ),
    "all_shortest_with_predicate": Cliff(
        "MATCH (a:Chain {id: 0}), (b:Chain {id: 10}), p = allShortestPaths((a)-[*]-(b)) "
        f"WHERE length(p) > 5 {_LENGTHS}",
        200,
    ),
    "least_length": Cliff(
        "MATCH p = (:Social {id: 0})-[:SOCIAL*1..7]-(b) WITH b, min(length(p)) AS d RETURN sum(d)",
        40_000,
    ),
    "least_length_at_hub": Cliff(
        "MATCH p = (:Hub {id: 0})-[:HUB*2..4]-(b) WITH b, min(length(p)) AS d RETURN sum(d)", 30_000
    ),
    "optional_ends": Cliff(
        "MATCH (a:Social {id: 0}) OPTIONAL MATCH (a)-[:SOCIAL*1..7]-(b) RETURN count(DISTINCT b)",
        25_000,
    ),
    "large_join": Cliff("MATCH (x:Table), (y:Table) WHERE x.k = y.k RETURN count(*)", 30_000),
    "dynamic_label": Cliff(f"{_IDS} MERGE (n:$($label) {{id: i}}) RETURN count(n)", 2_000),
    "merge_at_hub": Cliff(
        f"MATCH (h:Hub {{id: 0}}) {_IDS} MERGE (h)<-[:HUB]-(f:Hub {{id: i}}) RETURN count(f)",
        2_000,
    ),
    "degree_of_hub": Cliff(
        "MATCH (h:Hub {id: 0}) UNWIND $rows AS row RETURN sum(COUNT { (h)--() })", 15_000
    ),
    "any_equal": Cliff("MATCH (n:Table) WHERE any(x IN $ids WHERE n.id = x) RETURN count(n)", 500),
    "greatest_before": Cliff(
        f"{_IDS} MATCH (n:Table) WHERE n.at < i * 20 RETURN i, max(n.at)", 2_000
    ),
    "ordered_relationships": Cliff(
        "MATCH ()-[r:CHAIN]->() WHERE r.at > 9 RETURN r.at ORDER BY r.at LIMIT 5", 100
    ),
    "join_across_with": Cliff(
        "MATCH (a:Chain) WITH * MATCH (a)<-[:CHAIN]-(:Chain {id: 7}) RETURN a.id", 50
    ),
    "staged_towards_a_hub": Cliff(
        "MATCH (:Hub {g: 2})-[:CHAIN*0..3]-(b) WITH b "
        "MATCH (b)-[:HUB]->(:Hub {id: 0}) RETURN count(*)",
        200,
    ),
    "few_distinct": Cliff("MATCH (n:Table) WHERE n.g IN $rare RETURN count(n)", 100),
    "distance": Cliff(
        f"{_IDS} MATCH (n:Table) WHERE point.distance(n.place, point({{x: i, y: 500}})) < 9 RETURN count(n)",
        2_000,
    ),
    "bounding_box": Cliff(
        f"{_IDS} MATCH (n:Table) WHERE point.withinBBox(n.place, point({{x: i, y: 0}}), point({{x: i + 9, y: 9}})) "
        "RETURN count(n)",
        2_000,
    ),
    "growing_list": Cliff(
        "MATCH (n:Chain) WITH collect(n.id) AS l RETURN size(reduce(a = [], x IN l | a + x))",
        12_000,
    ),
    "path_along_chain": Cliff(
        "MATCH p = (:Chain {id: 0})-[:CHAIN*]->(b) WHERE NOT (b)-->() RETURN size(nodes(p))", 15_000
    ),
    "unused_inner_variables": Cliff(
        "MATCH (a:Hub {id: 183}) ((c)-[:HUB]-(d)){1,2} (b) WITH b LIMIT 10 RETURN count(b)", 100
    ),
    "join_with_offset": Cliff(
        "WITH 1 AS x MATCH (a:Social), (b:Chain) WHERE a.k = b.k + x RETURN count(*)", 40_000
    ),
    "first_of_many_equal": Cliff(
        f"{_IDS} WITH i WHERE EXISTS {{ (:Table {{g: i % 2}}) }} RETURN count(i)", 1_000
    ),
    "key_in_brackets": Cliff(
        f"{_IDS} OPTIONAL MATCH (n:Table) WHERE n['id'] = i RETURN count(n)", 1_500
    ),
    "first_neighbour_of_hub": Cliff(
        f"MATCH (h:Hub {{id: 0}}) {_IDS} RETURN count([(h)<--(f) WHERE f.k > i | f][0])",
        70_000,
    ),
    "neighbours_of_hub": Cliff(
        f"MATCH (h:Hub {{id: 0}}) {_IDS} RETURN sum(size([(h)<--(f) | f]))", 1_000
    ),
    "through_hub": Cliff(
        f"{_IDS} MATCH (a:Hub {{id: i}}), (b:Hub {{id: 7}}), p = shortestPath((a)-[*]-(b)) {_LENGTHS}",
        2_500,
    ),
    "growing_property": Cliff(
        "MATCH (h:Hub {id: 0}) SET h.l = [] WITH h UNWIND $rows AS row SET h.l = h.l + row.id",
        20_000,
    ),
    "several_patterns": Cliff(
        "MATCH (n:Chain) WHERE any(p IN ['n1.*', '.*2', '(?i)N3.'] WHERE n.name =~ p) RETURN count(n)",
        30_000,
    ),
    "three_steps": Cliff(
        "MATCH (:Social)-[:SOCIAL]->()-[:SOCIAL]->()-[:SOCIAL]->() RETURN count(*)", 260_000
    ),
}


def statements(sizes: dict[str, int]) -> Iterator[Statement]:
    """Yield the statements that create the graphs."""
    for label, size in sizes.items():
        yield from SHAPES[label].statements(size)

"""Graph algorithms on a single node: comparison with GDS, and invariants of nondeterministic results."""

import json
from collections import defaultdict
from collections.abc import Iterator
from typing import Any

import neo4j
import networkx as nx
import numpy as np
import pytest
from tests.embedded.algorithms.__main__ import RECORDED, RECORDED_NODES, RECORDED_SEED
from tests.embedded.algorithms.planted import (
    communities,
    link_accuracy,
    load_planted,
    modularity,
    planted_graph,
)
from tests.embedded.algorithms.queries import RunQuery, differs, load, results

import samyama
from samyama._engine.config.schema import Limits, Settings
from samyama._engine.gds.modes import mode_configs
from samyama._engine.gds.procedures import ALGORITHMS
from samyama._engine.procedures import built_in
from samyama.errors import SamyamaError
from samyama.testing.bolt import BoltConnection

#: More than two chunks of parallel work.
NODES = 4_500
EDGES = planted_graph(NODES, 18_000, 1)
#: Required options, and options that make an algorithm deterministic or fast.
CONFIGS: dict[str, dict[str, Any]] = {
    "betweenness": {"samplingSize": 40, "samplingSeed": 1},
    "leiden": {"randomSeed": 1},
    "fastRP": {"embeddingDimension": 8, "randomSeed": 1},
    "knn": {"nodeProperties": "k", "randomSeed": 1},
    "knn.filtered": {"nodeProperties": "k", "randomSeed": 1},
    "node2vec": {"embeddingDimension": 4, "walkLength": 3, "walksPerNode": 1, "randomSeed": 1},
    "randomWalk": {"walkLength": 2, "walksPerNode": 1, "randomSeed": 1},
    "scaleProperties": {"nodeProperties": "k", "scaler": "Mean"},
    "shortestPath.dijkstra": {"targetNode": 1},
    "shortestPath.yens": {"targetNode": 1, "k": 3},
    "shortestPath.astar": {"targetNode": 1, "latitudeProperty": "k", "longitudeProperty": "k"},
}
PROJECT = "CALL gds.graph.project('g', {N: {properties: 'k'}}, {R: {orientation: 'UNDIRECTED'}})"


def query_function(db: samyama.Database) -> RunQuery:
    return lambda query, parameters: db.execute(query, parameters).values()


def config_of(kind: Any) -> dict[str, Any]:
    return CONFIGS.get(kind.NAME, {}) | (
        {"sourceNode": 0} if "source_node" in kind.__struct_fields__ else {}
    )


@pytest.fixture(scope="module")
def run_query() -> Iterator[RunQuery]:
    with samyama.open() as db:
        load_planted(query_function(db), NODES, EDGES)
        db.execute(PROJECT).consume()
        yield query_function(db)


def test_results_match_gds() -> None:
    """``make long NAME=against-gds ARGS=--record`` records the expected results."""
    recorded = map(json.loads, RECORDED.read_text("utf-8").splitlines())
    with samyama.open() as db:
        load(query_function(db), RECORDED_SEED, RECORDED_NODES)
        for (statement, ours), theirs in zip(results(query_function(db)), recorded, strict=True):
            assert not differs(ours, theirs), statement


def test_a_missing_input_is_an_error_and_not_a_score() -> None:
    with samyama.open() as db:
        db.execute("CREATE ()<-[:R]-()-[:R {w: 1}]->()").consume()
        db.execute("CALL gds.graph.project('g', '*', {R: {properties: 'w'}})").consume()
        with pytest.raises(SamyamaError, match="a weight is missing"):
            db.execute(
                "CALL gds.eigenvector.stream('g', {relationshipWeightProperty: 'w'})"
            ).consume()
        for name in ("cosine", "pearson", "euclidean", "overlap"):
            with pytest.raises(SamyamaError, match="null"):
                db.execute(f"RETURN gds.similarity.{name}(null, [1])").consume()


def test_every_mode_of_every_algorithm_runs() -> None:
    with samyama.open() as db:
        load_planted(query_function(db), 4, [[0, 1], [1, 2], [2, 0], [3, 1]])
        db.execute(PROJECT).consume()
        for number, kind in enumerate(ALGORITHMS):
            for mode in ("stream", "stats", *mode_configs(kind)):
                fields = (
                    mode_configs(kind)[mode].__struct_encode_fields__
                    if mode in mode_configs(kind)
                    else ()
                )
                names = {
                    key: f"output{number}" for key in fields if key.endswith(("Property", "Type"))
                }
                keys = config_of(kind) | names | {"relationshipTypes": "R"}
                for name in (f"gds.{kind.NAME}.{mode}", f"gds.{kind.NAME}.{mode}.estimate"):
                    (row, *_) = db.execute(f"CALL {name}('g', $keys)", keys=keys).data()
                    assert row.get(kind.RESULT.COUNT, 1) > 0, name
        listed = db.execute(
            "CALL gds.list() YIELD name, type WHERE type = 'procedure' RETURN name"
        ).value()
    assert set(listed) == {name for name in built_in().names() if name.startswith("gds.")}


def test_no_algorithm_fails_without_relationships() -> None:
    with samyama.open() as db:
        for graph in ("nothing", "one"):
            nodes = "{N: {label: '*', properties: {k: {defaultValue: 0}}}}"
            types = "{R: {type: '*', orientation: 'UNDIRECTED'}}"
            db.execute(f"CALL gds.graph.project('{graph}', {nodes}, {types})")
            for kind in (kind for kind in ALGORITHMS if "sourceNode" not in config_of(kind)):
                db.execute(
                    f"CALL gds.{kind.NAME}.stats('{graph}', $keys)", keys=config_of(kind)
                ).consume()
            db.execute("CREATE ()").consume()


@pytest.mark.parametrize(
    "kind",
    [kind for kind in ALGORITHMS if "sourceNode" not in config_of(kind)],
    ids=lambda kind: kind.NAME,
)
def test_a_result_does_not_depend_on_the_threads(run_query: RunQuery, kind: Any) -> None:
    call = f"CALL gds.{kind.NAME}.stream('g', $keys)"
    single, many = (
        run_query(call, {"keys": config_of(kind) | {"concurrency": threads}}) for threads in (1, 8)
    )
    assert single == many


@pytest.mark.parametrize("name", ["louvain", "leiden"])
def test_communities_are_as_good_as_in_networkx(run_query: RunQuery, name: str) -> None:
    graph = nx.MultiGraph(map(tuple, EDGES))
    graph.add_nodes_from(range(NODES))
    actual = communities(run_query, name, "g", CONFIGS.get(name, {}))
    theirs = nx.community.louvain_communities(graph, seed=1)
    best = modularity(
        EDGES, {node: number for number, nodes in enumerate(theirs) for node in nodes}
    )
    assert modularity(EDGES, actual) >= 0.99 * best
    ((reported,),) = run_query(
        f"CALL gds.{name}.stats('g', $keys) YIELD modularity", {"keys": CONFIGS.get(name, {})}
    )
    assert reported == pytest.approx(modularity(EDGES, actual))
    members = defaultdict(list)
    for node, community in actual.items():
        members[community].append(node)
    assert name == "louvain" or all(
        nx.is_connected(graph.subgraph(nodes)) for nodes in members.values()
    )


def test_knn_finds_most_neighbors_and_fast_rp_keeps_groups_together(run_query: RunQuery) -> None:
    keys = {"embeddingDimension": 32, "randomSeed": 1}
    embedded = run_query("CALL gds.fastRP.stream('g', $keys)", {"keys": keys})
    run_query("CALL gds.fastRP.mutate('g', $keys)", {"keys": keys | {"mutateProperty": "e"}})
    vectors = np.array([vector for _, vector in embedded])
    vectors /= np.maximum(np.linalg.norm(vectors, axis=1, keepdims=True), 1e-9)
    pairs = run_query(
        "CALL gds.knn.stream('g', {nodeProperties: 'e', topK: 10, randomSeed: 1})", {}
    )
    sampled = [(node, other) for node, other, _ in pairs if node < 200]
    tenth_best = np.sort(vectors[:200] @ vectors.T)[:, -11]
    assert (
        np.mean(
            [vectors[node] @ vectors[other] >= tenth_best[node] - 1e-6 for node, other in sampled]
        )
        > 0.9
    )
    group = communities(run_query, "louvain", "g", {})
    assert np.mean([group[node] == group[other] for node, other in sampled]) > 0.4


@pytest.mark.parametrize(
    ("name", "keys"), [("knn", {"nodeProperties": "x"}), ("nodeSimilarity", {})]
)
def test_one_source_can_be_ranked_against_all_nodes(name: str, keys: dict[str, object]) -> None:
    with samyama.open() as db:
        db.execute(
            """UNWIND range(0, 50000) AS i UNWIND [0, 2] AS j
            RETURN gds.graph.project('g', i, j, {sourceNodeProperties: {x: i}, targetNodeProperties: {x: j}})"""
        ).consume()
        query = f"CALL gds.{name}.filtered.stats('g', $keys) YIELD similarityPairs"
        assert db.execute(query, keys=keys | {"sourceNodeFilter": 1, "topK": 10**6}).value() == [
            50_000
        ]


def test_personalized_page_rank_needs_no_projection(run_query: RunQuery) -> None:
    keys = {"tolerance": 1e-3, "relationshipWeightProperty": "w"}
    graph = {"relationshipProjection": {"R": {"properties": "w"}}}
    local = "CALL samyama.personalizedPageRank($sources, $keys) YIELD node, score RETURN id(node), score"
    global_query = "CALL gds.pageRank.stream($graph, $keys) YIELD nodeId, score WHERE score > 0 RETURN nodeId, score"
    sources = [EDGES[0][0], EDGES[1][0]]
    actual = {row[0]: row[1] for row in run_query(local, {"sources": sources, "keys": keys})}
    expected = run_query(global_query, {"graph": graph, "keys": keys | {"sourceNodes": sources}})
    assert actual == pytest.approx({row[0]: row[1] for row in expected})
    assert len(sources) < len(actual) < NODES / 4


def test_path_nodes_are_real_graph_nodes(run_query: RunQuery) -> None:
    query = """
        CALL gds.bfs.stream('g', {sourceNode: $source, maxDepth: 1}) YIELD nodeIds, path
        RETURN size(nodeIds), COUNT { MATCH (n) WHERE n IN nodes(path) }"""
    ((visited, matched),) = run_query(query, {"source": EDGES[0][0]})
    assert visited == matched > 1
    query = """
        CALL gds.bfs.stream('g', {sourceNode: $source, maxDepth: 1}) YIELD path
        WITH path, relationships(path)[0] AS first RETURN [startNode(first), endNode(first)] = nodes(path)[..2]"""
    assert run_query(query, {"source": EDGES[0][0]}) == [[True]]


def test_the_relationships_of_paths_are_equal_only_if_their_steps_are() -> None:
    with samyama.open() as db:
        db.execute("CREATE (a:A)-[:R {w: 1}]->(:B), (a)-[:R {w: 50}]->(:B)")
        db.execute("CALL gds.graph.project('g', '*', {R: {properties: 'w'}})").consume()
        query = """
            MATCH (a:A), (b:B) UNWIND ['w', 'w', null] AS weight
            CALL gds.shortestPath.dijkstra.stream(
                'g', {sourceNode: a, targetNode: b, relationshipWeightProperty: weight})
            YIELD path WITH relationships(path)[0] AS r, count(*) AS paths RETURN r.cost, paths ORDER BY paths"""
        assert db.execute(query).values() == [[1.0, 1], [50.0, 2], [1.0, 3]]


def test_tiny_weights_are_rejected_and_a_projected_property_can_be_summed() -> None:
    with samyama.open() as db:
        db.execute("CREATE (:P {n: 1})-[:R {w: 5e-324}]->(:P {n: 2})")
        db.execute(
            "CALL gds.graph.project('g', {P: {properties: 'n'}}, {R: {properties: 'w'}})"
        ).consume()
        query = "MATCH (p:P) RETURN sum(gds.util.nodeProperty('g', p, 'n'))"
        assert db.execute(query).value() == [3]
        for name in ("pageRank", "eigenvector"):
            with pytest.raises(SamyamaError, match="too close to 0"):
                db.execute(
                    f"CALL gds.{name}.stream('g', {{relationshipWeightProperty: 'w'}})"
                ).consume()


def test_estimates_accept_relationship_counts_beyond_32_bits(run_query: RunQuery) -> None:
    size = {"nodeCount": 1_000, "relationshipCount": 2**33}
    for call in ("wcc.stream.estimate($size)", "graph.project.estimate('*', '*', $size)"):
        assert run_query(f"CALL gds.{call} YIELD relationshipCount", {"size": size}) == [[2**33]]


@pytest.mark.parametrize(
    "project_query",
    [
        "CALL gds.graph.project('g', 'Draft', '*') YIELD nodeCount RETURN nodeCount",
        "MATCH (n:Draft) RETURN gds.graph.project('g', n).nodeCount",
        "CALL gds.graph.project.cypher('g', 'MATCH (n:Draft) RETURN id(n) AS id',"
        " 'MATCH (n)-->(m) RETURN id(n) AS source, id(m) AS target') YIELD nodeCount RETURN nodeCount",
    ],
)
def test_a_projection_holds_no_reusable_id(project_query: str) -> None:
    """The projection outlives a statement that fails, and the next nodes get the ids that this statement has used."""
    with samyama.open() as db:
        with pytest.raises(SamyamaError, match="only committed data"):
            db.execute(f"CREATE (:Draft) WITH 1 AS one {project_query}").consume()
        with db.session() as session:
            (transaction := session.begin_transaction()).run("CREATE (:Draft)").consume()
            with pytest.raises(SamyamaError, match="only committed data"):
                transaction.run(project_query).consume()
        db.execute("CREATE (:Draft)")
        assert db.execute_query(project_query).records[0][0] == 1


def test_write_mode_follows_a_match_and_commits_independently() -> None:
    write = """
        MATCH (n:N) WHERE n.k < 2 CALL gds.spanningTree.write('g',
          {sourceNode: n, writeProperty: 'w', writeRelationshipType: 'T'}) YIELD relationshipsWritten
        RETURN n.k, relationshipsWritten ORDER BY n.k"""
    with (
        samyama.open() as db,
        neo4j.GraphDatabase.driver(db.serve().uri) as driver,
        driver.session() as session,
    ):
        load_planted(query_function(db), 3, [[0, 1], [1, 2]])
        driver.execute_query(PROJECT)
        with samyama.connect(db.serve().uri) as remote:
            for client in (db, driver, remote):
                assert [list(row) for row in client.execute_query(write).records] == [
                    [0, 2],
                    [1, 2],
                ]
        (transaction := session.begin_transaction()).run(write).consume()
        lock = "MATCH (n) SET n.locked = true"
        with pytest.raises(neo4j.exceptions.Neo4jError, match="A write cannot follow"):
            transaction.run(lock).consume()
        with pytest.raises(samyama.SamyamaError, match="run the writes before it separately"):
            db.execute(f"{lock} WITH count(*) AS locked {write}")
        (transaction := session.begin_transaction()).run(lock).consume()
        with pytest.raises(neo4j.exceptions.Neo4jError, match="cannot follow a write"):
            transaction.run(write).consume()
        assert db.execute("MATCH (n)-[:T]->() RETURN count(*), count(n.locked)").values() == [
            [16, 0]
        ]


@pytest.mark.parametrize(
    ("weight", "back", "outward"), [(1, 0.5, 4), (1, 1e6, 1e6), (1e-6, 1e-6, 1)]
)
def test_the_steps_of_a_walk_follow_its_weights_and_factors(
    weight: float, back: float, outward: float
) -> None:
    with samyama.open() as db:
        db.execute(
            """
            UNWIND [[0, 1, 1], [0, 2, 0], [1, 0, $weight], [1, 2, 2], [1, 3, 3]] AS row
            RETURN gds.graph.project('g', row[0], row[1], {relationshipProperties: {w: row[2]}})""",
            weight=weight,
        ).consume()
        keys = {"sourceNodes": 0, "walkLength": 3, "walksPerNode": 5_000, "randomSeed": 1}
        keys |= {"relationshipWeightProperty": "w", "returnFactor": back, "inOutFactor": outward}
        ends = db.execute(
            "CALL gds.randomWalk.stream('g', $keys) YIELD nodeIds RETURN nodeIds[2]", keys=keys
        ).value()
    odds = np.array([weight / back, 0, 2, 3 / outward])
    assert np.bincount(ends, minlength=4) / len(ends) == pytest.approx(odds / odds.sum(), abs=0.03)


@pytest.mark.long
def test_node2vec_places_neighbors_close_to_each_other(run_query: RunQuery) -> None:
    assert link_accuracy(run_query, EDGES, "g") > 0.85


def test_the_filtered_search_finds_the_nearest_targets(run_query: RunQuery) -> None:
    query = """
        CALL gds.knn.filtered.stream('g', {nodeProperties: 'k', topK: 1, randomSeed: 1,
          sourceNodeFilter: range(1, 4000, 4), targetNodeFilter: range(0, 4000, 4)})
        YIELD node1, node2 RETURN node1 - node2, count(*)"""
    assert run_query(query, {}) == [[1, 1_000]]


def test_a_topological_sort_omits_what_a_cycle_reaches() -> None:
    with samyama.open() as db:
        load_planted(query_function(db), 5, [[4, 3], [3, 2], [2, 1], [1, 2], [1, 0]])
        assert db.execute("CALL gds.dag.topologicalSort.stream({})").value() == [4, 3]


@pytest.mark.parametrize(("dtype", "item_bytes"), [("float32", 4), ("float64", 24)])
def test_embeddings_keep_their_precision_and_are_estimated(dtype: str, item_bytes: int) -> None:
    vectors, nodes = (
        np.random.default_rng(1).random((300, 768), dtype),
        "{N: {properties: 'v'}}, '*'",
    )
    with samyama.open() as db:
        db.execute("UNWIND $vectors + [null] AS v CREATE (:N {v: v})", vectors=vectors)
        db.execute(f"CALL gds.graph.project('g', {nodes})").consume()
        for call in (f"project.estimate({nodes}) YIELD bytesMax", "list() YIELD sizeInBytes"):
            assert db.execute(f"CALL gds.graph.{call}").value() == pytest.approx(
                [item_bytes * vectors.size], rel=0.1
            )
        scaling = "scaleProperties.stream.estimate('g', {nodeProperties: 'v', scaler: 'Max'})"
        [scaled_bytes] = db.execute(f"CALL gds.{scaling} YIELD bytesMax").value()
        assert 24 * vectors.size < scaled_bytes < 48 * vectors.size
        streamed = db.execute(
            "CALL gds.graph.nodeProperty.stream('g', 'v') YIELD propertyValue"
        ).value()
    assert streamed == [*vectors.tolist(), None]


def test_a_retry_replays_virtual_entities() -> None:
    query = """
        MATCH (a {k: 0}) CREATE () WITH a, apoc.create.vNode(['V'], {x: 1}) AS v
        CALL gds.bfs.stream('g', {sourceNode: a}) YIELD path RETURN path, v, apoc.create.vRelationship(a, 'T', {}, v)"""
    with samyama.open() as db:
        load_planted(query_function(db), 2, [[0, 1]])
        db.execute(PROJECT).consume()
        with BoltConnection(db.serve().uri.removeprefix("bolt://")) as client:
            first, retry = (
                client.run(query, tx_metadata={"samyama.idempotency_key": "once"}).rows
                for _ in range(2)
            )
        assert None not in first[0]
        assert (retry, db.execute("RETURN COUNT { () }").value()) == (first, [3])


def test_a_deleted_node_of_a_path_is_not_matched() -> None:
    path = """MATCH (a {k: 0}), (b {k: 2})
        CALL gds.shortestPath.dijkstra.stream('g', {sourceNode: a, targetNode: b}) YIELD path
        WITH nodes(path)[1] AS deleted """
    with samyama.open() as db:
        load_planted(query_function(db), 3, [[0, 1], [1, 2]])
        db.execute(PROJECT).consume()
        db.execute("MATCH (n {k: 1}) DETACH DELETE n").consume()
        assert db.execute(path + "RETURN apoc.coll.shuffle([deleted])[0].k").value() == [None]
        with pytest.raises(samyama.SamyamaError, match="deleted after being projected"):
            db.execute(path + "MATCH (deleted) RETURN 1").consume()


def test_a_write_skips_deleted_nodes() -> None:
    with samyama.open() as db:
        load_planted(query_function(db), 3, [[0, 1], [1, 2]])
        db.execute(PROJECT).consume()
        db.execute("MATCH (n {k: 2}) DETACH DELETE n CREATE (:N {k: 3})").consume()
        assert db.execute(
            "CALL gds.degree.write('g', {writeProperty: 'd'}) YIELD nodePropertiesWritten"
        ).value() == [2]
        assert db.execute("MATCH (n) RETURN n.d ORDER BY n.k").value() == [1.0, 2.0, None]


@pytest.mark.parametrize(
    ("statement", "message"),
    [
        ("CALL gds.pageRank.stream('g', {maxIteration: 3})", "Did you mean maxIterations"),
        ("CALL gds.pageRank.stream('g', {dampingFactor: 1})", "dampingFactor"),
        ("CALL gds.pageRank.stream('g', {sourceNodes: [99999]})", "do not exist"),
        ("CALL gds.pageRank.stream('g', {relationshipWeightProperty: 'w'})", "not found"),
        ("CALL gds.pageRank.stream('other')", "Project it again"),
        ("CALL gds.wcc.mutate('g', {mutateProperty: 'k'})", "already exists"),
        ("CALL gds.leiden.stream({relationshipProjection: 'R'})", "UNDIRECTED"),
        ("CALL gds.graph.project('g', 'N', 'R')", "already exists"),
        ("CALL gds.graph.project('h', 'M', 'R')", "labels not found"),
        (
            "CALL gds.louvain.stats({relationshipProperties: 'k'}, {relationshipWeightProperty: 'k'})",
            "NaN",
        ),
        ("CALL gds.fastRP.stream('g', {embeddingDimension: 4097})", "embeddingDimension"),
        (
            "RETURN gds.graph.project('h', 1, 2, {sourceNodeProperties: {x: 9007199254740993},"
            " targetNodeProperties: {x: 0.5}})",
            "a float cannot represent",
        ),
        ("CALL gds.graph.filter('h', 'g', 'n.absent > 1', '*')", "got `n.absent`"),
        ("CALL gds.graph.filter('h', 'g', '*', 'n:N')", "r:Name"),
        ("CALL gds.graph.project.rows('h', [[1, 2]], true)", "was not created by"),
        (
            "CALL gds.knn.filtered.stats('g', {nodeProperties: 'k', sourceNodeFilter: 'M'})",
            "missing",
        ),
        ("RETURN gds.graph.project('h', 'text')", "must be a node"),
        (
            "RETURN gds.graph.project('h', 1, 2, {relationshipType: apoc.text.repeat('x', 1001)})",
            "at most",
        ),
    ],
)
def test_an_invalid_call_is_rejected(run_query: RunQuery, statement: str, message: str) -> None:
    with pytest.raises(SamyamaError, match=message):
        run_query(statement, {})
    assert run_query("CALL gds.graph.list() YIELD graphName", {}) == [["g"]]


def test_the_memory_of_an_algorithm_does_not_count_towards_the_limit_of_its_query() -> None:
    with samyama.open(settings=Settings(limits=Limits(query_memory_bytes_max=1 << 20))) as db:
        for _ in range(20):
            db.execute("UNWIND range(1, 1000) AS i CREATE (:N)-[:R]->(:N)")
        db.execute("CALL gds.graph.project('g', 'N', {R: {orientation: 'UNDIRECTED'}})").consume()
        project = """
            MATCH (a)-->(b) UNWIND range(1, 10) AS w
            RETURN gds.graph.project('rows', a, b, {relationshipProperties: {w: w}}).relationshipCount"""
        assert db.execute(project).value() == [200_000]
        for name in ("louvain", "leiden"):
            assert db.execute(f"CALL gds.{name}.stats('g') YIELD communityCount").value() == [
                20_000
            ]

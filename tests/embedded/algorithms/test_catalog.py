"""A projection's life cycle inside one statement or transaction."""

import itertools
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

import samyama
from samyama.errors import SamyamaError

#: The relationships of tenant `t` form a star with `t` leaves.
STARS = """
    UNWIND range(1, 3) AS t CREATE (hub:Hub {t: t, visits: 0})
    FOREACH (_ IN range(1, t) | CREATE (hub)-[:R]->(:Leaf))"""
DEGREES = "MATCH (hub:Hub) RETURN hub.degree ORDER BY hub.t"
WRITE = "CALL gds.degree.write('g', {writeProperty: 'degree'}) YIELD nodePropertiesWritten"
#: Each row replaces the projection.
REPLACE = """
    UNWIND range(1, 3) AS t OPTIONAL CALL gds.graph.drop('g', false) YIELD graphName
    CALL (t) { MATCH (a {t: t})-->(b) RETURN gds.graph.project('g', a, b) AS graph }"""


@pytest.fixture
def db() -> Iterator[samyama.Database]:
    with samyama.open() as opened:
        opened.execute(STARS)
        yield opened


@pytest.mark.parametrize(
    "between", ["", "WHERE nodePropertiesWritten > 0 WITH * UNWIND [1] AS one"]
)
def test_each_row_projects_writes_and_drops_a_graph_of_the_same_name(
    db: samyama.Database, between: str
) -> None:
    result = db.execute(f"""
        UNWIND [3, 1, 2] AS t WITH t ORDER BY t
        CALL (t) {{ MATCH (a {{t: t}})-->(b) RETURN gds.graph.project('g', a, b) AS graph }}
        {WRITE} {between}
        CALL (t) {{ CALL gds.degree.stream('g') YIELD score RETURN max(score) AS degree }}
        CALL gds.graph.drop('g') YIELD nodeCount
        RETURN t, nodePropertiesWritten, degree, nodeCount""")
    assert result.values() == [[t, t + 1, t, t + 1] for t in (1, 2, 3)]
    assert db.execute(DEGREES).values() == [[1], [2], [3]]


def test_one_transaction_projects_writes_and_drops(db: samyama.Database) -> None:
    with db.session() as session:
        with session.begin_transaction() as transaction:
            transaction.run("CALL gds.graph.project('g', '*', '*')").consume()
            assert transaction.run(DEGREES).values() == [[None]] * 3
            transaction.run(WRITE).consume()
            assert transaction.run(DEGREES).values() == [[1], [2], [3]]
            transaction.run("CALL gds.graph.drop('g')").consume()
        transaction = session.begin_transaction()
        next(iter(unconsumed := transaction.run("UNWIND range(1, 100000) AS i RETURN i")))
        with pytest.raises(SamyamaError, match="before the earlier results are consumed"):
            transaction.run(WRITE).consume()
        del unconsumed


def conflict_once(db: samyama.Database) -> list[None]:
    """Register ``test.conflict``, whose first call sets all ``visits`` to 10. The list gets an item for each call."""
    runs: list[None] = []

    @samyama.procedure("test.conflict")
    def conflict(_context: samyama.ProcedureContext) -> None:
        runs.append(None)
        if len(runs) == 1:
            with ThreadPoolExecutor() as thread:
                thread.submit(db.execute, "MATCH (hub:Hub) SET hub.visits = 10").result()

    db.register(conflict)
    return runs


def test_a_statement_that_finds_no_row_after_a_conflict_leaves_no_projection(
    db: samyama.Database,
) -> None:
    runs = conflict_once(db)
    db.execute("""
        MATCH (hub:Hub {t: 1, visits: 0}) CALL gds.graph.project('g', '*', '*') YIELD nodeCount
        CALL test.conflict() SET hub.visits = 1""")
    assert len(runs) == 1
    assert db.execute("RETURN gds.graph.exists('g')").value() == [False]


def test_a_statement_that_conflicts_undoes_its_catalog_changes_before_it_runs_again(
    db: samyama.Database,
) -> None:
    for name in ("kept", "old"):
        db.execute("CALL gds.graph.project($name, {Hub: {properties: 't'}}, '*')", {"name": name})
    statement = """
        MATCH (hub:Hub {t: 1}) WITH hub, hub.visits AS visits
        CALL gds.graph.project('new', '*', '*') YIELD nodeCount
        CALL gds.graph.drop('old') YIELD graphName
        CALL gds.graph.nodeProperties.drop('kept', 't') YIELD propertiesRemoved
        CALL gds.degree.mutate('kept', {mutateProperty: 'degree'}) YIELD nodePropertiesWritten
        CALL test.conflict() SET hub.visits = visits + 1"""
    runs = conflict_once(db)
    db.execute(statement)
    assert len(runs) == 2
    assert db.execute("MATCH (hub:Hub {t: 1}) RETURN hub.visits").values() == [[11]]
    listed = (
        "CALL gds.graph.list() YIELD graphName, schema RETURN graphName, keys(schema.nodes.Hub)"
    )
    assert db.execute(listed).values() == [["kept", ["degree"]], ["new", None]]


def test_a_transaction_that_conflicts_undoes_its_catalog_changes(db: samyama.Database) -> None:
    db.execute("CALL gds.graph.project('old', '*', '*')")
    attempts: list[None] = []

    def work(transaction: Any) -> None:
        attempts.append(None)
        transaction.run("CALL gds.graph.drop('old')").consume()
        transaction.run("CALL gds.graph.project('new', '*', '*')").consume()
        [visits] = transaction.run("MATCH (hub:Hub {t: 1}) RETURN hub.visits").value()
        if len(attempts) == 1:
            db.execute("MATCH (hub:Hub) SET hub.visits = 10")
        transaction.run("MATCH (hub:Hub {t: 1}) SET hub.visits = $n", n=visits + 1).consume()

    with db.session() as session:
        session.execute_write(work)
    assert len(attempts) == 2
    assert db.execute("CALL gds.graph.list() YIELD graphName").value() == ["new"]


def test_a_retryable_failure_undoes_the_projection_of_an_auto_commit_statement() -> None:
    visit = "MATCH (hub:Hub {t: 1}) SET hub.visits = hub.visits + 1"
    with samyama.open(settings={"limits.lock_timeout_ms": 50}) as db:
        db.execute(STARS)
        with db.begin() as holder:
            holder.run(visit).consume()
            with pytest.raises(SamyamaError) as raised:
                db.execute(f"CALL gds.graph.project('g', '*', '*') YIELD nodeCount {visit}")
        assert raised.value.retryable
        assert db.execute("RETURN gds.graph.exists('g')").value() == [False]


def test_rows_that_begin_inside_a_pipeline_also_run_one_by_one(db: samyama.Database) -> None:
    db.execute(f"""
        CALL gds.graph.project('all', '*', '*') YIELD nodeCount
        {REPLACE} {WRITE} RETURN t""")
    assert db.execute(DEGREES).values() == [[1], [2], [3]]


@pytest.mark.parametrize(
    "rest",
    [
        f"WITH DISTINCT t {WRITE} RETURN t",
        f"{WRITE} WITH t LIMIT 5 {WRITE} RETURN t",
        f"{WRITE} RETURN COUNT {{ CALL gds.degree.stream('g') YIELD score RETURN score }}",
        "WITH t ORDER BY t CALL gds.wcc.stats('g') YIELD componentCount RETURN t",
        "WITH collect(t) AS ts UNWIND ts AS t CALL gds.graph.list('g') YIELD nodeCount RETURN t",
        "WITH t ORDER BY t CALL gds.graph.list() YIELD relationshipCount RETURN t",
        "WITH t ORDER BY t WHERE COUNT { CALL gds.degree.stream('g') YIELD score RETURN score } > t RETURN t",
        "RETURN t, count(*) + COUNT { CALL gds.degree.stream('g') YIELD score RETURN score }",
        "CREATE () WITH t CALL gds.wcc.stats('g') YIELD componentCount RETURN t",
        "CALL () { CALL gds.degree.stream('g') YIELD score CREATE () }",
        "CALL () { CALL gds.degree.stream('g') YIELD score CREATE () } IN TRANSACTIONS",
    ],
)
def test_a_row_never_reads_the_projection_of_a_later_row(db: samyama.Database, rest: str) -> None:
    with pytest.raises(SamyamaError, match="Use a different name for each row"):
        db.execute(f"{REPLACE} {rest}")
    db.execute(f"{REPLACE.replace('range(1, 3)', '[1]')} {rest}")


@pytest.mark.parametrize("write", ["", WRITE])
def test_a_single_row_may_replace_its_projection(db: samyama.Database, write: str) -> None:
    replace = f"""
        CALL gds.graph.project('g', '*', '*') YIELD nodeCount {write} CALL gds.graph.drop('g') YIELD graphName
        CALL gds.graph.project('g', {{Hub: {{properties: 't'}}}}, '*') YIELD projectMillis
        MATCH (hub:Hub) WITH hub ORDER BY hub.t DESC LIMIT 2 RETURN gds.util.nodeProperty('g', hub, 't')"""
    assert db.execute(replace).value() == [3, 2]
    with pytest.raises(SamyamaError, match="Use a different name for each row"):
        db.execute(f"UNWIND [1, 2] AS row CALL gds.graph.drop('g') YIELD schema {replace}")


@pytest.mark.parametrize("before", ["", WRITE, "CALL () { CREATE () } IN TRANSACTIONS"])
@pytest.mark.parametrize("after", [WRITE, "CALL () { CREATE () } IN TRANSACTIONS OF 1 ROW"])
def test_rows_that_begin_after_a_replacement_read_it(
    db: samyama.Database, before: str, after: str
) -> None:
    statement = f"""
        CALL gds.graph.project('g', '*', '*') YIELD nodeCount {before} WITH nodeCount
        {REPLACE.replace("range(1, 3)", "[2]")} UNWIND [1, 2] AS row {after} WITH row ORDER BY row
        CALL gds.graph.list('g') YIELD relationshipCount RETURN relationshipCount"""
    assert db.execute(statement).value() == [2, 2]


@pytest.mark.parametrize(
    "statement",
    [
        f"MERGE (:Hub {{t: 1}}) WITH count(*) AS one {REPLACE} WITH t LIMIT 5",
        f"""CALL gds.graph.project('g', '*', '*') YIELD nodeCount {WRITE} UNWIND [2, 3] AS row
            CALL (row) {{ WITH row WHERE row = 3 {REPLACE.replace("range(1, 3)", "[1]")} RETURN count(*) AS one }}
            WITH row ORDER BY row""",
    ],
    ids=["limit in a write", "only the last row"],
)
def test_a_waiting_row_is_noticed_in_any_position(db: samyama.Database, statement: str) -> None:
    with pytest.raises(SamyamaError, match="Use a different name for each row"):
        db.execute(f"{statement} CALL gds.graph.list('g') YIELD relationshipCount RETURN 1")


def test_a_python_function_does_not_read_ahead_of_a_replaced_projection(
    db: samyama.Database,
) -> None:
    @samyama.function("test.same")
    def same(number: int) -> int:
        return number

    db.register(same)
    rest = "WITH test.same(t) AS t CALL gds.graph.list('g') YIELD relationshipCount"
    assert db.execute(f"{REPLACE} {rest} RETURN relationshipCount").value() == [1, 2, 3]
    db.execute("CALL gds.graph.drop('g')")
    project = REPLACE.replace("OPTIONAL CALL gds.graph.drop('g', false) YIELD graphName", "")
    drop = "CALL gds.graph.drop('g') YIELD graphName"
    assert db.execute(f"{project} {rest} {drop} RETURN relationshipCount").value() == [1, 2, 3]
    # The planner cannot see this drop.
    hidden = REPLACE.replace("UNWIND range(1, 3) AS t", "WITH $t AS t") + " RETURN 1 AS one"
    with pytest.raises(SamyamaError, match="Use a different name for each row"):
        db.execute(
            f"UNWIND [1, 2] AS t CALL apoc.cypher.run($hidden, {{t: t}}) YIELD value {rest} RETURN t",
            hidden=hidden,
        )


@pytest.fixture
def composite(db: samyama.Database) -> Iterator[samyama.Session]:
    db.execute("CREATE COMPOSITE DATABASE all WAIT")
    db.execute("CREATE ALIAS all.one FOR DATABASE neo4j")
    with db.session(database="all") as session:
        yield session


def test_a_composite_subquery_never_reads_the_projection_of_a_later_row(
    composite: samyama.Session,
) -> None:
    def for_each_row(*subqueries: str) -> list[object]:
        calls = " ".join(f"CALL (t) {{ USE all.one {subquery} }}" for subquery in subqueries)
        return composite.run(f"UNWIND range(1, 3) AS t {calls} RETURN n").value()

    project = "MATCH (a {t: t})-->(b) RETURN gds.graph.project('g', a, b) AS graph"
    count = "CALL gds.graph.list('g') YIELD relationshipCount RETURN relationshipCount AS n"
    drop = "CALL gds.graph.drop('g', false) YIELD graphName RETURN count(*) AS dropped"
    assert for_each_row(project, count, drop) == [1, 2, 3]
    with pytest.raises(SamyamaError, match="Move both into one subquery"):
        for_each_row(drop, project, count)


def test_a_composite_transaction_projects_and_then_writes(
    db: samyama.Database, composite: samyama.Session
) -> None:
    with composite.begin_transaction() as transaction:
        for statement in (
            "MATCH (n) RETURN count(n)",
            "CALL gds.graph.project('g', 'Hub', '*')",
            "CALL gds.degree.stream('g') YIELD score CREATE (:Score)",
        ):
            transaction.run(f"USE all.one {statement}").consume()
        transaction.commit()
    assert db.execute("MATCH (s:Score) RETURN count(s)").value() == [3]


@pytest.mark.usefixtures("composite")
def test_a_failure_undoes_a_projection_and_a_rollback_does_not(db: samyama.Database) -> None:
    project, exists = "CALL gds.graph.project('g', '*', '*')", "RETURN gds.graph.exists('g')"
    for failing in ("RETURN 1 / 0", "RETURN unknown"):
        with db.begin() as transaction:
            transaction.run(project).consume()
            with pytest.raises(SamyamaError):
                transaction.run(failing).consume()
            transaction.close()
        assert db.execute(exists).value() == [False]
    with samyama.connect(db.serve().uri) as remote:
        for client, use in itertools.product((db, remote), ("", "USE all.one")):
            with client.session(database="all" if use else "neo4j") as session:
                transaction = session.begin_transaction()
                transaction.run(f"{use} {project}").consume()
                streaming = transaction.run("UNWIND range(1, 100000) AS i RETURN i")
                transaction.rollback()
            assert streaming.closed()
            db.execute("CALL gds.graph.drop('g')")


def test_a_configured_timeout_starts_again_after_each_batch_but_the_clients_does_not() -> None:
    iterate = """CALL apoc.periodic.iterate('UNWIND range(1, $n) AS i RETURN i',
        'CALL apoc.util.sleep(10) CREATE ()', {batchSize: 1, params: {n: $n}}) YIELD total RETURN total"""
    with samyama.open(settings={"limits.query_timeout_ms": 2_000}) as db:
        with db.begin() as transaction:
            assert transaction.run(iterate, n=210).value() == [210]
            transaction.commit()
        with pytest.raises(SamyamaError, match="timed out"):
            db.execute(samyama.Query(iterate, timeout=2.1), n=1_000)


def test_a_stream_after_a_write_is_not_buffered() -> None:
    with samyama.open(settings={"limits.query_memory_bytes_max": 8 << 20}) as db:
        db.execute("UNWIND range(1, 10000) AS i CREATE (n)-[:R]->(n)")
        db.execute("CALL gds.graph.project('g', '*', '*')")
        stream = "CALL gds.fastRP.stream('g', {embeddingDimension: 512}) YIELD embedding"
        assert db.execute(f"{WRITE} {stream} RETURN count(embedding)").value() == [10_000]


@pytest.mark.parametrize(
    "endless",
    [
        f"{REPLACE.replace('range(1, 3) AS t', 'range(1, 100000) AS i WITH 1 AS t')} {WRITE} RETURN t",
        "CALL apoc.periodic.iterate('UNWIND range(1, 100000000) AS i RETURN i', 'CREATE ()', {batchSize: 1})",
    ],
    ids=["pipeline", "iterate"],
)
def test_the_timeout_of_a_client_covers_all_calls_of_a_statement(
    db: samyama.Database, endless: str
) -> None:
    with pytest.raises(SamyamaError, match=r"timed out\. .*Batches before this one are committed"):
        db.execute(samyama.Query(endless, timeout=0.5))


def test_a_batch_reads_its_own_projection_but_a_later_clause_does_not(db: samyama.Database) -> None:
    batches = """
        UNWIND range(1, 3) AS t CALL (t) {
          OPTIONAL CALL gds.graph.drop('g', false) YIELD graphName
          CALL (t) { MATCH (a {t: t})-->(b) RETURN gds.graph.project('g', a, b) AS graph }
          CALL gds.graph.list('g') YIELD nodeCount CREATE () RETURN nodeCount
        } IN TRANSACTIONS OF 1 ROW"""
    assert db.execute(f"{batches} RETURN nodeCount").value() == [2, 3, 4]
    with pytest.raises(SamyamaError, match="Use a different name for each row"):
        db.execute(f"{batches} CALL gds.wcc.stats('g') YIELD componentCount RETURN t")


@pytest.mark.parametrize(
    "read",
    [
        "gds.graph.relationships.stream('g', 'U') YIELD sourceNodeId",
        "gds.graph.relationships.toUndirected('g', {relationshipType: 'U', mutateRelationshipType: 'V'})"
        " YIELD mutateMillis",
    ],
)
def test_a_row_never_reads_the_relationships_of_a_later_row(
    db: samyama.Database, read: str
) -> None:
    db.execute("CALL gds.graph.project('g', '*', {R: {}, U: {type: 'R'}})")
    with pytest.raises(SamyamaError, match="Use a different name for each row"):
        db.execute(f"""
            UNWIND [1, 2] AS t CALL gds.graph.relationships.drop('g', 'U') YIELD graphName
            CALL gds.graph.relationships.toUndirected('g', {{relationshipType: 'R', mutateRelationshipType: 'U'}})
            YIELD relationshipsWritten WITH t ORDER BY t CALL {read} RETURN t""")


def test_a_subquery_that_reads_the_catalog_runs_for_each_row(db: samyama.Database) -> None:
    result = db.execute(f"""{REPLACE} MATCH (hub:Hub)
        WHERE hub.t + 1 IN COLLECT {{ CALL gds.graph.list('g') YIELD nodeCount RETURN nodeCount }}
        RETURN t, hub.t""")
    assert result.values() == [[1, 1], [2, 2], [3, 3]]


def test_the_function_for_a_property_follows_the_changes_of_its_statement(
    db: samyama.Database,
) -> None:
    result = db.execute(f"""
        {REPLACE} CALL gds.degree.mutate('g', {{mutateProperty: 'd'}}) YIELD mutateMillis
        MATCH (hub {{t: t}})-->(leaf)
        RETURN gds.util.nodeProperty('g', hub, 'd'), gds.util.nodeProperty('g', leaf, 'd')""")
    assert result.values() == [[t, 0] for t in (1, 2, 2, 3, 3, 3)]
    with pytest.raises(SamyamaError, match="do not exist in the in-memory graph"):
        db.execute(
            "MATCH (hub:Hub) WITH hub ORDER BY hub.t DESC RETURN gds.util.nodeProperty('g', hub, 'd')"
        )


def test_calls_for_several_rows_share_only_an_identical_subgraph(db: samyama.Database) -> None:
    db.execute("MATCH (a:Hub {t: 1}), (b:Hub {t: 2}) CREATE (a)-[:S]->(b)")
    db.execute("CALL gds.graph.project('g', ['Hub', 'Leaf'], ['R', 'S'])")
    result = db.execute("""
        UNWIND [['Hub'], ['Hub'], ['Hub'], ['Leaf'], ['*'], ['*'], ['*'], ['Hub']] AS labels
        CALL gds.wcc.stats('g', {nodeLabels: labels}) YIELD componentCount RETURN componentCount""")
    assert result.value() == [2, 2, 2, 6, 2, 2, 2, 2]

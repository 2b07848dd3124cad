"""The metrics reference matches what a node exposes, and the values are correct."""

import re
from collections import defaultdict

import neo4j
import pytest

from samyama._client.admin import Admin
from samyama._engine.observability import METRICS
from samyama.testing import Cluster, wait_until

pytestmark = pytest.mark.cluster


def families(text: str) -> dict[str, tuple[str, str, set[str]]]:
    """Map each metric name to its type, help text and label names."""
    helps = dict(re.findall(r"^# HELP (\S+) (.*)$", text, re.MULTILINE))
    kinds = dict(re.findall(r"^# TYPE (\S+) (.*)$", text, re.MULTILINE))
    labels: defaultdict[str, set[str]] = defaultdict(set)
    for name, label_text in re.findall(r"^(\w+)(?:\{(.*)\})? \S+$", text, re.MULTILINE):
        family = name if name in kinds else re.sub(r"_(bucket|sum|count|total)$", "", name)
        assert family in kinds, f"{name} belongs to no metric family"
        labels[family] |= set(re.findall(r'(\w+)="', label_text or "")) - {"le"}
    return {name: (kinds[name], helps[name], labels[name]) for name in kinds}


def test_the_table_and_a_live_node_agree() -> None:
    with Cluster(3) as cluster:
        for node in cluster:
            report = {
                "archive": "any",
                "register": {"replaces": None},
                "databases": {"system/0": (0, 0, 0)},
            }
            Admin(node.http).report_archived(report, 60)
        _, leader_metrics = Admin(cluster.leader().http).get("/metrics")
        _, follower_metrics = Admin(cluster.followers()[0].http).get("/metrics")
    exposed, follower_families = families(leader_metrics), families(follower_metrics)
    table = {
        f"samyama_{metric.name}".removesuffix("_total"): (
            metric.kind,
            metric.help,
            {name for name, _ in metric.all_labels},
        )
        for metric in METRICS
    }
    assert exposed == table
    assert set(follower_families) == set(table)
    for metric in METRICS:
        if metric.kind == "counter" and not metric.labels:
            labels = '{database="neo4j"}' if metric.all_labels else ""
            assert f"\nsamyama_{metric.name}{labels} " in follower_metrics, (
                f"{metric.name} must be exposed from startup"
            )


def test_events_are_counted() -> None:
    with (
        Cluster(1, settings={"log": {"slow_query_ms": 2000}}) as cluster,
        cluster.driver() as driver,
    ):
        node = cluster.nodes[0]
        before = node.metrics()
        driver.execute_query("UNWIND range(1, 10) AS i CREATE (:N {i: i})")
        with driver.session() as session:
            session.run("MATCH (n:N) RETURN n").consume()
            session.run("MATCH (n:N) RETURN n.i AS i").values()
            with pytest.raises(neo4j.exceptions.ClientError):
                session.run("RETURN nothing").consume()
            transaction = session.begin_transaction()
            transaction.run("CREATE (:N)").consume()
            transaction.rollback()
        driver.execute_query("CALL apoc.util.sleep(2000) RETURN 1 AS one", routing_="r")

        def increase(name: str) -> float:
            return node.metrics()[name] - before[name]

        assert increase('samyama_statements_total{kind="write"}') >= 2
        assert increase('samyama_statements_total{kind="read"}') == 3
        assert increase('samyama_statement_failures_total{class="client"}') == 1
        assert increase("samyama_statement_rows_total") == 10 + 10 + 1
        assert increase('samyama_transactions_total{outcome="rolled_back"}') == 1
        assert increase('samyama_transactions_total{outcome="committed"}') == 2
        assert increase("samyama_commit_seconds_count") >= 1
        assert increase("samyama_log_fsync_seconds_count") >= 1
        assert increase("samyama_slow_statements_total") == 1
        now = node.metrics()
        assert now["samyama_statements_running"] == 0
        assert now["samyama_writer_entries_in_flight"] == now["samyama_writer_bytes_in_flight"] == 0
        assert now["samyama_process_resident_memory_bytes"] > 10_000_000
        buckets = [v for k, v in now.items() if k.startswith("samyama_statement_seconds_bucket")]
        assert buckets == sorted(buckets), "buckets are cumulative"
        assert buckets[-1] == now["samyama_statement_seconds_count"]
        log = wait_until(
            "the log line", lambda: "slow query" in node.log_text() and node.log_text()
        )
        line = next(line for line in log.splitlines() if "slow query" in line)
        assert "apoc.util.sleep(2000)" in line
        assert 'plan="compiled"' in line
        assert "rows=1" in line


def test_parameter_values_are_logged_only_when_enabled() -> None:
    query = "CALL apoc.util.sleep(5) RETURN $secret"
    for enabled in (False, True):
        settings = {"log": {"slow_query_ms": 1, "slow_query_parameters": enabled, "format": "json"}}
        with Cluster(1, settings=settings) as cluster, cluster.driver() as driver:
            node = cluster.nodes[0]
            driver.execute_query(query, secret="hunter2")
            wait_until("the log line", lambda node=node: "slow query" in node.log_text())
            assert ("hunter2" in node.log_text()) == enabled

"""Third-party consumers of the change feed: Kafka and ``@neo4j/graphql``."""

import json
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from tests.cluster.drivers import installed
from tests.cluster.history.archives import background, run
from tests.cluster.history.services import Kafka
from tests.support.mirror import GRAPH, Mirror, entities

from samyama._base.exit_codes import Exit
from samyama.testing import Cluster, wait_until

pytestmark = [pytest.mark.cluster, pytest.mark.long]

GRAPHQL = ("@neo4j/graphql@7.6.8", "graphql@16.15.0", f"neo4j-driver@{installed.JAVASCRIPT}")
CHURN = """MATCH (n:N) WITH n ORDER BY rand() LIMIT 300 WITH collect(n) AS some
    FOREACH (n IN some[..100] | DETACH DELETE n)
    FOREACH (n IN some[100..] | SET n.v = n.v + 1 CREATE (n)-[:R {v: n.v}]->(:N {v: 0}))"""


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with Cluster(3) as started:
        with started.driver() as driver:
            driver.execute_query("ALTER DATABASE neo4j SET OPTION txLogEnrichment 'FULL'")
        yield started


def test_graphql_delivers_subscriptions(cluster: Cluster) -> None:
    directory, script = (
        installed.node_packages("graphql-7.6.8", *GRAPHQL),
        Path(__file__).with_name("subscriptions.mjs"),
    )
    output = installed.run("node", str(script), cluster.node(1).neo4j_uri, cwd=directory)
    assert [json.loads(line)["data"] for line in output.splitlines()] == [
        {"filmCreated": {"createdFilm": {"title": "Metropolis"}}},
        {"filmUpdated": {"previousState": {"year": None}, "updatedFilm": {"year": 1927}}},
        {"filmDeleted": {"deletedFilm": {"title": "Metropolis", "year": 1927}}},
    ]


class Consumer:
    """Builds a mirror from a topic. :class:`Mirror` fails for a change that is missing or duplicated."""

    def __init__(self, kafka: Kafka) -> None:
        import confluent_kafka

        options = {
            "bootstrap.servers": kafka.address,
            "group.id": "tests",
            "isolation.level": "read_committed",
        }
        self._consumer = confluent_kafka.Consumer(options)
        self._consumer.assign(
            [confluent_kafka.TopicPartition("graph", 0, confluent_kafka.OFFSET_BEGINNING)]
        )
        self.mirror, self.count, self.deletions, self.tombstones = Mirror(), 0, 0, 0
        self.close = self._consumer.close

    def drain(self) -> int:
        """Apply what has arrived, and return the number of all messages so far."""
        for message in self._consumer.consume(10_000, 0.05):
            if message.error() is None and (value := message.value()) is not None:
                self._apply(json.loads(value))
            self.tombstones += message.error() is None and message.value() is None
        return self.count

    def _apply(self, envelope: dict[str, Any]) -> None:
        state = {side: envelope[side] for side in ("before", "after")}
        entity = envelope["after"] or envelope["before"]
        self.mirror.apply(entity | {"eventType": envelope["source"]["entity"][0], "state": state})
        self.count, self.deletions = self.count + 1, self.deletions + (envelope["op"] == "d")


def test_kafka_gets_each_change_once_while_everything_is_killed(
    cluster: Cluster, tmp_path: Path
) -> None:
    with (
        Kafka(tmp_path / "kafka") as kafka,
        cluster.driver() as driver,
        closing(Consumer(kafka)) as consumer,
    ):
        driver.execute_query("UNWIND range(1, 10000) AS i CREATE (:N {v: 0})-[:R]->(:N {v: 1})")
        command = (
            "changes",
            cluster.uri,
            "--from",
            "snapshot",
            "--kafka",
            kafka.address,
            "--topic",
            "graph",
        )
        for round in range(12):
            with background(*command):
                for _ in range(3):
                    driver.execute_query(CHURN)
                before = consumer.drain()
                wait_until("further messages", lambda before=before: consumer.drain() > before, 300)
                if round in (3, 9):
                    (leader := cluster.leader()).kill()
                    driver.execute_query(CHURN)
                    leader.restart()
                if round == 6:
                    kafka.kill()
                    kafka.start()
        run(*command, "--once")
        graph = entities(record.values() for record in driver.execute_query(GRAPH).records)
        wait_until(
            "the mirror to equal the graph",
            lambda: consumer.drain() and consumer.mirror.entities == graph,
            300,
        )
        wait_until(
            "the tombstones",
            lambda: consumer.drain() and consumer.tombstones == consumer.deletions > 0,
            60,
        )


def test_kafka_errors_say_how_to_continue(cluster: Cluster, tmp_path: Path) -> None:
    from confluent_kafka import Producer

    with Kafka(tmp_path / "kafka") as kafka, cluster.driver() as driver:
        command = ("changes", cluster.uri, "--once", "--from", "snapshot", "--kafka", kafka.address)
        driver.execute_query("CREATE (:N {text: $text})", text="x" * 3_000_000)
        run(*command)
        driver.execute_query("MATCH (n:N) SET n.more = n.text")
        assert "raise max.message.bytes of the topic" in run(*command, code=Exit.REJECTED)
        driver.execute_query(
            "CREATE OR REPLACE DATABASE neo4j OPTIONS {txLogEnrichment: 'FULL'} WAIT"
        )
        assert "a new --topic" in run(*command, code=Exit.REJECTED)
        run(*command, "--topic", "second")
        producer = Producer({"bootstrap.servers": kafka.address})
        producer.produce("samyama.neo4j.position", None, b"position")
        assert producer.flush(60) == 0
        assert "position is gone" in run(*command, code=Exit.REJECTED)

"""Stops the archiver while eight databases change, and checks that the archive and the feed have no gap."""

import itertools
import tempfile
from collections import Counter
from pathlib import Path

import click
from benchmarks.bulk import memory_bytes
from tests.cluster.history.archives import run

import samyama
from samyama.testing import Cluster, wait_until

__all__ = ["archiver_outage"]

LIMIT_BYTES = 1 << 30
DATABASES = [f"shop{number}" for number in range(8)]
ROWS, TEXT_BYTES = 50, 4_000
#: Only the archiver's position retains the changes.
SETTINGS = {"limits": {"memory_bytes_max": LIMIT_BYTES}, "history": {"bytes_max": 1 << 20}}
CUSTOMERS = """UNWIND range(1, $nodes) AS i CALL (i) {
    CREATE (:Customer {id: i, name: 'Customer ' + i, email: i + '@example.com'}) } IN TRANSACTIONS OF 20000 ROWS"""


def archiver_outage(archive: Path, *, members: int, changes_bytes: int, nodes: int) -> None:
    """Raises: AssertionError."""
    with Cluster(members, settings=SETTINGS) as cluster, samyama.connect(cluster.uri) as db:
        for name in DATABASES:
            db.execute_query(f"CREATE DATABASE {name} OPTIONS {{txLogEnrichment: 'FULL'}} WAIT")
            db.execute_query(f"UNWIND range(1, {ROWS}) AS i CREATE (:Page)", database_=name)
        with db.session(database=DATABASES[0]) as session:
            session.run(CUSTOMERS, nodes=nodes).consume()
        run("archive", cluster.uri, "--to", archive, "--once")
        holds = "data/groups/*/history/ARCHIVED"
        wait_until(
            "the archiver's position to be stored",
            lambda: all(len([*node.directory.glob(holds)]) > len(DATABASES) for node in cluster),
            60,
        )
        cursors = {name: samyama.ChangeFeed(db, database=name).position for name in DATABASES}
        expected = _write(cluster, db, changes_bytes, nodes)
        for node in cluster:
            node.kill()
            node.restart(300)
        for node, name in zip(itertools.cycle(cluster), DATABASES):
            with samyama.connect(node.bolt_uri) as member:
                seen = sum(
                    1
                    for _ in samyama.ChangeFeed(
                        member, database=name, after=cursors[name], follow=False
                    )
                )
            assert seen == expected[name], f"{name}: {seen} of {expected[name]} changes"
        _check_memory(cluster, f"the feeds returned all {expected.total():,} changes")
        run("archive", cluster.uri, "--to", archive, "--once")
        _check_memory(cluster, "archived")
        # This replays every transaction, and fails at a gap.
        print(run("backup", "verify", archive))


def _write(cluster: Cluster, db: samyama.Client, changes_bytes: int, nodes: int) -> Counter[str]:
    """Return the number of changes in each database."""
    # A record has each text in its effects, its undo log, and both states of its changes.
    count, changes = changes_bytes // (4 * ROWS * TEXT_BYTES), Counter({DATABASES[0]: nodes})
    for number, name in zip(range(count), itertools.cycle(DATABASES)):
        query = samyama.Query(
            "MATCH (p:Page) SET p.text = $text", {"samyama.idempotency_key": str(number)}
        )
        db.execute_query(query, text=str(number).ljust(TEXT_BYTES), database_=name)
        changes[name] += ROWS
        if number == count // 2:
            db.execute_query("MATCH (c:Customer) SET c.flag = true", database_=DATABASES[0])
        if (number + 1) % (count // 8) == 0:
            metrics = cluster.node(1).metrics().items()
            backlog = sum(
                value for key, value in metrics if key.startswith("samyama_archive_backlog_bytes{")
            )
            _check_memory(cluster, f"backlog {backlog / 1e6:,.0f} MB")
    return changes


def _check_memory(cluster: Cluster, stage: str) -> None:
    peak, current = (
        max(memory_bytes(node.pid, field) for node in cluster) for field in ("VmHWM", "RssAnon")
    )
    print(f"{stage}: memory {current >> 20} MiB, peak {peak >> 20} MiB", flush=True)
    assert peak < LIMIT_BYTES


@click.command()
@click.option(
    "--megabytes",
    default=2_000,
    show_default=True,
    type=click.IntRange(10),
    help="Size of the changes.",
)
@click.option(
    "--nodes", default=500_000, show_default=True, help="Nodes in the largest transaction."
)
def main(megabytes: int, nodes: int) -> None:
    """Stop the archiver of three 1 GiB nodes under load."""
    with tempfile.TemporaryDirectory() as archive:
        archiver_outage(Path(archive), members=3, changes_bytes=megabytes * 1_000_000, nodes=nodes)


if __name__ == "__main__":
    main()

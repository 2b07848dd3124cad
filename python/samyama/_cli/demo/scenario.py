"""The demonstration, one function per step. Every claim is checked before it is printed."""

from __future__ import annotations

import json
import logging
import time
from typing import TYPE_CHECKING, Any

from rich.table import Table
from rich.text import Text

from samyama._cli.demo.families import MARRIAGES, WEALTH
from samyama._cli.demo.writers import Writers
from samyama._cli.terminal import Console
from samyama._client.admin import Admin
from samyama.testing import Cluster, Node, wait_until

if TYPE_CHECKING:
    import neo4j

__all__ = ["DemoFailed", "run_demo"]

TICKS_BEFORE, TICKS_AFTER = 300, 300
#: The timeout for requests to the isolated node.
ISOLATED_TIMEOUT_S = 5


class DemoFailed(AssertionError):
    """The cluster did not do what the demonstration claims."""


def check(condition: bool, message: str) -> None:
    if not condition:
        raise DemoFailed(message)


class Demo:
    """State shared by the steps: the cluster, a routing driver, the console, and the summary rows."""

    def __init__(self, cluster: Cluster, driver: neo4j.Driver, console: Console) -> None:
        self.cluster, self.driver, self.console = cluster, driver, console
        self.facts: list[tuple[str, str]] = []
        self.acknowledged: set[str] = set()

    def step(self, title: str) -> None:
        self.console.print()
        self.console.rule(f"[bold]{title}", align="left")

    def print_message(self, text: str) -> None:
        self.console.print(text, highlight=False)

    def run(self, query: str, **parameters: Any) -> list[neo4j.Record]:
        return self.driver.execute_query(query, parameters).records

    def show(self, query: str, **parameters: Any) -> list[neo4j.Record]:
        """Print a query and its rows as a table."""
        self.console.print(Text(query, style="cyan"))
        records = self.run(query, **parameters)
        table = Table(*(records[0].keys() if records else ["(no rows)"]))
        for record in records:
            table.add_row(
                *(", ".join(v) if isinstance(v, list) else str(v) for v in record.values())
            )
        self.console.print(table)
        return records


def run_demo(console: Console) -> None:
    """Run all steps on a new cluster, which is removed when this returns.

    Raises: DemoFailed: a claim did not hold; the message says which.
    """
    for name in ("neo4j", "neo4j.pool", "neo4j.session"):
        logging.getLogger(name).setLevel(
            logging.CRITICAL
        )  # Do not print the driver's warnings: its retries are expected here.
    began = time.monotonic()
    with Cluster(3, links=True) as cluster, cluster.driver() as driver:
        demo = Demo(cluster, driver, console)
        demo.facts.append(
            (
                "3 processes, one cluster",
                f"{time.monotonic() - began:.1f} s to the first leader",
            )
        )
        for step in (
            members,
            show_write,
            query_families,
            kill_leader,
            restart_killed_node,
            partition,
        ):
            step(demo)
        final_checks(demo)
    summary = Table("Claim", "Observed", title="Summary", title_justify="left")
    for fact in demo.facts:
        summary.add_row(*fact)
    console.print()
    console.print(summary)
    console.print(
        f"All checks passed in {time.monotonic() - began:.0f} s. The cluster has been removed."
    )


def members(demo: Demo) -> None:
    """Show the nodes and the leader."""
    demo.step("Three processes, three disks, one database")
    leader = demo.cluster.leader()
    table = Table("Node", "Process", "Bolt", "Role", "Term")
    for node in demo.cluster:
        status = node.status()
        role = "[bold green]leader[/bold green]" if node is leader else status.role
        table.add_row(str(node.id), str(node.pid), node.bolt, role, str(status.term))
    demo.console.print(table)


def show_write(demo: Demo) -> None:
    """Show when a single write reaches each disk, is committed, and is applied."""
    demo.step("The path of a write")
    query = 'CREATE (p:Person {name: "Alice"}) RETURN elementId(p) AS id'
    demo.print_message(f"[cyan]{query}[/cyan]   (official neo4j Python driver)")
    wait_until("a write without an election", lambda: _trace_write(demo, query))


def _trace_write(demo: Demo, query: str) -> bool:
    """Return False if an election interfered, because only the write's leader has the whole trace."""
    leader = demo.cluster.leader()
    status = leader.status()
    began = time.monotonic()
    with demo.driver.session() as session:
        record = session.run(query).single(strict=True)
        took_ms = 1000 * (time.monotonic() - began)
        index = int(next(iter(session.last_bookmarks().raw_values)).rsplit(":", 1)[1])

    def complete() -> dict[str, Any] | None:
        code, body = Admin(leader.http).get(f"/log/{index}")
        trace: dict[str, Any] = json.loads(body) if code == 200 else {}
        on_followers = len(trace.get("followers_us", {})) == len(demo.cluster.nodes) - 1
        # The followers alone are a majority, so the leader's own flush may be the last stage.
        return trace if on_followers and None not in trace.values() else None

    wait_until(
        "the write to be on every disk",
        lambda: complete() or status.role != "leader" or leader.status().term != status.term,
    )
    if (trace := complete()) is None:
        return False
    stages = [
        (
            0,
            f"node {leader.id} (leader) appends it to its log: index {trace['index']}, term {trace['term']}",
        ),
        (trace["flushed_us"], f"on the disk of node {leader.id} (fdatasync)"),
        *(
            (us, f"on the disk of node {id}, acknowledged to the leader")
            for id, us in trace["followers_us"].items()
        ),
        (trace["committed_us"], "committed: a majority has it on disk"),
        (trace["applied_us"], "applied to the graph; the client gets its response"),
    ]
    table = Table("µs", "Stage")
    for us, stage in sorted(stages, key=lambda pair: pair[0]):
        table.add_row(f"{us:>7,}", stage)
    demo.console.print(table)
    demo.print_message(
        f"New node: {record['id']}. The driver received the response after {took_ms:.1f} ms."
    )
    majority = sorted([trace["flushed_us"], *trace["followers_us"].values()])[
        len(demo.cluster.nodes) // 2
    ]
    check(majority <= trace["applied_us"], "a write was applied before a majority had it on disk")
    demo.facts.append(
        ("A write is on a majority's disks before it is acknowledged", f"{majority:,} µs")
    )
    return True


def query_families(demo: Demo) -> None:
    """Load a small graph and query it."""
    demo.step("A small real graph: marriages in Florence, about 1430 (Padgett and Ansell 1993)")
    demo.run("CREATE CONSTRAINT family_name IF NOT EXISTS FOR (f:Family) REQUIRE f.name IS UNIQUE")
    demo.run(
        "UNWIND $families AS f CREATE (:Family {name: f.name, wealth: f.wealth})",
        families=[{"name": name, "wealth": wealth} for name, wealth in WEALTH.items()],
    )
    demo.run(
        "UNWIND $marriages AS m MATCH (a:Family {name: m[0]}), (b:Family {name: m[1]}) CREATE (a)-[:MARRIED]->(b)",
        marriages=[list(pair) for pair in MARRIAGES],
    )
    best = demo.show(
        "MATCH (f:Family)-[:MARRIED]-(other) RETURN f.name AS family, f.wealth AS wealth, count(other) AS marriages "
        "ORDER BY marriages DESC, family LIMIT 4"
    )
    check(
        best[0]["family"] == "Medici" and best[0]["marriages"] == 6,
        "the Medici married into six families",
    )
    path = demo.show(
        "MATCH p = shortestPath((:Family {name: 'Pazzi'})-[:MARRIED*]-(:Family {name: 'Strozzi'})) "
        "RETURN [f IN nodes(p) | f.name] AS `from the Pazzi to the Strozzi`, length(p) AS marriages"
    )
    check(path[0]["marriages"] == 4, "four marriages lead from the Pazzi to the Strozzi")
    demo.facts.append(
        ("A graph of families", f"{len(WEALTH)} families, {len(MARRIAGES)} marriages, two queries")
    )


def kill_leader(demo: Demo) -> None:
    """Kill the leader with kill -9 while clients write, and check that no acknowledged write is lost."""
    cluster = demo.cluster
    demo.step("kill -9 of the leader, under load")
    old = cluster.leader()
    with Writers(demo.driver) as writers:
        writers.wait_for(TICKS_BEFORE)
        pid = old.pid
        started = time.monotonic()
        old.kill()
        demo.print_message(
            f"[red]kill -9 {pid}[/red]: node {old.id}, the leader, while 4 clients write"
        )
        new = cluster.wait_for_leader(other_than=old.id)
        elected_ms = 1000 * (time.monotonic() - started)
        writers.wait_for(TICKS_AFTER)
    gap_ms = writers.gap_ms(started)
    demo.acknowledged = set(writers.acknowledged)
    check(not writers.failed, f"clients saw failures: {writers.failed[:3]}")
    demo.print_message(
        f"Node {new.id} leads in term {new.status().term}, seen after {elected_ms:.0f} ms."
    )
    demo.print_message(
        f"[bold]{gap_ms:.0f} ms[/bold] between the last acknowledgement before and the first after."
    )
    missing, duplicated = compare(demo)
    demo.print_message(
        f"Commits with an unknown outcome, retried with their idempotency key: {writers.unknown}."
    )
    demo.print_message(
        f"{len(demo.acknowledged)} writes were acknowledged; missing now: {missing}, duplicated: {duplicated}."
    )
    demo.facts.append(
        ("kill -9 of the leader under load", f"{gap_ms:.0f} ms of downtime, no write lost")
    )


def compare(demo: Demo) -> tuple[int, int]:
    """Count acknowledged writes that are missing and writes applied twice; check that there are none."""
    found = [record["id"] for record in demo.run("MATCH (t:Tick) RETURN t.id AS id")]
    missing, duplicated = len(demo.acknowledged - set(found)), len(found) - len(set(found))
    check(missing == 0, f"{missing} acknowledged writes were lost")
    check(duplicated == 0, f"{duplicated} writes were applied twice")
    return missing, duplicated


def restart_killed_node(demo: Demo) -> None:
    """Start the killed node again and wait until it has caught up."""
    demo.step("The killed node restarts")
    dead = next(node for node in demo.cluster if not node.alive)
    began = time.monotonic()
    dead.start()
    dead.wait_ready()
    statuses = demo.cluster.wait_converged()
    took_ms = 1000 * (time.monotonic() - began)
    status = statuses[dead.id]
    demo.print_message(
        f"Node {dead.id} replayed its log, caught up, and is at index {status.applied_index}."
    )
    demo.print_message(f"All three graphs have the fingerprint {status.fingerprint}.")
    demo.facts.append(
        ("The killed node catches up", f"{took_ms:.0f} ms from start to equal graphs")
    )


def partition(demo: Demo) -> None:
    """Isolate the leader, check that only the majority serves, and reconnect it."""
    cluster = demo.cluster
    demo.step("A network partition isolates the leader")
    old = cluster.leader()
    cut = time.monotonic()
    cluster.isolate(old.id)
    demo.print_message(
        f"Node {old.id}, the leader, is isolated. Each request to it may take {ISOLATED_TIMEOUT_S} s."
    )
    new = cluster.wait_for_leader(other_than=old.id)
    with cluster.driver(new) as majority:
        majority.execute_query("CREATE (:Note {text: 'written by the majority'})")
    serving_ms = 1000 * (time.monotonic() - cut)
    demo.print_message(
        f"[green]The majority[/green] has node {new.id} as leader and wrote after {serving_ms:.0f} ms."
    )
    write_outcome = query_node(demo, old, "CREATE (:Note {text: 'written by the minority'})")
    demo.print_message(f"[yellow]The minority[/yellow], asked to write: {write_outcome}")
    read_outcome = query_node(demo, old, "MATCH (n:Note) RETURN count(n) AS notes")
    demo.print_message(f"[yellow]The minority[/yellow], asked to read: {read_outcome}")
    stale = query_node(
        demo, old, "MATCH (n:Note) RETURN count(n) AS notes", {"samyama.read": "stale"}
    )
    demo.print_message(
        f"[yellow]The minority[/yellow], asked for a stale read (samyama.read = stale): {stale} notes"
    )
    check(stale == 0, "a stale read of the minority saw the majority's write")
    check(isinstance(write_outcome, str), "the minority acknowledged a write")
    check(isinstance(read_outcome, str), "the minority served a linearizable read")
    cluster.heal()
    cluster.wait_converged()
    texts = [record["text"] for record in demo.run("MATCH (n:Note) RETURN n.text AS text")]
    check(texts == ["written by the majority"], f"after healing there are {texts}")
    demo.print_message("Healed: all three are equal again, and only the majority's note is there.")
    demo.facts.append(
        ("A partition", f"majority writes after {serving_ms:.0f} ms, minority rejects requests")
    )


def query_node(
    demo: Demo, node: Node, query: str, metadata: dict[str, Any] | None = None
) -> str | int:
    """Return one node's result or error code, without retries."""
    from neo4j import Query
    from neo4j.exceptions import DriverError, Neo4jError

    with demo.cluster.driver(node) as driver, driver.session() as session:
        try:
            rows = session.run(Query(query, metadata=metadata, timeout=ISOLATED_TIMEOUT_S)).values()
        except Neo4jError as error:
            return f"rejected, {error.code}"
        except DriverError as error:
            return f"rejected, {type(error).__name__}"
    return int(rows[0][0]) if rows else 0


def final_checks(demo: Demo) -> None:
    """Check that every acknowledged write is on every node, and stop the nodes."""
    demo.cluster.wait_converged()
    compare(demo)
    for node in reversed(demo.cluster.nodes):
        check(node.stop() == 0, f"node {node.id} did not shut down cleanly")

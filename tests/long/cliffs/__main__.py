"""Lists generated queries that do far more work than an equivalent query, or take longer than in Neo4j.

A query may take three times Neo4j's CPU time plus 50 ms, without compilation on either side. So Neo4j runs each
query that takes longer than 50 ms here, and a sample of the others to compare results.
"""

import argparse
import sys
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack
from itertools import count

from benchmarks.against_neo4j.client import TimingConnection
from benchmarks.against_neo4j.measure import query_cpu_s
from benchmarks.against_neo4j.servers import Server
from tests.embedded.against_neo4j.neo4j import CURRENT, Neo4j
from tests.long.cliffs.families import draw_family
from tests.long.cliffs.graphs import SHAPES, Statement
from tests.long.cliffs.work import Outcome, differences, run

from samyama.testing import Cluster

FACTOR, ALLOWANCE_S = 3, 0.05
SAMPLE_EVERY = 25


def _measure(
    server: Server, statement: Statement, timeout_s: float, times: int = 2
) -> tuple[float, Outcome]:
    """Return the shortest CPU time of several runs. The first one includes the compilation."""
    runs = []
    for _ in range(times):
        before = query_cpu_s(server)
        outcome = run(server.connection, *statement, timeout_s)
        runs.append((query_cpu_s(server) - before, outcome))
        if runs[-1][0] < ALLOWANCE_S or outcome.error:
            break
    return min(runs, key=lambda sample: sample[0])


def _compare_with_neo4j(
    ours: Server,
    neo4j: Server,
    statement: Statement,
    profiled: tuple[float, Outcome],
    timeout_s: float,
    *,
    is_sample: bool,
) -> Iterator[str]:
    our_s, outcome = profiled
    if our_s >= ALLOWANCE_S and not outcome.error:
        our_s, outcome = _measure(ours, statement, timeout_s)
    if our_s < ALLOWANCE_S and not outcome.error and not is_sample:
        return
    run(neo4j.connection, f"EXPLAIN {statement[0]}", statement[1], 60)
    their_s, their = _measure(
        neo4j, statement, timeout_s / FACTOR if outcome.error else min(timeout_s, 0.1 + 2 * our_s)
    )
    if their.error:
        return
    if outcome.error or our_s > FACTOR * their_s + ALLOWANCE_S:
        yield f"slow {our_s:.3f} s against {their_s:.3f} s: {statement[0]} {outcome.error[:70]}"
    elif outcome.result != their.result:
        yield f"returns {outcome.result}, but Neo4j {their.result}: {statement[0]}"


def _servers(stack: ExitStack, size: int) -> list[Server]:
    """Start Samyama with quarter-size and full-size graphs, and Neo4j with the full size."""
    nodes = [stack.enter_context(Cluster(1)).nodes[0] for _ in range(2)]
    neo4j = stack.enter_context(
        Neo4j(
            options=(
                "-Xmx2g",
                "-XX:+UseSerialGC",
                "-XX:-UseDynamicNumberOfCompilerThreads",
                "-DpageCacheMiB=512",
            ),
            version=CURRENT,
        )
    )
    endpoints = [
        *(("samyama", node.pid or 0, node.bolt) for node in nodes),
        ("neo4j", neo4j.pid, neo4j.address),
    ]
    servers = [
        Server(name, pid, stack.enter_context(TimingConnection(address, timeout_s=600)))
        for name, pid, address in endpoints
    ]
    for server, nodes_each in zip(servers, (size // 4, size, size), strict=True):
        print(f"Loading {server.name} with {nodes_each} nodes of each shape", file=sys.stderr)
        for shape in SHAPES.values():
            for statement in shape.statements(nodes_each):
                server.connection.run(*statement)
    servers[-1].connection.run("CALL db.prepareForReplanning()")
    return servers


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.long.cliffs", description=__doc__)
    parser.add_argument("--queries", type=int, default=5_000)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--size", type=int, default=10_000, help="nodes of each shape")
    parser.add_argument("--timeout-s", type=float, default=1.0)
    arguments = parser.parse_args()
    seen, findings = set[str](), Counter[str]()
    with ExitStack() as stack:
        small, large, neo4j = _servers(stack, arguments.size)
        for seed in count(arguments.seed * 1_000_000):
            family = draw_family(seed)
            before, after = (
                [
                    _measure(
                        server, (f"PROFILE {text}", parameters), arguments.timeout_s / divisor, 1
                    )
                    for text, parameters in family
                ]
                for server, divisor in ((small, 4), (large, 1))
            )
            mismatches = [
                *differences(
                    family, [outcome for _, outcome in before], [outcome for _, outcome in after]
                )
            ]
            for statement, profiled in zip(family, after, strict=True):
                seen.add(statement[0])
                mismatches += _compare_with_neo4j(
                    large,
                    neo4j,
                    statement,
                    profiled,
                    arguments.timeout_s,
                    is_sample=len(seen) % SAMPLE_EVERY == 0,
                )
            for finding in mismatches:
                findings[finding.split()[0]] += 1
                print(f"[{seed}] {finding}", flush=True)
            if seed % 100 == 99 or len(seen) >= arguments.queries:
                print(f"{len(seen)} queries, findings: {dict(findings) or 'none'}", flush=True)
            if len(seen) >= arguments.queries:
                break
    return int(bool(findings))


if __name__ == "__main__":
    sys.exit(main())

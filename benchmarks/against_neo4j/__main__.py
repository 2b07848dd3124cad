"""Measures Samyama and Neo4j Community side by side: one node each, the same graph, indexes and requests.

The results of all reads are compared first. Then the servers are warmed up with all reads, and each read is measured
alternately, over one connection. Updates follow in the same way; both servers flush them to disk. A ratio is Neo4j's
elapsed time divided by Samyama's. The exit code is 1 if a query fails or the results differ.
"""

import argparse
import json
import os
import re
import statistics
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import asdict
from pathlib import Path
from typing import Any

from rich.console import Console
from tests.embedded.against_neo4j.neo4j import Neo4jUnavailable
from tests.long.cliffs import known

from benchmarks.against_neo4j.measure import Measurements, Trial
from benchmarks.against_neo4j.network import Sizes
from benchmarks.against_neo4j.queries import cliff_queries, read_queries
from benchmarks.against_neo4j.servers import Server, Stores, add_network_arguments
from samyama._cli.shell.plans import print_plan


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.against_neo4j", description=__doc__)
    add_network_arguments(parser)
    add = parser.add_argument
    add("--only", metavar="PATTERN", default="", help="a regular expression for query names")
    add("--alone", action="store_true", help="run Samyama without Neo4j")
    add("--profile", action="store_true", help="print each server's PROFILE of each query")
    add("--prepare", action="store_true", help="load the stores, and run no query")
    add("--warm-up-s", type=float, default=1.2, help="for each query (default: 1.2)")
    add("--measure-s", type=float, default=0.45, help="for each query (default: 0.45)")
    add("--requests", type=int, help="in each round, so that two runs use the same parameters")
    add("--report", type=Path, help="write REPORT.json and REPORT.md")
    return parser.parse_args()


def _run(arguments: argparse.Namespace, servers: list[Server]) -> Iterator[Measurements]:
    sizes = Sizes.of(arguments.size)
    queries = [query for query in read_queries() if re.search(arguments.only, query.name)]
    if not arguments.alone:
        # The JIT needs thousands of calls to compile the common request path.
        shortest = Trial(read_queries()[0], sizes, servers)
        shortest.compare()
        shortest.warm_up(arguments.warm_up_s * 15)
    cliffs = [query for query in cliff_queries() if re.search(arguments.only, query.name)]
    for group in (
        *([query for query in queries if query.writes == writes] for writes in (False, True)),
        cliffs,
    ):
        # The cliff graphs are loaded last, so that they do not affect the other measurements.
        for statement in (
            known.statements(known.BENCHMARK_SIZES) if group is cliffs and cliffs else ()
        ):
            for server in servers:
                server.connection.run(*statement)
        trials = [Trial(query, sizes, servers) for query in group]
        for trial in trials:
            trial.compare()
        # The JIT recompiles code that a new query uses differently, so run all queries before measuring any.
        for trial in trials:
            if not trial.measurements.problem and not arguments.alone:
                trial.warm_up(arguments.warm_up_s * 2 / 3)
        for trial in trials:
            if not trial.measurements.problem:
                trial.warm_up(arguments.warm_up_s / 3)
                trial.measure(arguments.measure_s, arguments.requests)
            yield trial.measurements
            if arguments.profile and not trial.measurements.problem:
                parameters = next(trial.query.parameters(sizes))
                for server in servers:
                    reply = server.connection.run(f"PROFILE {trial.query.text}", parameters)
                    print_plan(Console(width=170), _add_times(reply.summary["profile"]))


def _add_times(plan: dict[str, Any]) -> dict[str, Any]:
    """Add the times that the profiles of Neo4j Community lack."""
    return (
        {"time": 0} | plan | {"children": [_add_times(child) for child in plan.get("children", [])]}
    )


def _line(name: str, cells: list[str]) -> str:
    return f"| {name:<30} | {' | '.join(f'{cell:>14}' for cell in cells)} |"


def _row(measurements: Measurements) -> str:
    if measurements.problem:
        return _line(measurements.name, [" ".join(measurements.problem.split())])
    times = [*measurements.elapsed_ms.values(), *measurements.cpu_ms.values()]
    ratio = [f"{measurements.ratio:.2f}"] if measurements.ratio else []
    return _line(measurements.name, [f"{time:.3f}" for time in times] + ratio)


def _summary(results: list[Measurements]) -> dict[str, Any]:
    valid = [measurements for measurements in results if not measurements.problem]
    summary: dict[str, Any] = {"queries": len(results), "problems": len(results) - len(valid)}
    summary["compared_without_rows"] = [result.name for result in valid if not result.rows_compared]
    # The cliffs are excluded from the means, because they were chosen for their extreme ratios.
    if cliffs := [
        (round(result.ratio, 2), result.name)
        for result in valid
        if result.ratio and result.name.startswith("cliff.")
    ]:
        summary["worst_cliff"] = min(cliffs)
    valid = [result for result in valid if not result.name.startswith("cliff.")]
    if valid:
        mean_ms = statistics.geometric_mean(result.elapsed_ms["samyama"] for result in valid)
        summary["geometric_mean_of_samyama_ms"] = round(mean_ms, 3)
    if ratios := {result.name: result.ratio for result in valid if result.ratio}:
        worst = min(ratios, key=ratios.__getitem__)
        summary["geometric_mean_of_ratios"] = round(statistics.geometric_mean(ratios.values()), 2)
        summary |= {"worst_ratio": round(ratios[worst], 2), "worst_query": worst}
        summary["ratios_below_2"] = sum(ratio < 2 for ratio in ratios.values())
        # If this is high, Neo4j was not warm yet: raise --warm-up-s.
        summary["median_share_of_java_compilers"] = round(
            statistics.median(result.compiling for result in valid), 2
        )
    return summary


def main() -> int:
    arguments = _arguments()
    names = ["samyama"] if arguments.alone else ["samyama", "neo4j"]
    stores = Stores(arguments.cache, arguments.size, arguments.seed)
    for name in names:
        stores.store(name)
    if arguments.prepare:
        return 0
    headers = [f"{name} {unit}" for unit in ("ms", "CPU ms") for name in names]
    headers += [] if arguments.alone else ["ratio"]
    lines = [_line("query", headers), _line("---", ["---:"] * len(headers))]
    results = []
    with ExitStack() as stack:
        servers = [stack.enter_context(stores.serve(name)) for name in names]
        print("Comparing the results and warming up", file=sys.stderr)
        print(*lines, sep="\n", flush=True)
        for measurements in _run(arguments, servers):
            results.append(measurements)
            lines.append(_row(measurements))
            print(lines[-1], flush=True)
    summary = {"relationships": arguments.size, "load_average": round(os.getloadavg()[1], 1)}
    summary |= _summary(results)
    footer = "".join(f"\n- {key.replace('_', ' ')}: {value}" for key, value in summary.items())
    print(footer)
    if arguments.report:
        arguments.report.parent.mkdir(parents=True, exist_ok=True)
        document = summary | {"results": [asdict(measurements) for measurements in results]}
        Path(f"{arguments.report}.json").write_text(json.dumps(document, indent=2), "utf-8")
        Path(f"{arguments.report}.md").write_text("\n".join([*lines, footer, ""]), "utf-8")
    return 1 if summary["problems"] or not results else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Neo4jUnavailable as error:
        sys.exit(str(error))

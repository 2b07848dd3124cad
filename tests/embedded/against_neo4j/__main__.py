"""``python -m tests.embedded.against_neo4j``: differential testing against a real Neo4j.

Exit codes: 0 only differences listed in ``known.toml``, 1 other differences, 2 Neo4j is unavailable.
"""

import fnmatch
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, nullcontext
from functools import cache
from pathlib import Path

import click
from tests.embedded.against_neo4j import feature_scripts, matrix, random_queries
from tests.embedded.against_neo4j.cases import case_files
from tests.embedded.against_neo4j.harness import ComparedServer
from tests.embedded.against_neo4j.known import Difference, KnownDifferences
from tests.embedded.against_neo4j.neo4j import CURRENT, LTS, Neo4j, Neo4jUnavailable
from tests.embedded.against_neo4j.recorded import EXPRESSIONS, read_results, write_results
from tests.embedded.against_neo4j.report import DifferenceReport
from tests.embedded.against_neo4j.runner import Combination, Runner, clear_graph, prepare
from tests.embedded.against_neo4j.templates import Template, all_templates
from tests.embedded.features.scripts import SETTINGS, load_all
from tests.support.paths import ROOT
from tests.support.reports import write_report

from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection

#: Client threads, to keep both databases busy while Python compares.
JOBS = 2
Comparison = dict[Combination, str]
PARTS = ("expressions", "queries", "queries25", "scripts", "cases")
_CLUSTER = {
    "load": {"csv_directory": SETTINGS.load.csv_directory},
    "procedures": {"file": SETTINGS.procedures.file},
}


@click.command()
@click.option(
    "--part", "parts", multiple=True, type=click.Choice(PARTS), help="Run only these parts."
)
@click.option("--only", default="*", help="Expressions or case files: 'abs*', '*/apoc_*'.")
@click.option("--queries", default=5_000, help="Number of random queries.")
@click.option("--seed", default=1, help="Seed for the query generator.")
@click.option("--neo4j", "address", help="host:port of a running Neo4j. Its data is deleted.")
@click.option("--record", is_flag=True, help="Record Neo4j's results in the repository.")
@click.option("--json", "path", type=click.Path(path_type=Path), help="Report path.")
def main(
    parts: tuple[str, ...],
    only: str,
    queries: int,
    seed: int,
    address: str | None,
    record: bool,
    path: Path | None,
) -> None:
    """Compare Samyama with Neo4j."""
    parts = parts or (PARTS if only == "*" else ("cases" if "/" in only else "expressions",))
    report = DifferenceReport(KnownDifferences())
    with ExitStack() as stack:

        @cache
        def neo4j(version: str) -> str:
            try:
                return address or stack.enter_context(Neo4j(version=version)).address
            except Neo4jUnavailable as error:
                click.echo(str(error), err=True)
                sys.exit(2)

        ours = stack.enter_context(Cluster(1, settings=_CLUSTER)).nodes[0].bolt
        if "expressions" in parts:
            templates = [t for t in all_templates() if fnmatch.fnmatchcase(t.text, only)]
            compare_expressions(templates, ours, neo4j(LTS), report, record=record)
        if "queries" in parts:
            compare_queries(seed, queries, ours, neo4j(LTS), report, 5)
        if "queries25" in parts:
            compare_queries(seed, queries, ours, neo4j(CURRENT), report, 25)
        if "scripts" in parts:
            compare_scripts(ours, neo4j(LTS), report)
        if "cases" in parts:
            compare_cases(only, ours, neo4j, report, record=record)
    report.show(is_full_run=set(parts) == set(PARTS) and only == "*")
    path = path or ROOT / "reports" / "against_neo4j.json"
    write_report(path, report.document())
    click.echo(f"Report: {path}")
    sys.exit(1 if report.unexplained else 0)


def compare_expressions(
    templates: list[Template], ours: str, theirs: str, report: DifferenceReport, *, record: bool
) -> None:
    selected = all_templates()
    recorded = read_results(EXPRESSIONS.read_text("utf-8"), selected)
    prepare(ours)
    prepare(theirs)

    def run(t: Template, conns: tuple[Runner, Runner]) -> tuple[Template, Comparison, Comparison]:
        samyama, neo4j = conns
        expected = recorded[t.text]
        combinations = matrix.useful_inputs(t, {} if record else expected)
        results = samyama.results(t.text, combinations, expected)
        return t, results, neo4j.results(t.text, combinations, expected or results)

    for template, results, neo4j_results in _run_parallel(
        run, templates, lambda: (Runner(ours), Runner(theirs))
    ):
        recorded[template.text] = neo4j_results
        mismatches = list(matrix.differences(template, results, neo4j_results, report.known))
        report.add("combinations", len(results), mismatches)
    if record:
        selected = [t for t in selected if recorded[t.text]]
        EXPRESSIONS.write_text(write_results(selected, recorded), "utf-8")


def compare_queries(
    seed: int, count: int, ours: str, theirs: str, report: DifferenceReport, cypher: int
) -> None:
    kind = f"queries in Cypher {cypher}"
    clear_graph(ours)
    clear_graph(theirs)

    def run_query(
        graph: int, servers: tuple[ComparedServer, ComparedServer]
    ) -> tuple[int, list[Difference]]:
        if report.compared[kind] >= count:
            return 0, []
        return random_queries.compare_on_graph(seed, graph, *servers, report.known, cypher)

    # Inconclusive queries are replaced by new ones.
    graphs = range(2 * count // random_queries.QUERIES_PER_GRAPH + 1)
    lock = threading.Lock()

    def connect() -> tuple[ComparedServer, ComparedServer]:
        return ComparedServer(ours, lock=lock), ComparedServer(theirs, lock=nullcontext())

    for compared, mismatches in _run_parallel(run_query, graphs, connect):
        report.add(kind, compared, mismatches)


def _run_parallel[Task, Conns, Result](
    work: Callable[[Task, Conns], Result], tasks: Iterable[Task], connect: Callable[[], Conns]
) -> Iterator[Result]:
    """Results in task order. Each thread has its own connections."""
    local = threading.local()

    def run(task: Task) -> Result:
        if not hasattr(local, "conns"):
            local.conns = connect()
        return work(task, local.conns)

    with ThreadPoolExecutor(JOBS) as pool:
        yield from pool.map(run, tasks)


def compare_scripts(ours: str, theirs: str, report: DifferenceReport) -> None:
    samyama, neo4j = (BoltConnection(address, timeout_s=120) for address in (ours, theirs))
    for script in load_all():
        for difference in feature_scripts.compare(script, samyama, neo4j, report.known):
            report.add("feature script statements", 1, [difference] if difference else [])


def compare_cases(
    only: str, ours: str, neo4j: Callable[[str], str], report: DifferenceReport, *, record: bool
) -> None:
    for file in (
        case_file for case_file in case_files() if fnmatch.fnmatchcase(str(case_file), only)
    ):
        with BoltConnection(neo4j(LTS if file.cypher == 5 else CURRENT), timeout_s=120) as theirs:
            file.record_neo4j(theirs)
        if record:
            file.write()
        with BoltConnection(ours, timeout_s=120) as samyama:
            for difference in file.compare(samyama, report.known):
                report.add("cases", 1, [difference] if difference else [])


if __name__ == "__main__":
    main()

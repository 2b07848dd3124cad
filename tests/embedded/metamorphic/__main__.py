"""``python -m tests.embedded.metamorphic``: metamorphic and differential checks.

Exit code: 0 no difference, 1 differences, 2 usage error.
"""

import multiprocessing
import queue
import sys
import time
from multiprocessing.queues import Queue
from pathlib import Path
from typing import Any

import click
from tests.embedded.metamorphic.campaign import LARGE_ROUND, Campaign, Finding, Tally
from tests.embedded.metamorphic.catalogue import CHECKS
from tests.embedded.metamorphic.findings import describe, save_regression
from tests.embedded.metamorphic.worker import work
from tests.embedded.regressions.cases import HERE as CORPUS
from tests.support.paths import ROOT
from tests.support.reports import write_report

PROGRESS_S = 10.0


@click.command()
@click.option("--checks", default=10_000, help="Stop after this many conclusive checks.")
@click.option("--seconds", type=float, help="Time limit.")
@click.option("--seed", default=1, help="Seed for the case generator.")
@click.option("--from", "first", default=0, help="Skip this many cases.")
@click.option("--jobs", default=1, help="Processes.")
@click.option("--only", default="", help="Comma-separated check names.")
@click.option(
    "--cluster", is_flag=True, help="Also query the leader and a follower of a three-node cluster."
)
@click.option("--case", "case", type=int, help="Run this one case, and show it.")
@click.option(
    "--corpus",
    type=click.Path(path_type=Path),
    default=CORPUS,
    help="Output directory for findings.",
)
@click.option("--json", "report", type=click.Path(path_type=Path), help="The summary.")
def main(
    checks: int,
    seconds: float | None,
    seed: int,
    first: int,
    jobs: int,
    only: str,
    cluster: bool,
    case: int | None,
    corpus: Path,
    report: Path | None,
) -> None:
    """Run checks of the engine against itself and against the reference interpreter."""
    names = [name.strip() for name in only.split(",") if name.strip()]
    if cluster and not names:
        names = [*(check.name for check in CHECKS.values() if check.weight), "nodes"]
    unknown = set(names) - set(CHECKS)
    if unknown:
        known = ", ".join(CHECKS)
        click.echo(f"unknown check {', '.join(sorted(unknown))}; expected one of {known}", err=True)
        sys.exit(2)
    if case is not None:
        sys.exit(_run_case(seed, names, case))
    # Cases of one round stay together.
    first -= first % LARGE_ROUND.cases
    run = _Run(seed, names, checks, seconds, jobs, corpus, first)
    run.execute()
    path = report or ROOT / "reports" / "metamorphic.json"
    write_report(path, run.summary())
    click.echo(f"Report: {path}")
    sys.exit(1 if run.tally.differences else 0)


def _run_case(seed: int, names: list[str], number: int) -> int:
    findings: list[Finding] = []
    campaign = Campaign(seed, names, on_finding=findings.append)
    try:
        campaign.run_one(number)
    finally:
        campaign.close()
    for finding in findings:
        click.echo(describe(finding, seed))
    if not findings:
        click.echo("no difference")
    return 1 if findings else 0


class _Run:
    def __init__(
        self,
        seed: int,
        names: list[str],
        checks: int,
        seconds: float | None,
        jobs: int,
        corpus: Path,
        first: int,
    ) -> None:
        self.first = first
        self.seed, self.names, self.checks = seed, names, checks
        self.seconds = float("inf") if seconds is None else seconds
        self.jobs, self.corpus = jobs, corpus
        self.tally = Tally()
        self.started = time.monotonic()
        self.signatures: dict[tuple[str, str, str], int] = {}

    def execute(self) -> None:
        context = multiprocessing.get_context("spawn")
        reports: Queue[Any] = context.Queue()
        next_case = context.Value("q", self.first)
        stop = context.Event()
        workers = [
            context.Process(target=work, args=(self.seed, self.names, next_case, stop, reports))
            for _ in range(self.jobs)
        ]
        for worker in workers:
            worker.start()
        try:
            self._listen(workers, stop, reports)
        finally:
            stop.set()
            self._drain(workers, reports)

    def _listen(self, workers: list[Any], stop: Any, reports: Queue[Any]) -> None:
        last_report = self.started
        while not self._is_done():
            if all(not worker.is_alive() for worker in workers):
                raise RuntimeError("all workers exited prematurely")
            try:
                self._handle(reports.get(timeout=1.0))
            except queue.Empty:
                continue
            if time.monotonic() - last_report >= PROGRESS_S:
                last_report = time.monotonic()
                click.echo(self._line())
        stop.set()

    def _drain(self, workers: list[Any], reports: Queue[Any]) -> None:
        while any(worker.is_alive() for worker in workers) or not reports.empty():
            try:
                self._handle(reports.get(timeout=0.5))
            except queue.Empty:
                continue
        click.echo(self._line())

    def _is_done(self) -> bool:
        elapsed = time.monotonic() - self.started
        return self.tally.checks.total() >= self.checks or elapsed >= self.seconds

    def _handle(self, message: Tally | Finding) -> None:
        if isinstance(message, Tally):
            self.tally.add(message)
            return
        count = self.signatures.get(message.signature, 0)
        self.signatures[message.signature] = count + 1
        if count < 3:
            click.echo(describe(message, self.seed))
            path = save_regression(message, self.seed, self.corpus)
            if path is not None:
                click.echo(f"saved: {path}")

    def _line(self) -> str:
        seconds = max(0.001, time.monotonic() - self.started)
        count = self.tally.checks.total()
        return (
            f"{count:,} checks, {count / seconds:,.0f}/s, {self.tally.differences.total():,} differences, "
            f"{self.tally.inconclusive.total():,} inconclusive, {seconds:,.0f} s"
        )

    def summary(self) -> dict[str, Any]:
        seconds = time.monotonic() - self.started
        count = self.tally.checks.total()
        return {
            "seed": self.seed,
            "first_case": self.first,
            "jobs": self.jobs,
            "seconds": round(seconds, 1),
            "checks": count,
            "checks_per_second": round(count / seconds, 1),
            "differences": dict(self.tally.differences),
            "by_check": dict(sorted(self.tally.checks.items())),
            "without_verdict": dict(sorted(self.tally.inconclusive.items())),
            "results": self.tally.results,
            "nonempty_results": self.tally.nonempty_results,
        }


if __name__ == "__main__":
    main()

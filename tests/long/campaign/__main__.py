"""``make long NAME=campaign``: the whole product against a small model. ``README.md`` beside this file describes it."""

import argparse
import itertools
import json
import sys
import time
from collections.abc import Iterator
from concurrent.futures import FIRST_COMPLETED, Future, ProcessPoolExecutor, wait
from pathlib import Path

from tests.long.campaign.plan import STEPS, Plan, draw_plan
from tests.long.campaign.play import TIMEOUT_S, Result, play, shrink
from tests.long.campaign.registry import operations
from tests.long.campaign.report import count_pairs, render_pairs
from tests.support.paths import ROOT
from tests.support.reports import write_report


def _parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.long.campaign", description=__doc__)
    add = parser.add_argument
    add("--seed", type=int, default=1, help="the first seed")
    add("--minutes", type=float, default=10, help="no run begins after this time")
    add("--jobs", type=int, default=1, help="concurrent clusters")
    add("--steps", type=int, default=STEPS, help="steps of each run")
    kinds = sorted({operation.kind for operation in operations().values()})
    add("--always", nargs="*", default=[], choices=kinds, help="kinds that every run has")
    add("--replay", metavar="SEED|FILE", help="one seed or saved plan, with every statement shown")
    add("--shrink-minutes", type=float, default=10, help="for the first finding of each kind")
    add("--timeout-s", type=float, default=TIMEOUT_S, help="timeout for each wait")
    add("--directory", type=Path, default=ROOT / "target/campaign", help="for runs and the report")
    return parser.parse_args()


def _results(options: argparse.Namespace) -> Iterator[Result]:
    """Run successive seeds until the time limit, and yield the results as they complete."""
    deadline = time.monotonic() + 60 * options.minutes
    seeds = itertools.count(options.seed)
    running: set[Future[Result]] = set()
    with ProcessPoolExecutor(options.jobs) as pool:
        while True:
            while len(running) < options.jobs and time.monotonic() < deadline:
                plan = draw_plan(next(seeds), options.steps, options.always)
                directory = options.directory / f"seed-{plan.seed}"
                running.add(pool.submit(play, plan, directory, options.timeout_s))
            if not running:
                return
            done, running = wait(running, return_when=FIRST_COMPLETED)
            yield from (future.result() for future in done)


def _replay(options: argparse.Namespace) -> Result:
    if options.replay.isdecimal():
        plan = draw_plan(int(options.replay), options.steps, options.always)
    else:
        plan = Plan(**json.loads(Path(options.replay).read_text("utf-8")))
    print(f"{plan.nodes} nodes, {plan.settings}")
    directory = options.directory / f"seed-{plan.seed}"
    return play(plan, directory, options.timeout_s, is_verbose=True)


def _explain(failure: Result, options: argparse.Namespace, budget_s: float) -> None:
    """Shrink and save a failing plan, and print how to reproduce it."""
    directory = options.directory / f"seed-{failure.plan.seed}"
    scratch = directory.with_name(f"{directory.name}-shrinking")
    small = shrink(failure, lambda plan: play(plan, scratch, options.timeout_s), budget_s)
    file = directory.with_suffix(".json")
    write_report(file, small.plan)
    print(f"\nSeed {failure.plan.seed}: {small.finding}")
    print(f"  {small.plan.nodes} nodes, {small.plan.settings}")
    print(f"  {', '.join(name for name, _ in small.plan.steps)}")
    print(f"  The trace and the nodes' files are in {directory}.")
    print(f"  Reproduce: python -m tests.long.campaign --replay {file}")


def main() -> int:
    options, results = _parse(), []
    for result in [_replay(options)] if options.replay else _results(options):
        results.append(result)
        print(
            f"seed {result.plan.seed}: {result.plan.nodes} nodes, {len(result.executed)} operations,"
            f" {result.elapsed_s:.0f} s: {result.finding[:600] or 'nothing found'}",
            flush=True,
        )
    if not options.replay:
        pairs = count_pairs(result.executed for result in results)
        print(render_pairs(pairs))
        covered = {f"{a} {b}": count for (a, b), count in sorted(pairs.items()) if a < b}
        write_report(options.directory / "report.json", {"runs": results, "pairs": covered})
    findings, kinds = [result for result in results if result.kind], set()
    for failure in findings:
        _explain(failure, options, 0 if failure.kind in kinds else 60 * options.shrink_minutes)
        kinds.add(failure.kind)
    print(f"\nRuns: {len(results)}, findings: {len(findings)}")
    return int(bool(findings))


if __name__ == "__main__":
    sys.exit(main())

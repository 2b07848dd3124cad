"""Runs a plan on a multi-process cluster, and shrinks failing plans."""

import os
import shutil
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from random import Random
from unittest.mock import patch

from tests.cluster.security.certificates import CertificateFiles
from tests.long.campaign.check import check_all
from tests.long.campaign.model import ADMIN
from tests.long.campaign.plan import Plan
from tests.long.campaign.registry import operations
from tests.long.campaign.run import Finding, Run, Skip
from tests.long.campaign.settings import FILES, by_section

from samyama.testing import Cluster, StartFailed, Timeout
from samyama.testing.faults import instrument

__all__ = ["TIMEOUT_S", "Result", "play", "shrink"]

TIMEOUT_S = 120.0
SPARES = 3
PROCEDURES = """
[[procedure]]
signature = "campaign.increment(batch :: INTEGER) :: VOID"
mode = "WRITE"
body = "MATCH (n:Item {batch: batch}) SET n.version = n.version + 1"
"""


@dataclass
class Result:
    plan: Plan
    #: The operations that ran and were not skipped, in order.
    executed: list[str] = field(default_factory=list)
    #: The number of steps started.
    steps_started: int = 0
    #: Both are empty if nothing was found.
    kind: str = ""
    finding: str = ""
    elapsed_s: float = 0.0


def play(
    plan: Plan, directory: Path, timeout_s: float = TIMEOUT_S, *, is_verbose: bool = False
) -> Result:
    """Run a plan. ``directory`` is emptied first; it is kept, with a trace and all files, after a finding."""
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    result, started = Result(plan), time.monotonic()
    with (directory / "trace.txt").open("w", buffering=1) as file:

        def trace(line: str) -> None:
            line = f"{time.monotonic() - started:6.1f} {line}"
            print(line, file=file)
            if is_verbose:
                print(line)

        try:
            with _start(plan, directory.resolve(), timeout_s) as run:
                run.trace = lambda line: trace(f"    {line}")
                _run_steps(run, result, trace)
        except Finding as finding:
            result.kind, result.finding = finding.kind, str(finding)
        except (StartFailed, Timeout) as error:
            result.kind, result.finding = type(error).__name__, str(error)
        except Exception:
            result.kind, result.finding = "harness bug", traceback.format_exc()
        trace(result.finding)
    if not result.kind:
        shutil.rmtree(directory)
    result.elapsed_s = time.monotonic() - started
    return result


def _run_steps(run: Run, result: Result, trace: Callable[[str], None]) -> None:
    known = operations()
    for name, seed in result.plan.steps:
        result.steps_started += 1
        trace(f"step {result.steps_started}: {name}")
        run.random = Random(seed)
        try:
            known[name].function(run)
            result.executed.append(name)
        except Skip:
            run.trace("skipped")
        run.end_step()
    trace("the last check")
    check_all(run)
    for database in run.model.stopped():
        run.administer("START DATABASE $name", name=database.name)
        database.is_stopped = False
        check_all(run)
    for check in run.last_checks:
        with suppress(Skip):
            check()


@contextmanager
def _start(plan: Plan, directory: Path, timeout_s: float) -> Iterator[Run]:
    kinds = {operations()[name].kind for name, _ in plan.steps}
    settings = plan.settings | {"tls.clients": "off"}
    if "accounts" in kinds:
        settings["security.authentication"] = "on"
    if "memory" in kinds:
        settings.setdefault("limits.defragmentation_bytes_min", 1)
    with ExitStack() as stack:
        # Status requests use these credentials, as do joining nodes.
        credentials = {"SAMYAMA_USER": ADMIN.name, "SAMYAMA_PASSWORD": ADMIN.password}
        stack.enter_context(patch.dict(os.environ, credentials))
        cluster = Cluster(
            plan.nodes,
            spares=SPARES * ("members" in kinds),
            links="network" in kinds and plan.nodes > 1,
            settings=by_section(settings | _write_files(directory)),
            directory=directory,
            seed=plan.seed,
        )
        stack.enter_context(closing(cluster))
        for node in cluster.spares:
            node.environment |= credentials
        if "recovery" in kinds:
            instrument(cluster)
        run = Run(cluster, settings, directory, timeout_s)
        stack.enter_context(run.cleanup)
        cluster.start(timeout_s)
        run.wait_caught_up()
        yield run


def _write_files(directory: Path) -> dict[str, object]:
    """Write the files that the nodes are configured with, and return the settings that name them."""
    paths = {name: directory / file for name, file in FILES.items()}
    paths["load.csv_directory"].mkdir()
    paths["procedures.file"].write_text(PROCEDURES)
    CertificateFiles.write(paths["security.initial_password_file"], ADMIN.password.encode())
    CertificateFiles(directory)
    shutil.copy(Path(__file__).with_name("user_code.py"), module := paths.pop("procedures.modules"))
    return {name: str(path) for name, path in paths.items()} | {"procedures.modules": [str(module)]}


def shrink(failure: Result, attempt: Callable[[Plan], Result], budget_s: float) -> Result:
    """Return the result of the smallest plan that reproduced the same kind of finding within the time budget.

    Removes ever shorter sequences of steps, then settings, then nodes. Timing is not reproducible, so a finding that
    depends on it may not shrink.
    """
    deadline = time.monotonic() + budget_s
    best = replace(
        failure, plan=replace(failure.plan, steps=failure.plan.steps[: failure.steps_started])
    )

    def reproduces(**changes: object) -> bool:
        nonlocal best
        if time.monotonic() > deadline:
            raise TimeoutError
        result = attempt(replace(best.plan, **changes))
        best = result if result.kind == failure.kind else best
        return best is result

    with suppress(TimeoutError):
        length = len(best.plan.steps)
        while (length := (length + 1) // 2 if length > 1 else 0) > 0:
            i = 0
            while i < len(steps := best.plan.steps):
                i += 0 if reproduces(steps=steps[:i] + steps[i + length :]) else length
        if best.plan.settings and not reproduces(settings={}):
            for name in list(best.plan.settings):
                reproduces(settings={k: v for k, v in best.plan.settings.items() if k != name})
        any(reproduces(nodes=nodes) for nodes in (1, 3) if nodes < best.plan.nodes)
    return best

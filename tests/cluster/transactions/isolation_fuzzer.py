"""``python -m tests.cluster.transactions.isolation_fuzzer``: fuzzes transaction isolation.

A transaction reads, others write and commit, and the transaction repeats its read, writes and commits. The read must
be repeatable, and the transaction must abort if a fresh read would differ. Two transactions that change each other's
reads must not both commit, and interleaved writes must match a serial order. ``conflicts.py`` is a handwritten
matrix for the first property.

Exits with 1 if there are findings, and prints a reproduction script for each.
"""

import dataclasses
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field

import click
from tests.cluster.transactions import templates
from tests.cluster.transactions.pairs import (
    IsolationHarness,
    IsolationViolation,
    Race,
    StaleReadCase,
    WriteSkew,
)
from tests.embedded.metamorphic.other_plans import other_plans
from tests.embedded.metamorphic.relations.replanned import shaped_query
from tests.support.generators.choices import Choices, Seeded
from tests.support.generators.graphs import GraphSpec
from tests.support.generators.queries import Query, generate_query
from tests.support.generators.reduce import reduce_graph, reduce_query
from tests.support.generators.writes import generate_write

from samyama._cypher.planner.rules import RULES
from samyama._engine.config.schema import Limits

__all__ = ["Campaign", "IsolationFinding"]

PROGRESS_S = 10.0
READS, WRITES, GRAPHS, SKEWS, RACES = 14, 8, 5, 6, 6
#: Counters that are not read outcomes.
_INFO_PREFIX = "("


@dataclass(frozen=True)
class PlannerConfig:
    """The planner rules to disable, and the seed for fake statistics (0 for none)."""

    disabled_rules: frozenset[str] = frozenset()
    statistics_seed: int = 0
    limits: Limits = field(default_factory=Limits)

    def applied(self) -> AbstractContextManager[None]:
        return (
            other_plans(self.disabled_rules, self.statistics_seed)
            if self.statistics_seed
            else nullcontext()
        )


@dataclass
class IsolationFinding:
    """``number`` is the round that found it."""

    number: int
    plans: PlannerConfig
    schema: list[str]
    graph: GraphSpec
    case: StaleReadCase | WriteSkew | Race
    violation: IsolationViolation

    @property
    def script(self) -> str:
        opened = f"samyama.open(settings=Settings(limits={self.plans.limits!r})) as database"
        lines = [
            "import samyama",
            "from samyama._engine.config.schema import Limits, Settings",
            "",
            f"with {opened}:",
        ]
        if self.plans.statistics_seed:
            rules, statistics_seed = sorted(self.plans.disabled_rules), self.plans.statistics_seed
            lines[1:1] = ["from tests.embedded.metamorphic.other_plans import other_plans"]
            lines[-1] = f"with other_plans(frozenset({rules}), {statistics_seed}), {opened}:"
        for statement in [*self.schema, self.graph.create()]:
            lines.append(f"    database.execute({statement!r}).consume()")
        match self.case:
            case WriteSkew() as skew:
                lines += _skew_lines(skew)
            case Race() as race:
                lines += _race_lines(race)
            case case:
                lines += _case_lines(case)
        return "\n".join([f"# {self.violation.kind}", *self.violation.details, *lines])


def _case_lines(case: StaleReadCase) -> Iterator[str]:
    yield "    reader = database.begin()"
    yield f"    print(reader.run({case.read.text!r}).fetch_all())"
    if len(case.writes) == 1:
        yield f"    database.execute({case.writes[0]!r}).consume()"
    else:
        yield "    with database.begin() as writer:"
        yield from (f"        writer.run({text!r}).consume()" for text in case.writes)
    yield f"    print(database.execute({case.read.text!r}).fetch_all())"
    if case.ending != "commit":
        yield f"    print(reader.run({case.read.text!r}).fetch_all())"
    yield "    reader.run('CREATE (:Own)').consume()"
    yield "    reader.commit()"


def _skew_lines(case: WriteSkew) -> Iterator[str]:
    names = ("first", "second")
    yield from (f"    {name} = database.begin()" for name in names)
    for name, query in zip(names, case.reads, strict=True):
        yield f"    print({name}.run({query.text!r}).fetch_all())"
    yield "    # If the second write waits, let `first` commit before it."
    for name, writes in zip(names, case.writes, strict=True):
        yield from (f"    {name}.run({text!r}).consume()" for text in writes)
    yield from (f"    {name}.commit()" for name in names)


def _race_lines(case: Race) -> Iterator[str]:
    yield "    # Alternate the statements; a blocked one resumes when the other transaction ends."
    for name, writes in zip(("first", "second"), case.writes, strict=True):
        yield f"    {name} = database.begin()"
        yield from (f"    {name}.run({text!r}).consume()" for text in writes)
    yield from (f"    {name}.commit()" for name in ("first", "second"))


class Campaign:
    """Runs rounds seeded by their number. Each tests every pair of a few reads and writes on a few graphs."""

    def __init__(self, seed: int, on_finding: Callable[[IsolationFinding], None]) -> None:
        self.seed, self.on_finding = seed, on_finding
        self.counts: Counter[str] = Counter()
        self.findings = 0
        self._plans = PlannerConfig()

    @property
    def checks(self) -> int:
        return sum(n for name, n in self.counts.items() if not name.startswith(_INFO_PREFIX))

    def round(self, number: int) -> None:
        choices = Choices(Seeded(self.seed * 1_000_003 + number))
        limits = Limits(
            read_set_entries_max=choices.weighted((60, 1_000), (10, 1), (15, 2), (15, 5)),
            validation_log_bytes_max=choices.weighted((70, 1 << 20), (30, 0)),
        )
        self._plans = dataclasses.replace(_plans(choices), limits=limits)
        with self._plans.applied():
            self._round(number, choices)

    def _round(self, number: int, choices: Choices) -> None:
        harness = IsolationHarness(templates.schema(choices), self.counts, self._plans.limits)
        reads = [self._read(choices) for _ in range(READS)]
        writes = [self._writes(choices) for _ in range(WRITES)]
        if choices.chance(15):
            # Last, because its effect persists.
            writes.append((templates.schema_change(choices),))
        try:
            for graph_number in range(GRAPHS):
                is_last = graph_number == GRAPHS - 1
                self._graph(harness, number, choices, reads, writes if is_last else writes[:WRITES])
        finally:
            harness.close()

    def _read(self, choices: Choices) -> Query:
        form = choices.weighted((55, templates.read), (35, generate_query), (10, shaped_query))
        return form(choices)

    def _writes(self, choices: Choices) -> tuple[str, ...]:
        if choices.chance(30):
            return (generate_write(choices).text,)
        count = choices.weighted((70, 1), (20, 2), (10, 3))
        return tuple(templates.write(choices) for _ in range(count))

    def _graph(
        self,
        harness: IsolationHarness,
        number: int,
        choices: Choices,
        reads: Sequence[Query],
        writes: Sequence[tuple[str, ...]],
    ) -> None:
        graph = templates.graph(choices)
        changes: dict[int, set[int]] = {}
        for position, statements in enumerate(writes):
            if not harness.load(graph):
                return
            # The reader that commits goes last, because its write would abort the others.
            ending = choices.pick(("again", "again and commit", "commit"))
            cases = [StaleReadCase(read, statements) for read in reads]
            cases[-1] = dataclasses.replace(cases[-1], ending=ending)
            changed: set[int] = set()
            for case, violation in harness.stale_reads(cases, changed):
                self._report(harness, number, graph, case, violation)
            changes[position] = changed
        for _ in range(SKEWS):
            skew = self._skew(choices, reads, writes[:WRITES], changes)
            if skew is not None and harness.load(graph):
                violation = harness.skew(skew)
                if violation is not None:
                    self._report(harness, number, graph, skew, violation)
        for _ in range(RACES):
            first, second, third = (choices.pick(writes[:WRITES]) for _ in range(3))
            race = Race(((*first, *second), third))
            violation = harness.race(graph, race)
            if violation is not None:
                self._report(harness, number, graph, race, violation)

    def _skew(
        self,
        choices: Choices,
        reads: Sequence[Query],
        writes: Sequence[tuple[str, ...]],
        changes: dict[int, set[int]],
    ) -> WriteSkew | None:
        """Two reads and two writes, each of which changes the other's result."""
        changing = [position for position in range(len(writes)) if changes[position]]
        if not changing:
            return None
        first_write, second_write = choices.pick(changing), choices.pick(changing)
        first, second = (
            choices.pick(sorted(changes[second_write])),
            choices.pick(sorted(changes[first_write])),
        )
        return WriteSkew((reads[first], reads[second]), (writes[first_write], writes[second_write]))

    def _report(
        self,
        harness: IsolationHarness,
        number: int,
        graph: GraphSpec,
        case: StaleReadCase | WriteSkew | Race,
        violation: IsolationViolation,
    ) -> None:
        self.findings += 1
        finding = IsolationFinding(
            number, self._plans, list(harness.schema), graph, case, violation
        )
        self.on_finding(minimize(finding) if self.findings <= 12 else finding)


def _plans(choices: Choices) -> PlannerConfig:
    """Half of the rounds use altered plans, to cover every operator."""
    if choices.chance(50):
        return PlannerConfig()
    names = sorted(RULES)
    return PlannerConfig(frozenset(choices.subset(names, len(names))), 1 + choices.below(1_000))


def reproduce(finding: IsolationFinding) -> IsolationFinding | None:
    """Rerun the case on a fresh database. Return None if it passes."""
    try:
        harness = IsolationHarness(finding.schema, Counter(), finding.plans.limits)
    except Exception:
        return None
    try:
        if not harness.load(finding.graph):
            return None
        if isinstance(finding.case, WriteSkew):
            # Write skew requires that each write changes the other's read. So shrink only the graph and the schema,
            # and recheck both changes.
            if not all(_changes(finding, i) for i in (0, 1)):
                return None
            violation = harness.skew(finding.case)
        elif isinstance(finding.case, Race):
            violation = harness.race(finding.graph, finding.case)
        else:
            violation = next((b for _, b in harness.stale_reads([finding.case])), None)
    except Exception:
        return None
    finally:
        harness.close()
    if violation is None or violation.kind != finding.violation.kind:
        return None
    return dataclasses.replace(finding, violation=violation)


def _changes(finding: IsolationFinding, i: int) -> bool:
    assert isinstance(finding.case, WriteSkew)
    harness = IsolationHarness(finding.schema, Counter(), finding.plans.limits)
    changed: set[int] = set()
    try:
        harness.load(finding.graph)
        harness.stale_reads(
            [StaleReadCase(finding.case.reads[i], finding.case.writes[1 - i])], changed
        )
    finally:
        harness.close()
    return bool(changed)


def minimize(finding: IsolationFinding) -> IsolationFinding:
    """Shrink a finding while it still reproduces."""
    if reproduce(finding) is None:
        return finding

    def attempt(**parts: object) -> bool:
        nonlocal finding
        smaller = reproduce(dataclasses.replace(finding, **parts))  # type: ignore[arg-type]
        finding = smaller or finding
        return smaller is not None

    for statement in list(finding.schema):
        attempt(schema=[item for item in finding.schema if item != statement])
    case = finding.case
    if isinstance(case, StaleReadCase):
        for i in reversed(range(len(case.writes))):
            fewer = (*case.writes[:i], *case.writes[i + 1 :])
            if fewer and attempt(case=dataclasses.replace(case, writes=fewer)):
                case = dataclasses.replace(case, writes=fewer)
    reduce_graph(finding.graph, lambda graph: attempt(graph=graph))
    if isinstance(case, StaleReadCase):
        smallest = case

        def with_read(text: str) -> bool:
            read = dataclasses.replace(smallest.read, clauses=[text])
            return attempt(case=dataclasses.replace(smallest, read=read))

        reduce_query(smallest.read.text, with_read)
        reduce_graph(finding.graph, lambda graph: attempt(graph=graph))
    return finding


@click.command()
@click.option("--checks", default=10_000, help="Stop after this many checks.")
@click.option("--seconds", type=float, help="Stop after this time.")
@click.option("--seed", default=1, help="Seed for the round generator.")
@click.option("--from", "first", default=0, help="Begin with this round.")
def main(checks: int, seconds: float | None, seed: int, first: int) -> None:
    """Search for missed conflicts and non-repeatable reads."""
    started = last_report = time.monotonic()
    seen: Counter[tuple[str, str]] = Counter()

    def print_finding(finding: IsolationFinding) -> None:
        read = finding.case.read.text if isinstance(finding.case, StaleReadCase) else ""
        seen[finding.violation.kind, read[:24]] += 1
        if seen[finding.violation.kind, read[:24]] <= 2:
            reproduce = f"--seed {seed} --from {finding.number}"
            click.echo(f"# ==== python -m tests.cluster.transactions.isolation_fuzzer {reproduce}")
            click.echo(finding.script)

    campaign = Campaign(seed, print_finding)
    number = first
    while campaign.checks < checks and (seconds is None or time.monotonic() - started < seconds):
        campaign.round(number)
        number += 1
        if time.monotonic() - last_report >= PROGRESS_S:
            last_report = time.monotonic()
            click.echo(_line(campaign, number, last_report - started))
    click.echo(_line(campaign, number, time.monotonic() - started))
    sys.exit(1 if campaign.findings else 0)


def _line(campaign: Campaign, number: int, seconds: float) -> str:
    parts = ", ".join(f"{name} {count:,}" for name, count in sorted(campaign.counts.items()))
    rate = campaign.checks / max(seconds, 0.001)
    return f"{campaign.checks:,} checks, {rate:,.0f}/s, {campaign.findings:,} findings, next round {number}; {parts}"


if __name__ == "__main__":
    main()

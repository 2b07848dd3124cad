"""``python -m tests.unit.fuzz --minutes 60``: fuzzes the parser and the compiler."""

import sys
import time
from collections import Counter
from pathlib import Path

import click
from tests.support.generators.choices import Choices, Recorded, Seeded, shrink
from tests.support.paths import ROOT
from tests.support.reports import write_report
from tests.unit.fuzz.inputs import corpus, generate_input
from tests.unit.fuzz.properties import PropertyViolation, check_text

PROGRESS_S = 10.0


@click.command()
@click.option("--minutes", type=float, default=1.0)
@click.option("--inputs", type=int, help="Stop after this many inputs.")
@click.option("--seed", default=1, help="Seed for the input generator.")
@click.option("--findings", default=20, help="Stop after this many findings.")
@click.option("--json", "report", type=click.Path(path_type=Path), help="The summary.")
def main(minutes: float, inputs: int | None, seed: int, findings: int, report: Path | None) -> None:
    """Fuzz the Cypher front end."""
    started = last_report = time.monotonic()
    counts: Counter[str] = Counter()
    failures: list[str] = []
    number = 0
    click.echo(f"{len(corpus()):,} seed inputs")
    while time.monotonic() - started < minutes * 60 and (inputs is None or number < inputs):
        choices = Choices(Seeded(seed * 1_000_003 + number))
        number += 1
        try:
            counts["parsed" if check_text(generate_input(choices)) else "rejected"] += 1
        except PropertyViolation as failure:
            counts["broken"] += 1
            failures.append(_format_failure(_reduce(choices, failure)))
            click.echo(failures[-1])
            if len(failures) >= findings:
                break
        if time.monotonic() - last_report >= PROGRESS_S:
            last_report = time.monotonic()
            click.echo(_line(number, counts, last_report - started))
    seconds = time.monotonic() - started
    click.echo(_line(number, counts, seconds))
    path = report or ROOT / "reports" / "fuzz.json"
    summary = {
        "seed": seed,
        "seconds": round(seconds, 1),
        "inputs": number,
        **counts,
        "findings": failures,
    }
    write_report(path, summary)
    click.echo(f"Report: {path}")
    sys.exit(1 if failures else 0)


def _line(number: int, counts: Counter[str], seconds: float) -> str:
    return (
        f"{number:,} inputs, {number / max(seconds, 0.001):,.0f}/s, {counts['parsed']:,} parsed, "
        f"{counts['rejected']:,} rejected, {counts['broken']:,} broken, {seconds:,.0f} s"
    )


def _kind(failure: PropertyViolation) -> str:
    return failure.description[:40]


def _reduce(choices: Choices, failure: PropertyViolation) -> PropertyViolation:
    """Try to find a shorter input with the same failure."""
    best = failure

    def still_fails(decisions: list[int]) -> bool:
        nonlocal best
        try:
            check_text(generate_input(Choices(Recorded(decisions))))
        except PropertyViolation as other:
            if _kind(other) == _kind(failure):
                best = other
                return True
        return False

    def size(decisions: list[int]) -> int:
        return len(generate_input(Choices(Recorded(decisions))))

    shrink(choices.decisions, still_fails, size, tries=400)
    return _shrink_input(best)


def _shrink_input(failure: PropertyViolation) -> PropertyViolation:
    """Delete parts of the input while the failure persists."""
    text = failure.text
    size = len(text) // 2
    tries = 600
    while size and tries > 0:
        offset = 0
        while offset < len(text) and tries > 0:
            tries -= 1
            candidate = text[:offset] + text[offset + size :]
            try:
                check_text(candidate)
            except PropertyViolation as other:
                if _kind(other) == _kind(failure):
                    text, failure = candidate, other
                    continue
            offset += size
        size //= 2
    return failure


def _format_failure(failure: PropertyViolation) -> str:
    return f"== {failure}"


if __name__ == "__main__":
    main()

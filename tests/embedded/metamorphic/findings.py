"""Formats a finding as a report and as a regression case."""

import hashlib
import re
from pathlib import Path

from tests.embedded.differential.compare import compare
from tests.embedded.differential.render import table
from tests.embedded.differential.results import Oracle, QueryResult, StepLimitExceeded
from tests.embedded.metamorphic.campaign import Finding
from tests.embedded.metamorphic.harness import INDEXES
from tests.embedded.regressions.cases import page
from tests.support.generators.queries import Query

__all__ = ["describe", "save_regression"]

ROWS_SHOWN = 20


def _format_result(result: QueryResult) -> str:
    lines = table(result).splitlines()
    extra = [f"... {len(lines) - ROWS_SHOWN} more"] if len(lines) > ROWS_SHOWN else []
    if result.message:
        extra += result.message.splitlines()
    return "\n".join(f"    {line}" for line in [*lines[:ROWS_SHOWN], *extra])


def _wrong_query(finding: Finding) -> tuple[str, QueryResult] | None:
    """Return the query that disagrees with the reference, and its expected result."""
    oracle = Oracle(finding.graph)
    for text, result in finding.violation.executed:
        query = Query([text], finding.query.columns, finding.query.ordered, finding.query.writes)
        try:
            expected = oracle.run_query(text, writes=finding.query.writes)
        except StepLimitExceeded:
            continue
        if compare(query, result, expected) is not None:
            return text, expected
    return None


def _replay_command(finding: Finding, seed: int) -> str:
    return f"python -m tests.embedded.metamorphic --seed {seed} --only {finding.check} --case {finding.number}"


def describe(finding: Finding, seed: int) -> str:
    lines = [
        f"== {finding.check}: {finding.violation.kind}",
        f"   replay: {_replay_command(finding, seed)}",
        f"graph: {finding.graph.create()}",
    ]
    for text, result in finding.violation.executed:
        lines += [*(f"  {line}" for line in text.splitlines()), _format_result(result)]
    culprit = _wrong_query(finding)
    if culprit is not None:
        lines += ["the reference gives:", _format_result(culprit[1])]
    return "\n".join(lines)


def save_regression(finding: Finding, seed: int, directory: Path) -> Path | None:
    """Write the page of a regression case; None if no single query can be blamed."""
    culprit = _wrong_query(finding)
    if culprit is None:
        return None
    text, expected = culprit
    setup = [] if not finding.graph.nodes else [finding.graph.create()]
    if finding.check == "indexed":
        setup = [*INDEXES, *setup]
    title = f"{finding.check.replace('_', ' ').capitalize()}: {finding.violation.kind}"
    description = f"Found by `{_replay_command(finding, seed)}`."
    query = Query([text], finding.query.columns, finding.query.ordered, finding.query.writes)
    digest = hashlib.sha256(re.sub(r"\d+", "0", text).encode()).hexdigest()[:8]
    path = directory / f"found_{finding.check}_{digest}.md"
    directory.mkdir(parents=True, exist_ok=True)
    path.write_text(page(title, description, setup, query, expected), "utf-8")
    return path

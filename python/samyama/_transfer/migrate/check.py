"""The read-only commands ``migrate check`` and ``migrate compare``."""

import os
from collections.abc import Iterable
from itertools import chain
from pathlib import Path

from samyama._transfer.errors import BadInput
from samyama._transfer.migrate.comparison import Digest, differences, digest_of
from samyama._transfer.migrate.endpoint import Endpoint
from samyama._transfer.migrate.findings import Finding, SourceChanged, note, problem
from samyama._transfer.migrate.plan import MigrationConfig, make_plan, trial_database
from samyama._transfer.migrate.queries import (
    check_queries,
    missing_extensions,
    read_queries,
    recent_queries,
)
from samyama._transfer.migrate.schema import read_schema, schema_differences
from samyama._transfer.pipeline import Progress

__all__ = ["check_files", "check_source", "compare"]


def check_files(files: Iterable[Path]) -> tuple[int, list[Finding]]:
    """Return the number of distinct queries, and the findings. Raises: ValueError: a file has no queries."""
    queries = {file: list(read_queries(file)) for file in files}
    for file, found in queries.items():
        if not found:
            raise ValueError(f"{file}: no query found")
    with trial_database() as trial:
        return check_queries(chain.from_iterable(queries.values()), trial)


def check_source(
    source: Endpoint, config: MigrationConfig, progress: Progress, *, reads_graph: bool
) -> tuple[int, list[Finding]]:
    """Check a migration into a new server. Return the number of recent queries, and the findings."""
    queries, query_notes = recent_queries(source)
    findings = [*make_plan(source, None, None, config).findings, *query_notes]
    with trial_database() as trial:
        count, rejected = check_queries(queries, trial)
        findings += rejected + missing_extensions(source, trial)
    if reads_graph:
        findings += _check_graph(source, progress)
    return count, findings


def _check_graph(source: Endpoint, progress: Progress) -> list[Finding]:
    """Encode the whole graph as a migration does, and discard the result."""
    bookmark = source.bookmark()
    try:
        with Path(os.devnull).open("wb") as devnull:
            seed = source.encode(devnull, progress)
    except SourceChanged:
        return [
            note("graph", "concurrent writes interrupted the check; stop them before migrating")
        ]
    except BadInput as error:
        return [problem("graph", str(error))]
    message = f"{seed.nodes:,} nodes and {seed.relationships:,} relationships can be copied"
    if source.bookmark() != bookmark:
        message += ", but only after all writers have stopped"
    return [note("graph", message)]


def compare(source: Endpoint, target: Endpoint, progress: Progress) -> tuple[Digest, list[str]]:
    """Return the digest of the source, and how the graph and the schema of the target differ from it."""
    for side in (source, target):
        side.require_complete_view()
    bookmarks = source.bookmark(), target.bookmark()
    digest = digest_of(source, progress)
    found = differences(digest, digest_of(target, progress))
    found += schema_differences(read_schema(source), read_schema(target))
    for side, bookmark in zip((source, target), bookmarks, strict=True):
        if side.bookmark() != bookmark:
            found.append(f"{side.title} changed while it was being read; stop its writers")
    return digest, found

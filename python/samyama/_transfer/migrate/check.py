"""The two commands that change nothing: the check before a migration, and the comparison after one."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable
from itertools import chain
from pathlib import Path

from samyama._transfer.migrate.comparison import Digest, differences, digest_of
from samyama._transfer.migrate.endpoint import Endpoint
from samyama._transfer.migrate.findings import CannotMigrate, Finding, note, problem
from samyama._transfer.migrate.plan import (
    Choices,
    make_plan,
    require_complete_view,
    trial_database,
)
from samyama._transfer.migrate.queries import (
    check_queries,
    missing_extensions,
    queries_in,
    recent_queries,
)
from samyama._transfer.migrate.schema import read_schema, schema_differences
from samyama._transfer.migrate.seed import SourceChanged, read_seed

__all__ = ["check_files", "check_source", "compare"]


def check_files(files: Iterable[Path]) -> tuple[int, list[Finding]]:
    """Return the number of different queries, and what was found. Raises: ValueError: a file has no queries."""
    queries = {file: list(queries_in(file)) for file in files}
    for file, own in queries.items():
        if not own:
            raise ValueError(f"{file}: there is no query in it")
    with trial_database() as trial:
        return check_queries(chain.from_iterable(queries.values()), trial)


def check_source(
    source: Endpoint, choices: Choices, progress: Callable[[str], None], *, reads_graph: bool
) -> tuple[int, list[Finding]]:
    """Check a migration into a new server. Return the number of recent queries, and what was found."""
    queries, about_queries = recent_queries(source)
    findings = [*make_plan(source, None, None, choices).findings, *about_queries]
    with trial_database() as trial:
        count, refused = check_queries(queries, trial)
        findings += refused + missing_extensions(source, trial)
    if reads_graph:
        findings += _check_graph(source, progress)
    return count, findings


def _check_graph(source: Endpoint, progress: Callable[[str], None]) -> list[Finding]:
    """Encode the whole graph as a migration does, and keep nothing."""
    bookmark = source.bookmark()
    try:
        with Path(os.devnull).open("wb") as nowhere:
            seed = read_seed(source, nowhere, progress)
    except SourceChanged:
        return [note("graph", "writes have ended its check early; a migration needs them stopped")]
    except CannotMigrate as error:
        return [problem("graph", str(error))]
    message = f"{seed.nodes:,} nodes and {seed.relationships:,} relationships can be copied"
    if source.bookmark() != bookmark:
        message += ", but only after all writers have stopped"
    return [note("graph", message)]


def compare(
    source: Endpoint, target: Endpoint, progress: Callable[[str], None]
) -> tuple[Digest, list[str]]:
    """Return the digest of the source, and how the graph and the schema of the target differ from it."""
    for side in (source, target):
        require_complete_view(side)
    bookmarks = source.bookmark(), target.bookmark()
    digest = digest_of(source, progress)
    found = differences(digest, digest_of(target, progress))
    found += schema_differences(read_schema(source), read_schema(target))
    for side, bookmark in zip((source, target), bookmarks, strict=True):
        if side.bookmark() != bookmark:
            found.append(f"{side.title} has changed while it was read; stop its writers")
    return digest, found

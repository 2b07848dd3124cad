"""``make long NAME=applications``: real applications, unchanged, against Neo4j, one node, and three nodes.

``python -m tests.long.libraries NAME…`` selects some of those in ``applications.py``. Whatever passes on Neo4j must
pass here with the same result. ``expected.toml`` lists the deliberate differences; any other difference, and a
listed one that does not occur, is an error.
"""

import sys
import time
import tomllib
from pathlib import Path

from tests.cluster.drivers.installed import FetchError
from tests.long.libraries.applications import APPLICATIONS
from tests.long.libraries.runs import Application
from tests.long.libraries.servers import REFERENCE, SERVERS
from tests.long.libraries.verdict import Outcomes, differences, find_problems, passed_names

_EXPECTED = tomllib.loads(Path(__file__).with_name("expected.toml").read_text("utf-8"))
_ROW = "{:<17}{:<10}{:>12}{:>12}{:>13}{:>8}  {}"
_PROBLEM_CHARACTERS_MAX = 1500


def run(application: Application, server_name: str) -> Outcomes:
    """Run an application against a new server."""
    directory = application.directory / server_name.lower().replace(" ", "-")
    start = time.monotonic()
    with SERVERS[server_name](application.port, application.password) as server:
        outcomes = application.run(server, directory)
    elapsed = f"{time.monotonic() - start:.0f} s"
    print(f"{server_name}: {len(passed_names(outcomes))} pass, {elapsed}, {directory}", flush=True)
    return outcomes


def evaluate(application: Application) -> tuple[bool, str]:
    """Whether the application does as well here as on Neo4j, and its row of the table."""
    print(f"== {application.name} {application.version}", flush=True)
    expected = _EXPECTED.get(application.name, {})
    reference = run(application, REFERENCE)
    passes = len(passed_names(reference))
    cells, problems = [f"{passes} of {len(reference)}"], []
    if passes < application.passes_min:
        problems.append(f"{REFERENCE}: {passes} pass instead of {application.passes_min}")
    for name in [name for name in SERVERS if name != REFERENCE]:
        mismatches = differences(reference, run(application, name))
        cells.append(f"{passes - len(mismatches)} of {passes}")
        problems += [f"{name}: {problem}" for problem in find_problems(mismatches, expected)]
    for problem in problems:
        print(problem[:_PROBLEM_CHARACTERS_MAX], flush=True)
    verdict = "FAILED" if problems else "ok"
    row = _ROW.format(application.name, application.version, *cells, len(expected), verdict)
    return not problems, row


def main(names: list[str]) -> int:
    known = {application.name: application for application in APPLICATIONS}
    if unknown := [name for name in names if name not in known]:
        print(f"unknown: {', '.join(unknown)}; choose from {', '.join(known)}", file=sys.stderr)
        return 2
    results = []
    for name in names or known:
        try:
            results.append(evaluate(known[name]))
        except FetchError as error:
            results.append((False, f"{name:<17}FAILED, not run: {error}"))
    print("\n" + _ROW.format("application", "version", *SERVERS, "listed", "verdict"))
    print(*(row for _, row in results), sep="\n")
    return 0 if all(passed for passed, _ in results) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

"""Generates the pages whose content is defined in the code, such as the reference of the settings.

``python tools/reference_pages.py`` writes the pages that have changed. ``tests/unit/repository/test_references.py``
checks that the pages in the tree are up to date.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]

PUBLIC_MODULES = (
    "samyama",
    "samyama.errors",
    "samyama.tables",
    "samyama.testing",
    "samyama.testing.faults",
    "samyama.testing.checkers",
    "samyama.testing.bolt",
)


def pages() -> dict[str, Callable[[], str]]:
    """Returns a function for each page that renders it, by the path of the page below the root."""
    from samyama._cli.reference import render as render_cli
    from samyama._cypher.plan_reference import render as render_plans
    from samyama._engine.config.reference import render as render_configuration
    from samyama._engine.error_codes import render as render_errors
    from samyama._engine.gds.reference import render as render_algorithms
    from samyama._engine.observability.alerts import ALERTS, render_page, render_rules
    from samyama._engine.observability.dashboard import render_dashboard
    from samyama._engine.observability.reference import render as render_metrics
    from samyama._engine.procedures.reference import render as render_procedures

    return {
        "docs/reference/configuration.md": render_configuration,
        "docs/reference/python.md": render_python,
        "docs/reference/cli.md": render_cli,
        "docs/reference/errors.md": render_errors,
        "docs/cypher/plans.md": render_plans,
        "docs/cypher/algorithms.md": render_algorithms,
        "docs/cypher/procedures.md": render_procedures,
        "docs/operations/metrics.md": render_metrics,
        "deploy/prometheus/alerts.yml": render_rules,
        "deploy/grafana/dashboard.json": render_dashboard,
        **{f"docs/operations/alerts/{alert.page}": partial(render_page, alert) for alert in ALERTS},
    }


PYTHON_HEAD = """# Python API

This page describes `samyama` (the embedded database), `samyama.errors`, `samyama.tables` (partitions for other
engines), and `samyama.testing` (clusters of real
processes for tests). Sessions, transactions and results have the same names and meanings as in Neo4j's driver. To
connect to a server, use [that driver](https://pypi.org/project/neo4j/), unchanged.

`make site` fills this page from the docstrings. In Python, `help(samyama)` shows the same texts.
"""


def render_python() -> str:
    """Renders the page of the Python API, with an instruction for mkdocstrings for each public module."""
    return PYTHON_HEAD + "".join(f"\n## {name}\n\n::: {name}\n" for name in PUBLIC_MODULES)


def main() -> None:
    """Writes every page whose text has changed."""
    for path, render in pages().items():
        target, text = ROOT / path, render()
        if not target.exists() or target.read_text("utf-8") != text:
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_text(text, "utf-8")
            print(path)


if __name__ == "__main__":
    sys.path.insert(0, str(ROOT / "python"))
    main()

"""JSON reports of the long suites."""

import json
from dataclasses import asdict
from pathlib import Path

__all__ = ["write_report"]


def write_report(path: Path, report: object) -> None:
    """Writes a dataclass, or lists and dicts of them, as JSON. Creates the directory."""
    path.parent.mkdir(parents=True, exist_ok=True)
    text = json.dumps(report, indent=1, ensure_ascii=False, default=asdict)
    path.write_text(text + "\n", "utf-8")

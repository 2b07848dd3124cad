"""Helpers for testing the transfer pipeline."""

import gzip
import hashlib
import json
from pathlib import Path
from typing import Any

from click.testing import CliRunner

from samyama import Session
from samyama._cli import main


def command(*arguments: object) -> tuple[int, str]:
    """Run ``samyama`` in this process, and return its exit code and output."""
    result = CliRunner().invoke(main, list(map(str, arguments)), catch_exceptions=False)
    return result.exit_code, result.output


def content(session: Session) -> list[str]:
    """Return the graph and schema without ids. ``repr`` distinguishes 1 from 1.0, and 0.0 from -0.0."""
    rows = session.run("MATCH (n) RETURN id(n), labels(n), properties(n)")
    nodes = {id: (sorted(labels), properties) for id, labels, properties in rows}
    rows = session.run("MATCH (a)-[r]->(b) RETURN id(a), type(r), properties(r), id(b)")
    relationships = [(nodes[start], *rest, nodes[end]) for start, *rest, end in rows]
    schema = session.run("SHOW CONSTRAINTS YIELD createStatement").value()
    schema += session.run("SHOW INDEXES YIELD createStatement").value()
    return sorted(map(repr, [*nodes.values(), *relationships, *schema]))


def write_backup(path: Path, records: list[dict[str, Any]]) -> Path:
    """Write arbitrary records as a logical backup, following ``docs/format/backup.md``."""
    header = {"samyama_backup": 1, "created": "", "program": "test"}
    body = "".join(f"{json.dumps(record)}\n" for record in [header, *records]).encode()
    nodes, relationships = (sum(key in record for record in records) for key in "nr")
    schema = len(records) - nodes - relationships
    counts = {"schema": schema, "nodes": nodes, "relationships": relationships}
    trailer = json.dumps({"end": counts, "sha256": hashlib.sha256(body).hexdigest()})
    path.write_bytes(gzip.compress(body + f"{trailer}\n".encode()))
    return path

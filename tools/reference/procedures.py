"""Writes ``docs/cypher/procedures.md``, the page that lists every procedure."""

from itertools import groupby

from samyama._cypher.procedures.signature import Procedure
from samyama._engine.gds.procedures import ALGORITHMS
from samyama._engine.procedures.defined import built_in

__all__ = ["render"]

INTRODUCTION = """# Built-in procedures

These are the signatures that `SHOW PROCEDURES` reports. APOC procedures match APOC 5.26 unless noted, and reject
unsupported options. See also [custom procedures](custom_procedures.md) and [graph algorithms](algorithms.md).
This page is generated from the procedure declarations.
"""


def _is_on_algorithms_page(procedure: Procedure) -> bool:
    algorithm, _, _mode = procedure.name.removesuffix(".estimate").rpartition(".")
    return any(algorithm == f"gds.{kind.NAME}" for kind in ALGORITHMS)


def render() -> str:
    """Returns the whole page as Markdown."""

    def family(procedure: Procedure) -> str:
        return procedure.name.split(".")[0]

    parts = [INTRODUCTION]
    listed = (procedure for procedure in built_in().all() if not _is_on_algorithms_page(procedure))
    for name, procedures in groupby(sorted(listed, key=family), family):
        parts.append(
            f"\n## {name}\n\n| signature | mode | privileges besides `execute` | |\n| --- | --- | --- | --- |\n"
        )
        for procedure in procedures:
            signature = procedure.signature.replace("|", "\\|")
            parts.append(
                f"| `{signature}` | {procedure.mode} | {', '.join(procedure.privileges)} | {procedure.description} |\n"
            )
    return "".join(parts)

"""Writes ``docs/cypher/procedures.md``, the page that lists every procedure."""

from __future__ import annotations

from itertools import groupby

from samyama.cypher.procedures.signature import Procedure
from samyama.procedures.defined import built_in

__all__ = ["render"]

HEAD = """# Procedures

What `CALL` finds, with signatures as `SHOW PROCEDURES` tells them. Those of APOC answer as APOC 5.26 does, except
where they say otherwise; what they cannot do is refused by name. [Procedures of one's own](own_procedures.md)
stand beside them. This page is generated from the declarations of the procedures.
"""


def render() -> str:
    """Returns the whole page as Markdown."""

    def family(one: Procedure) -> str:
        return one.name.split(".")[0]

    parts = [HEAD]
    for name, procedures in groupby(sorted(built_in().all(), key=family), family):
        parts.append(
            f"\n## {name}\n\n| signature | mode | privileges besides `execute` | |\n| --- | --- | --- | --- |\n"
        )
        for one in procedures:
            signature = one.signature.replace("|", "\\|")
            parts.append(
                f"| `{signature}` | {one.mode} | {', '.join(one.privileges)} | {one.description} |\n"
            )
    return "".join(parts)

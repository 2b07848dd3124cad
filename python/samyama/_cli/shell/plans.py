"""Prints the plans of EXPLAIN and PROFILE as a table: one row per operator, with its inputs indented below it."""

from collections.abc import Iterator
from typing import Any

from rich.table import Table
from rich.text import Text

from samyama._cli.terminal import Console

__all__ = ["print_plan"]


def print_plan(console: Console, plan: dict[str, Any]) -> None:
    """Print a plan. A profile also has rows, database hits, memory and time, and for a write its Raft timeline."""
    has_run = "dbHits" in plan
    table = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0))
    table.add_column("operator", no_wrap=True)
    table.add_column("details", overflow="fold")
    table.add_column("estimated rows", justify="right")
    for column in ("rows", "hits", "memory", "time") if has_run else ():
        table.add_column(column, justify="right")
    for depth, operator in _walk(plan, 0):
        args = operator.get("args", {})
        cells = [
            "  " * depth + operator["operatorType"],
            str(args.get("Details", "")),
            f"{args.get('EstimatedRows', 0):,.0f}",
        ]
        if has_run:
            cells += [
                f"{operator['rows']:,}",
                f"{operator['dbHits']:,}",
                f"{args.get('Memory', 0):,}",
                f"{operator['time'] / 1e6:,.1f} ms",
            ]
        table.add_row(*map(Text, cells))
    console.print(table)
    top = plan.get("args", {})
    if top.get("runtime") == "PIPELINED":
        console.print(
            f"in chunks of columns, threads: {top['Threads']}"
            if "Threads" in top
            else "in chunks of columns"
        )
    if top.get("SpilledBytes"):
        console.print(f"{top['SpilledBytes']:,} bytes spilled to disk")
    stages = top.get("Consensus")
    if stages:
        console.print(_timeline(stages))


def _timeline(stages: dict[str, Any]) -> str:
    """
    >>> _timeline(
    ...     {"index": 7, "term": 2, "proposed_us": 0, "on_local_disk_us": 310, "on_quorum_us": 420, "applied_us": 460}
    ... )
    'log entry 7, term 2: proposed 0 us, on local disk 310 us, on a quorum 420 us, applied 460 us'
    """
    names = {
        "proposed_us": "proposed",
        "on_local_disk_us": "on local disk",
        "on_quorum_us": "on a quorum",
        "applied_us": "applied",
    }
    timeline = ", ".join(
        f"{name} {stages[key]:,} us" for key, name in names.items() if key in stages
    )
    return f"log entry {stages['index']}, term {stages['term']}: {timeline}"


def _walk(operator: dict[str, Any], depth: int) -> Iterator[tuple[int, dict[str, Any]]]:
    yield depth, operator
    for child in operator.get("children", []):
        yield from _walk(child, depth + 1)

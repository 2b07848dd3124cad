"""Feature scripts: executable Markdown pages that describe and demonstrate a feature.

A script is `# Area: feature`, one sentence for the table, and then pairs of fenced blocks: `cypher` (one statement,
or several that end in `;`; lines `:param name => expression` before it, `:warnings` to show the warnings instead of
the rows) and `result` (a table, counters, or the error). One fresh embedded database per script. `--update`
regenerates the results; review the diff.

Rows are compared in the order returned, so use ORDER BY where order matters.
"""

import datetime as dt
import math
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.support import markdown
from tests.support.markdown import Block, statements

import samyama
from samyama._engine.config.schema import Load, Procedures, Settings
from samyama.errors import SamyamaError
from samyama.types import Duration, Node, Point, Relationship, Temporal
from samyama.types import Path as GraphPath

__all__ = [
    "HERE",
    "Script",
    "load_all",
    "parameters_of",
    "feature_table",
]

HERE = Path(__file__).parent
#: LOAD CSV may read the files beside the scripts; procedures come from one of them.
SETTINGS = Settings(
    load=Load(csv_directory=str(HERE / "files")),
    procedures=Procedures(file=str(HERE / "files" / "procedures.toml")),
)
_WARNINGS = ":warnings\n"
_PARAM = re.compile(r"^:param (\w+) => (.*)$", re.MULTILINE)


@dataclass
class Script:
    path: Path
    text: str

    @property
    def title(self) -> str:
        return self.text.splitlines()[0].removeprefix("# ")

    @property
    def description(self) -> str:
        return next(line for line in self.text.splitlines()[1:] if line.strip())

    def run(self) -> str:
        """Return the script with current results."""
        with samyama.open(settings=SETTINGS) as db:

            def run(block: Block) -> list[Block]:
                if block.language != "cypher":
                    return [block]
                return [block, Block("result", _result(db, block.text))]

            return markdown.with_results(self.path, ["result"], run)


def _result(db: samyama.Database, source: str) -> str:
    try:
        queries, expressions = parameters_of(source)
        parameters = {
            name: db.execute(f"RETURN {text}").single(strict=True)[0]
            for name, text in expressions.items()
        }
        *before, last = statements(queries)
        for statement in before:
            db.execute(statement, parameters).consume()
        result = db.execute(last, parameters)
        rows = result.fetch_all()
        lines = [*_table(result.keys(), [tuple(row) for row in rows])] if result.keys() else []
        summary = result.consume()
        lines += [f"{name}: {count}" for name, count in summary.counters.items()]
        lines += _plan(summary.profile or summary.plan or {})
        if source.startswith(_WARNINGS):
            lines = [line for status in summary.gql_status_objects for line in _warning(status)]
    except SamyamaError as error:
        lines = [error.code, *error.message.splitlines()]
    return "".join(f"{line}\n" for line in lines or ["(nothing)"])


def parameters_of(source: str) -> tuple[str, dict[str, str]]:
    """The statements of a block, and its parameters as expressions by name."""
    expressions = {match[1]: match[2] for match in _PARAM.finditer(source)}
    return _PARAM.sub("", source.removeprefix(_WARNINGS)), expressions


def _warning(status: dict[str, Any]) -> list[str]:
    """Format a notification with its position and message."""
    if "title" not in status:
        return []
    record = status["diagnostic_record"]
    position = record["_position"]
    header = f"{status['gql_status']} {record['_severity']} {record['_classification']}"
    location = (
        f"line {position['line']}, column {position['column']} (offset: {position['offset']})"
    )
    return [
        f"{header} at {location}",
        f"  {status['neo4j_code']}",
        f"  {status['status_description']}",
    ]


def _table(keys: list[str], rows: list[tuple[Any, ...]]) -> Iterator[str]:
    def line(cells: list[str]) -> str:
        return (
            "| "
            + " | ".join(cell.replace("|", "\\|").replace("\n", "\\n") for cell in cells)
            + " |"
        )

    yield line(keys)
    yield line(["---"] * len(keys))
    for row in rows:
        yield line([literal(value) for value in row])


def _plan(plan: dict[str, Any], depth: int = 0) -> list[str]:
    """Format operators with rows and hits. Times vary, so only their presence is shown."""
    if not plan:
        return []
    arguments = plan.get("args", {})
    heading = "  " * depth + plan["operatorType"]
    if "dbHits" in plan:
        time = "measured" if "time" in arguments or "time" in plan else "?"
        heading += f" rows={plan['rows']} hits={plan['dbHits']} memory={arguments['Memory'] and 'measured'} time={time}"
    return [
        heading,
        *(line for child in plan.get("children", []) for line in _plan(child, depth + 1)),
    ]


def literal(value: Any) -> str:
    """Format a value as Cypher, with sorted properties and labels."""
    match value:
        case None:
            return "null"
        case bool():
            return "true" if value else "false"
        case float():
            if math.isnan(value):
                return "NaN"
            return ("-" if value < 0 else "") + "Infinity" if math.isinf(value) else repr(value)
        case str():
            return "'" + value.replace("\\", "\\\\").replace("'", "\\'") + "'"
        case Node():
            labels = "".join(f":{label}" for label in sorted(value.labels))
            return f"({' '.join(filter(None, [labels, _map(value)]))})"
        case Relationship():
            return f"[:{value.type}{' ' + _map(value) if value else ''}]"
        case GraphPath():
            return "<" + "".join(_walk(value)) + ">"
        case dict():
            return _map(value) or "{}"
        case list() | tuple():
            return "[" + ", ".join(map(literal, value)) + "]"
        case Point(srid, x, y, z):
            return f"point({{srid: {srid}, x: {x}, y: {y}{'' if z is None else f', z: {z}'}}})"
        case dt.date() | dt.time() | dt.datetime():
            return value.isoformat()
        case Duration() | Temporal():
            return repr(value)
        case _:
            return repr(value)


def _map(value: Any) -> str:
    return (
        "{" + ", ".join(f"{key}: {literal(value[key])}" for key in sorted(value)) + "}"
        if value
        else ""
    )


def _walk(path: GraphPath) -> Iterator[str]:
    yield literal(path.nodes[0])
    for relationship, before, after in zip(
        path.relationships, path.nodes, path.nodes[1:], strict=False
    ):
        is_forward = relationship.start_node == before
        yield f"{'-' if is_forward else '<-'}{literal(relationship)}{'->' if is_forward else '-'}{literal(after)}"


def load_all() -> list[Script]:
    return [Script(path, path.read_text("utf-8")) for path in sorted(HERE.glob("*.md"))]


def feature_table() -> str:
    """Render `docs/cypher/features.md`. The support column is derived from the scripts' results."""
    lines = [
        "# Cypher beyond the openCypher TCK",
        "",
        "Each row links to tested example queries and their results. This page is",
        "generated from `tests/embedded/features`. Where support is partial, the missing",
        "forms raise an error instead of returning a wrong result.",
        "",
        "| feature | description | support |",
        "| --- | --- | --- |",
    ]
    for script in load_all():
        results = markdown.blocks(script.path, "result")
        unsupported = sum(result.startswith("Neo.") and "supported" in result for result in results)
        escaped = script.description.replace("|", "\\|").replace("](../../../docs/cypher/", "](")
        state = (
            "works"
            if unsupported == 0
            else "unsupported"
            if unsupported == len(results)
            else "partly"
        )
        lines.append(
            f"| [{script.title}](../../tests/embedded/features/{script.path.name}) | {escaped} | {state} |"
        )
    return "\n".join(lines) + "\n"

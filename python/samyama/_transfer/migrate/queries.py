"""Finds an application's unsupported queries and procedures, without running them on any data."""

import json
from collections import defaultdict
from collections.abc import Iterable, Iterator
from fnmatch import fnmatchcase
from pathlib import Path

from samyama._base import codes
from samyama._cypher import CypherError, ast
from samyama._cypher.compile import compile_plan
from samyama._cypher.parser import parse
from samyama._cypher.passwords import may_set_password
from samyama._cypher.replacements import replacement_hint
from samyama._cypher.semantic.signatures import BY_NAME
from samyama._cypher.statements import Splitter
from samyama._cypher.tree import walk
from samyama._engine.procedures.defined import built_in
from samyama._transfer.migrate.endpoint import Endpoint
from samyama._transfer.migrate.findings import Finding, note, problem
from samyama.errors import AuthError, ClientError

__all__ = ["check_queries", "missing_extensions", "read_queries", "recent_queries"]

#: The suffixes of files with one JSON object in each line, as in Neo4j's query log.
LOG_SUFFIXES = (".log", ".json", ".jsonl")
EXCERPT_CHARACTERS = 100
#: How many names to list per namespace.
NAMES_SHOWN = 5
#: Neo4j's built-in namespaces. A missing one matters only if a query calls it.
_BUILT_IN_NAMESPACES = ("db", "dbms", "tx", "cdc", "fleetManagement")
#: Neo4j truncates recent queries to this length.
_RECENT_CHARACTERS_MAX = 10_000
#: The procedures and functions whose strings are queries, and the functions whose second argument is a pattern.
_TAKE_QUERIES = (
    "apoc.cypher.*",
    "apoc.periodic.*",
    "apoc.when",
    "apoc.case",
    "apoc.do.*",
    "apoc.export.*.query",
)
_TAKE_PATTERNS = (
    "apoc.text.replace",
    "apoc.text.regreplace",
    "apoc.text.split",
    "apoc.text.regexgroups",
)


def read_queries(path: Path) -> Iterator[tuple[str, str]]:
    """Yield the location and the text of each query in a script or a query log. Raises: ValueError: it is neither."""
    try:
        with path.open(encoding="utf-8-sig") as lines:
            read = _log_queries if path.suffix in LOG_SUFFIXES else _script_queries
            yield from ((f"{path}:{line}", text) for line, text in read(lines))
    except ValueError as error:
        raise ValueError(f"{path}: {error}") from None


def _script_queries(lines: Iterable[str]) -> Iterator[tuple[int, str]]:
    splitter = Splitter()
    statements = [statement for line in lines for statement in splitter.feed(line)]
    for statement in filter(None, [*statements, splitter.finish()]):
        if statement.text.startswith(":auto"):
            yield statement.line, statement.text.removeprefix(":auto")
        elif not statement.is_command:
            yield statement.line, statement.text


def _log_queries(lines: Iterable[str]) -> Iterator[tuple[int, str]]:
    for number, line in enumerate(lines, 1):
        try:
            entry = json.loads(line) if line.strip() else {}
        except ValueError:
            entry = None
        if not isinstance(entry, dict):
            raise ValueError(
                f"line {number} is not a JSON object; query logs must be in JSON format"
            )
        if isinstance(entry.get("query"), str):
            yield number, entry["query"]


def recent_queries(source: Endpoint) -> tuple[list[tuple[str, str]], list[Finding]]:
    """Return Neo4j's recent queries, each with a description."""
    try:
        rows = source.read("CALL db.stats.retrieve('QUERIES') YIELD data RETURN data.query AS text")
    except AuthError:
        raise
    except ClientError:
        return [], [
            note("recent queries", "not available from the source; pass query files instead")
        ]
    texts = sorted({row["text"] for row in rows if "db.stats.retrieve" not in row["text"]})
    complete = [text for text in texts if len(text) < _RECENT_CHARACTERS_MAX]
    truncated = len(texts) - len(complete)
    findings = (
        [note("recent queries", f"{truncated} are truncated and were not checked")]
        if truncated
        else []
    )
    return [(f"recent query {_excerpt(text)}", text) for text in complete], findings


def _excerpt(text: str) -> str:
    if may_set_password(text):
        return "with a password"
    line = " ".join(text.split())
    return f'"{line[:EXCERPT_CHARACTERS]}{"..." * (len(line) > EXCERPT_CHARACTERS)}"'


def check_queries(queries: Iterable[tuple[str, str]], trial: Endpoint) -> tuple[int, list[Finding]]:
    """Return the number of distinct queries, and a problem for each that Samyama rejects."""
    seen, findings = set(), []
    for location, text in queries:
        if text not in seen:
            seen.add(text)
            if (failure := _failure(text, trial)) is not None:
                hidden = "rejected, possibly because its password is masked. The error is hidden to protect it"
                findings.append(problem(location, hidden if may_set_password(text) else failure))
    return len(seen), findings


def _failure(text: str, trial: Endpoint) -> str | None:
    try:
        compile_plan(text, registry=built_in())
        statement = parse(text)
        if isinstance(statement.body, ast.CreateSchema) and statement.database is None:
            # The options of an index are only checked when it is created.
            trial.dry_run(text)
        return next(_failures_in_strings(statement, trial), None)
    except CypherError as error:
        return error.summary
    except ClientError as error:
        if error.code != codes.PARAMETER_MISSING:
            return error.message.partition("\n")[0]
    return None


def _failures_in_strings(statement: ast.Statement, trial: Endpoint) -> Iterator[str]:
    """Yield the errors in queries and regular expressions that appear as string literals."""
    for node in walk(statement.body):
        name = node.name.lower() if isinstance(node, ast.Call | ast.ProcedureCall) else ""
        arguments = (node.arguments or []) if isinstance(node, ast.Call | ast.ProcedureCall) else []
        patterns = arguments[1:2] if name in _TAKE_PATTERNS else []
        if isinstance(node, ast.Binary) and node.operator == "=~":
            patterns = [node.right]
        for pattern in _strings(patterns):
            trial.read("RETURN '' =~ $pattern", pattern=pattern)
        if name.startswith("apoc.number.") and len(arguments) > 1:
            pattern, language = (next(_strings(arguments[at : at + 1]), "") for at in (1, 2))
            query = "RETURN apoc.number.format(0, $pattern, $language)"
            trial.read(query, pattern=pattern, language=language)
        elif fnmatchcase(name, "apoc.export.*") and any(_strings(_file_argument(name, arguments))):
            yield f"{name} cannot write a file; pass null and `stream: true`"
        elif any(fnmatchcase(name, glob) for glob in _TAKE_QUERIES):
            for text in _strings(arguments):
                yield from (
                    f"in a query of {name}: {reason}" for reason in _inner_failures(text, trial)
                )


def _file_argument(name: str, arguments: list[ast.Expr]) -> list[ast.Expr]:
    declared = procedure.arguments if (procedure := built_in().find(name)) else ()
    return [
        argument
        for parameter, argument in zip(declared, arguments, strict=False)
        if parameter.name == "file"
    ]


def _strings(expressions: Iterable[ast.Expr]) -> Iterator[str]:
    for expression in expressions:
        if isinstance(expression, ast.ListLiteral):
            yield from _strings(expression.items)
        elif isinstance(expression, ast.Literal) and isinstance(expression.value, str):
            yield from filter(str.strip, [expression.value])


def _inner_failures(text: str, trial: Endpoint) -> Iterator[str]:
    """Such a query gets its variables when it runs, so only its syntax and its names can be checked."""
    try:
        statement = parse(text)
    except CypherError as error:
        yield error.summary
        return
    for node in walk(statement.body):
        if isinstance(node, ast.ProcedureCall) and built_in().find(node.name) is None:
            yield f"unknown procedure {node.name}{replacement_hint(node.name)}"
        elif isinstance(node, ast.Call) and "." in node.name and node.name.lower() not in BY_NAME:
            yield f"unknown function {node.name}{replacement_hint(node.name)}"
    yield from _failures_in_strings(statement, trial)


def missing_extensions(source: Endpoint, trial: Endpoint) -> list[Finding]:
    """Return a note for each namespace with procedures or functions that only the source has."""
    missing = defaultdict(list)
    for query in ("SHOW PROCEDURES YIELD name", "SHOW USER DEFINED FUNCTIONS YIELD name"):
        available = {row["name"].lower() for row in trial.read(query.replace("USER DEFINED ", ""))}
        for name in sorted({row["name"] for row in source.read(query)}):
            if name.lower() not in available and name.partition(".")[0] not in _BUILT_IN_NAMESPACES:
                missing[".".join(name.split(".")[:-1][:2])].append(name)
    return [
        note(
            f"{namespace}.*" if namespace else "procedures and functions",
            f"Samyama lacks {', '.join(names[:NAMES_SHOWN])}"
            + (f" and {len(names) - NAMES_SHOWN} more" if len(names) > NAMES_SHOWN else ""),
        )
        for namespace, names in sorted(missing.items())
    ]

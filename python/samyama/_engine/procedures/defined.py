"""Procedures that users define by a signature and a query.

The engine runs the query for each call, with the privileges of the caller (``crates/procedures/src/queries.rs``).
Definitions are not replicated: every node of a cluster must be configured with the same file.
"""

import tomllib
from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple, cast

import msgspec

from samyama import _core
from samyama._base.escaping import quoted_name
from samyama._cypher import ast
from samyama._cypher.compile import compile_plan
from samyama._cypher.errors import CypherError
from samyama._cypher.parser import parse
from samyama._cypher.procedures import Mode
from samyama._cypher.procedures.registry import Registry, decode
from samyama._cypher.procedures.signature import Procedure, parse_signature
from samyama._cypher.semantic import analyse_body

__all__ = [
    "Definition",
    "Definitions",
    "built_in",
    "constant",
    "encode",
    "parse_signature",
    "read_file",
    "table",
]

MODES = ("READ", "WRITE")


class Definition(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A defined procedure.

    ``body`` is a query that uses the arguments as variables and returns the columns.
    """

    signature: str
    body: str
    description: str = ""
    mode: str = "READ"


class Definitions(NamedTuple):
    """All procedures of a node that are not built in, as the engine reads them."""

    #: The result of :func:`encode`.
    queries: bytes = msgspec.msgpack.encode([])
    #: A ``samyama._engine.procedures.host.Entry`` for each one that is written in Python.
    hosted: Sequence[object] = ()
    #: Equal on all nodes that have the same files. Empty if there are none.
    hash: str = ""


def procedure_of(definition: Definition) -> Procedure:
    """Returns the procedure of a definition.

    Raises: ValueError: its signature or mode is invalid.
    """
    name, arguments, columns = parse_signature(definition.signature)
    if definition.mode not in MODES:
        raise ValueError(
            f"`{definition.mode}` is not a valid procedure mode: expected READ or WRITE"
        )
    return Procedure(name, arguments, columns, definition.description, cast(Mode, definition.mode))


def table(signature: str, rows: Sequence[Sequence[Any]], description: str = "") -> Definition:
    """Creates a procedure that returns constant rows.

    Each row holds values for the arguments and then for the columns. A call returns the rows whose
    first values are equal to its arguments.

    Raises: ValueError: the signature is invalid, a row has the wrong number of values, or a value cannot be written
    as a constant.

    Example:
        >>> table("codes(name :: STRING) :: (code :: INTEGER)", [["one", 1], ["two", 2]]).mode
        'READ'
    """
    _, arguments, columns = parse_signature(signature)
    names = [*(a.name for a in arguments), *(column.name for column in columns)]
    for row in rows:
        if len(row) != len(names):
            raise ValueError(f"a row of {len(row)} values where the signature has {len(names)}")
    if not names:
        return Definition(signature, "FINISH", description)
    cells = [f"[{', '.join(map(constant, row))}]" for row in rows]
    lines = [f"UNWIND [{', '.join(cells)}] AS `row of the table`"]
    tests = [
        f"(`row of the table`[{index}] = {quoted_name(a.name)}"
        f" OR `row of the table`[{index}] IS NULL AND {quoted_name(a.name)} IS NULL)"
        for index, a in enumerate(arguments)
    ]
    if tests:
        lines += ["WITH * WHERE " + " AND ".join(tests)]
    found = [
        f"`row of the table`[{len(arguments) + index}] AS {quoted_name(column.name)}"
        for index, column in enumerate(columns)
    ]
    lines.append("RETURN " + ", ".join(found) if found else "FINISH")
    return Definition(signature, "\n".join(lines), description)


def constant(value: object) -> str:
    """Returns a value as a Cypher literal.

    Raises: ValueError: Cypher has no literal for it.
    """
    match value:
        case None:
            return "null"
        case bool():
            return "true" if value else "false"
        case int():
            return str(value)
        case float() if value == value and value not in (float("inf"), float("-inf")):
            return repr(value)
        case str():
            escaped = value.replace("\\", "\\\\").replace("'", "\\'")
            return f"'{escaped}'"
        case list() | tuple():
            return f"[{', '.join(map(constant, value))}]"
        case Mapping():
            pairs = (f"{quoted_name(str(key))}: {constant(item)}" for key, item in value.items())
            return f"{{{', '.join(pairs)}}}"
        case _:
            raise ValueError(f"{value!r} cannot be used in the table of a procedure")


def read_file(path: Path) -> list[Definition]:
    """Reads the ``[[procedure]]`` tables of a TOML file. Raises: ValueError."""
    try:
        document = tomllib.loads(path.read_text("utf-8"))
    except OSError as error:
        raise ValueError(f"cannot be read: {error.strerror}") from None
    if set(document) - {"procedure"}:
        raise ValueError("only [[procedure]] tables are allowed")
    return msgspec.convert(document.get("procedure", []), list[Definition])


@cache
def built_in() -> Registry:
    """Returns the declarations of all built-in procedures, of Rust and of Python."""
    return decode(_core.built_in_procedures())


def encode(definitions: Iterable[Definition], hosted: Sequence[Procedure] = ()) -> bytes:
    """Checks definitions, and encodes them for the engine. ``hosted`` are the user's procedures in Python.

    Raises: ValueError: a signature, a mode or a body is invalid, or a name is taken; the message says where.
    """
    bodies = [(procedure_of(definition), definition.body) for definition in definitions]
    user_defined, encoded, names = (
        [*hosted, *(procedure for procedure, _ in bodies)],
        [],
        set[str](),
    )
    for procedure in user_defined:
        if procedure.name.lower() in names or built_in().find(procedure.name):
            raise ValueError(f"there is already a procedure with the name `{procedure.name}`")
        names.add(procedure.name.lower())
    for procedure, body in bodies:
        others = Registry(
            [*built_in().all(), *(other for other in user_defined if other is not procedure)]
        )
        try:
            encoded.append({"declaration": procedure, "query": _query(procedure, body, others)})
        except CypherError as error:
            raise ValueError(f"{procedure.signature}: {error.message}") from None
    return msgspec.msgpack.encode(encoded)


def _query(procedure: Procedure, body: str, registry: Registry) -> str:
    """Returns the body as a query that takes the arguments as parameters, and returns the columns in their order."""
    parsed = parse(body).body
    if not isinstance(parsed, ast.Query):
        raise ValueError(f"{procedure.signature}: the body must be a query, not a command")
    analyse_body(procedure, body, parsed, registry)
    # The arguments are bound inside the subquery, because a column may have the name of one.
    arguments = [quoted_name(argument.name) for argument in procedure.arguments]
    binding = (
        "WITH " + ", ".join(f"${name} AS {name}" for name in arguments) + "\n" if arguments else ""
    )
    inner = body[: parsed.parts[-1].clauses[-1].end]
    for part in reversed(parsed.parts):
        start = part.clauses[0].start
        inner = inner[:start] + binding + inner[start:]
    columns = ", ".join(map(quoted_name, procedure.column_names))
    query = f"CALL () {{\n{inner}\n}} " + (f"RETURN {columns}" if columns else "FINISH")
    compile_plan(query, registry=registry)
    return query

"""Derives the declaration of a procedure from a Python function."""

import datetime as dt
import inspect
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from types import MappingProxyType, NoneType, UnionType
from typing import Any, Union, get_args, get_origin, get_type_hints

import msgspec

from samyama._cypher.procedures import Field, Mode, Procedure
from samyama._engine.procedures.context import Context, ProcedureContext, ProcedureError
from samyama._engine.procedures.defined import constant
from samyama._engine.procedures.values import CLASSES

__all__ = [
    "EMPTY",
    "Map",
    "PythonProcedure",
    "Row",
    "arguments_of",
    "description_of",
    "field_of",
    "procedure",
]

Map = Mapping[str, Any]
#: The default for a map argument.
EMPTY: Map = MappingProxyType({})

Function = Callable[..., Iterator["Row"] | None]

_TYPES: Mapping[object, str] = {
    Any: "ANY",
    bool: "BOOLEAN",
    int: "INTEGER",
    float: "FLOAT",
    str: "STRING",
    dict: "MAP",
    Mapping: "MAP",
    list: "LIST<ANY>",
    **{kind: name for kind, name in CLASSES.items() if name != "ANY" and kind is not dt.timedelta},
}


class Row(msgspec.Struct):
    """Base class for the rows that a procedure yields. Its fields are the columns.

    Examples:
        >>> class Score(samyama.Row):
        ...     name: str
        ...     points: int
        >>> Score("Ada", 3)
        Score(name='Ada', points=3)
    """


@dataclass(frozen=True)
class PythonProcedure:
    """A function with its declaration. Calling it calls the function, as a test would."""

    declaration: Procedure
    function: Function
    row_type: type[Row]
    #: The substitute for null, by argument. Non-nullable arguments are absent.
    null_defaults: Map
    #: ``samyama._engine.procedures.host.Hosted`` explains these.
    is_on_leader: bool = False
    engine_arguments: tuple[str, ...] = ()
    is_interruptible: bool = True

    def __call__(self, *arguments: Any, **named: Any) -> Any:
        return self.function(*arguments, **named)

    def rows(
        self, context: ProcedureContext, values: Sequence[object]
    ) -> Iterator[tuple[object, ...]]:
        """Calls the function, and yields the values of its rows."""
        arguments = []
        for argument, value in zip(self.declaration.arguments, values, strict=True):
            if value is None and argument.name not in self.null_defaults:
                raise ProcedureError(f"`{argument.name}` must not be null")
            arguments.append(self.null_defaults[argument.name] if value is None else value)
        for row in self.function(context, *arguments) or ():
            if type(row) is not self.row_type:
                raise TypeError(
                    f"a row must be a {self.row_type.__name__}, got {type(row).__name__}"
                )
            yield msgspec.structs.astuple(row)


def procedure(
    name: str,
    *,
    mode: Mode = "READ",
    privileges: Sequence[str] = (),
    commits: bool = False,
    is_internal: bool = False,
    is_deterministic: bool = False,
) -> Callable[[Function], PythonProcedure]:
    """Declares a function as a procedure.

    The function takes a :class:`ProcedureContext` and then the arguments. It yields objects of one subclass of
    :class:`Row`, or returns None if it has no columns. The first paragraph of its docstring is its description. Names
    become camel case in Cypher. A null argument is None if its type allows that; otherwise it takes the default, or
    is rejected if there is none.

    Args:
        name: The name after CALL.
        mode: What the queries of the procedure may change.
        privileges: The actions that a caller needs besides ``execute``, such as ``show_index``.
        commits: Whether the procedure writes with :meth:`ProcedureContext.commit`, and not in the transaction of
            its caller.
        is_internal: Whether only commands and other procedures can call it, and CALL cannot. Only for built-in ones.
        is_deterministic: Whether its rows depend only on its arguments and the graph. The planner may then skip
            calls whose rows are not needed. Rows are never cached.

    Returns:
        The decorator. Pass its result to :meth:`Database.register`, or put it in a server's procedure module.

    Raises:
        TypeError: The context or a type hint is missing, or Cypher has no such type.

    Examples:
        >>> from collections.abc import Iterator
        >>> class Number(samyama.Row):
        ...     value: int
        >>> @samyama.procedure("example.count")
        ... def count(context: samyama.ProcedureContext, up_to: int = 3) -> Iterator[Number]:
        ...     yield from map(Number, range(up_to))
        >>> db.register(count)
        >>> db.execute("CALL example.count()").value()
        [0, 1, 2]
    """

    def declare(function: Function) -> PythonProcedure:
        hints = get_type_hints(function)
        arguments, null_defaults = arguments_of(function, hints, skipped=1)
        first = next(iter(inspect.signature(function).parameters))
        if hints.get(first, Any) not in (Any, ProcedureContext, Context):
            raise TypeError(f"{name} must take a samyama.ProcedureContext first, before `{first}`")
        row_type = (
            Row
            if hints.get("return") is NoneType
            else next(iter(get_args(hints.get("return"))), None)
        )
        if not (isinstance(row_type, type) and issubclass(row_type, Row)):
            raise TypeError(f"{name} must return None, or an Iterator of a subclass of Row")
        columns = tuple(
            field_of(field.encode_name, field.type) for field in msgspec.structs.fields(row_type)
        )
        declaration = Procedure(
            name,
            arguments,
            columns,
            description_of(function),
            mode,
            tuple(privileges),
            is_deterministic,
            commits,
            is_internal,
        )
        return PythonProcedure(declaration, function, row_type, null_defaults)

    return declare


def arguments_of(
    function: Callable[..., object], hints: Mapping[str, object], *, skipped: int
) -> tuple[tuple[Field, ...], Map]:
    """Returns the arguments after the first ``skipped``, and their substitutes for null."""
    parameters = list(inspect.signature(function).parameters.values())
    if len(parameters) < skipped or any(p.kind > p.POSITIONAL_OR_KEYWORD for p in parameters):
        first = "a context and then " if skipped else ""
        raise TypeError(
            f"{function.__name__} must take {first}positional arguments, without * or **"
        )
    if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError(f"{function.__name__} must not be async")
    arguments, null_defaults = [], dict[str, Any]()
    for parameter in parameters[skipped:]:
        hint, has_default = hints.get(parameter.name), parameter.default is not parameter.empty
        argument = field_of(
            parameter.name, hint, constant(parameter.default) if has_default else None
        )
        arguments.append(argument)
        if hint is Any or (_is_union(hint) and NoneType in get_args(hint)):
            null_defaults[argument.name] = None
        elif has_default:
            null_defaults[argument.name] = parameter.default
    return tuple(arguments), null_defaults


def description_of(function: object) -> str:
    return " ".join(inspect.cleandoc(function.__doc__ or "").split("\n\n")[0].split())


def _is_union(hint: object) -> bool:
    return get_origin(hint) in (UnionType, Union)


def field_of(name: str, hint: object, default: str | None = None) -> Field:
    return Field(
        re.sub(r"_(\w)", lambda found: found[1].upper(), name), _cypher_type(name, hint), default
    )


def _cypher_type(name: str, hint: object) -> str:
    """Returns the Cypher type for a type hint. All such types are nullable."""
    origin = get_origin(hint) or hint
    inner = [arg for arg in get_args(hint) if arg is not NoneType]
    if _is_union(hint) and len(inner) == 1:
        return _cypher_type(name, inner[0])
    if origin in (list, Sequence) and inner:
        return f"LIST<{_cypher_type(name, inner[0])}>"
    if origin not in _TYPES:
        raise TypeError(f"`{name}` needs a type hint that maps to a Cypher type, not {hint}")
    return _TYPES[origin]

"""Derives a Cypher function declaration from a Python function."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import starmap
from typing import Any, get_args, get_origin, get_type_hints

from samyama._cypher.procedures import Procedure
from samyama._engine.procedures.context import ProcedureContext, ProcedureError
from samyama._engine.procedures.declaration import Map, arguments_of, description_of, field_of

__all__ = ["PythonFunction", "function"]


@dataclass(frozen=True)
class PythonFunction:
    """A function with its declaration. Calling it calls the function, as a test would."""

    declaration: Procedure
    function: Callable[..., Any]
    #: The substitute for null, by argument. For any other argument, null makes the result null.
    null_defaults: Map
    is_vectorized: bool

    def __call__(self, *arguments: Any, **named: Any) -> Any:
        return self.function(*arguments, **named)

    def rows(self, _: ProcedureContext, calls: Sequence[Any]) -> Iterator[tuple[object, ...]]:
        """Takes a list of arguments for each row, and yields the result of each."""
        rows = [self._without_nulls(call) for call in calls]
        non_null_rows = [row for row in rows if row is not None]
        results = (
            self._vector(non_null_rows)
            if self.is_vectorized
            else starmap(self.function, non_null_rows)
        )
        return ((None if row is None else next(results),) for row in rows)

    def _vector(self, rows: list[list[object]]) -> Iterator[object]:
        results = self.function(*map(list, zip(*rows, strict=True))) if rows else []
        is_list = isinstance(results, list | tuple) or hasattr(results, "tolist")
        if not is_list or len(results) != len(rows):
            raise ProcedureError(
                f"it must return a list with one value for each of its {len(rows)} rows"
            )
        return iter(results)

    def _without_nulls(self, call: list[object]) -> list[object] | None:
        for position, argument in enumerate(self.declaration.arguments):
            if call[position] is None:
                if argument.name not in self.null_defaults:
                    return None
                call[position] = self.null_defaults[argument.name]
        return call


def function(
    name: str, *, vectorized: bool = False
) -> Callable[[Callable[..., Any]], PythonFunction]:
    """Declares a Python function as a Cypher function.

    Its type hints are its signature, and the first paragraph of its docstring is its description. A null argument is
    None if its type allows that, and otherwise takes the default. Without either, the result is null.

    The planner decides for which rows, in which order and how often it is called. So it should have no side effects.

    Args:
        name: The name in Cypher. It needs a namespace, as in ``shop.price``.
        vectorized: Whether it takes a list for each argument, with one item for each row of a batch, and returns
            such a list. That suits a model which is faster for many inputs at once.

    Returns:
        The decorator. Pass its result to :meth:`Database.register`, or put it in a server's procedure module.

    Raises:
        TypeError: A type hint is missing, or Cypher has no such type.

    Examples:
        >>> @samyama.function("text.shout")
        ... def shout(text: str) -> str:
        ...     return text.upper() + "!"
        >>> db.register(shout)
        >>> db.execute("RETURN text.shout('hello')").value()
        ['HELLO!']
    """

    def declare(body: Callable[..., Any]) -> PythonFunction:
        hints = get_type_hints(body)
        if vectorized:
            if len(hints) < 2 or any(
                get_origin(hint) not in (list, Sequence) for hint in hints.values()
            ):
                raise TypeError(f"{name} is vectorized, so it must take lists and return a list")
            hints = {key: get_args(hint)[0] for key, hint in hints.items()}
        arguments, null_defaults = arguments_of(body, hints, skipped=0)
        if vectorized and any(argument.default is not None for argument in arguments):
            raise TypeError(f"{name} is vectorized, so its arguments cannot have defaults")
        result = field_of("return", hints.get("return"))
        declaration = Procedure(name, arguments, (result,), description_of(body), is_function=True)
        return PythonFunction(declaration, body, null_defaults, vectorized)

    return declare

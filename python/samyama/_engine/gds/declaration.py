"""Declares the procedures ``gds.*`` by their signatures. They all run on the leader."""

import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass

from samyama._cypher.procedures.signature import Procedure, parse_signature
from samyama._engine.gds.catalog import Caller
from samyama._engine.procedures import Context, Map, ProcedureError

__all__ = ["ESTIMATE", "GdsProcedure", "Stopwatch", "estimate_row", "gds", "format_size"]

#: Takes a :class:`Caller` and the arguments. Returns rows keyed by column name, or has the engine emit them.
Body = Callable[..., Iterable[Map] | None]

ESTIMATE = (
    "requiredMemory :: STRING, treeView :: STRING, mapView :: MAP, bytesMin :: INTEGER, bytesMax :: INTEGER,"
    " nodeCount :: INTEGER, relationshipCount :: INTEGER, heapPercentageMin :: FLOAT, heapPercentageMax :: FLOAT"
)


@dataclass(frozen=True)
class GdsProcedure:
    """See ``samyama._engine.procedures.host.Hosted``. An argument with a default can be None."""

    declaration: Procedure
    body: Body
    engine_arguments: tuple[str, ...] = ()
    is_on_leader: bool = True
    is_interruptible: bool = True

    def rows(self, context: Context, values: Sequence[object]) -> Iterator[tuple[object, ...]]:
        for argument, value in zip(self.declaration.arguments, values, strict=True):
            if (
                value is None
                and argument.default is None
                and argument.name not in self.engine_arguments
            ):
                raise ProcedureError(f"`{argument.name}` must not be null")
        for row in self.body(Caller(context), *values) or ():
            yield tuple(row[column.name] for column in self.declaration.columns)


def gds(
    signature: str,
    description: str = "",
    *,
    writes: bool = False,
    projects_graph: bool = False,
    engine_arguments: tuple[str, ...] = (),
) -> Callable[[Body], GdsProcedure]:
    """Declares a procedure. ``description`` defaults to its docstring. One that ``writes`` commits on its own."""

    def decorate(body: Body) -> GdsProcedure:
        declaration = Procedure(
            *parse_signature(signature),
            description or " ".join((body.__doc__ or "").split()),
            "WRITE" if writes else "READ",
            commits=writes,
            projects_graph=projects_graph,
        )
        return GdsProcedure(declaration, body, engine_arguments)

    return decorate


class Stopwatch:
    def __init__(self) -> None:
        self._began_s = time.monotonic()

    def lap_ms(self) -> int:
        """Returns the time since the last call."""
        began_s, self._began_s = self._began_s, time.monotonic()
        return int(1000 * (self._began_s - began_s))


def format_size(size_bytes: int) -> str:
    """Formats a size as GDS does.

    >>> format_size(624), format_size(4_840_240)
    ('624 Bytes', '4726 KiB')
    """
    for unit in ("Bytes", "KiB", "MiB", "GiB"):
        if size_bytes < 8 * 1024:
            return f"{size_bytes} {unit}"
        size_bytes //= 1024
    return f"{size_bytes} TiB"


def estimate_row(caller: Caller, size_bytes: int, nodes: int, relationships: int) -> Map:
    """Returns the columns of ``ESTIMATE``. There is one figure: the memory that the call would reserve."""
    size_bytes = min(size_bytes, 2**62)
    text, share = format_size(size_bytes), size_bytes / caller.memory_bytes_max
    return {
        "requiredMemory": text,
        "treeView": f"Memory Estimation: {text}\n",
        "mapView": {"name": "Memory Estimation", "memoryUsage": text},
        "nodeCount": nodes,
        "relationshipCount": relationships,
        **dict.fromkeys(("bytesMin", "bytesMax"), size_bytes),
        **dict.fromkeys(("heapPercentageMin", "heapPercentageMax"), share),
    }

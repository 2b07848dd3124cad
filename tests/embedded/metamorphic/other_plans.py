"""Alternative plans for a query, produced by disabling rules and distorting statistics.

Rules and statistics may change the plan, but never the result. ``other_plans`` affects all compilation in this
process while it is active.
"""

import random
import sys
import zlib
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import msgspec

import samyama._cypher.compile  # noqa: F401 - the module; the package has a function of its name
from samyama._cypher.catalog import Catalog
from samyama._cypher.plan import Chunks, Operator, Plan
from samyama._cypher.planner import runtime
from samyama._cypher.planner.context import Context

__all__ = ["other_plans", "small_chunks", "with_distorted_counts"]

_COMPILE = sys.modules["samyama._cypher.compile"]
#: Distortion factors for counts.
_FACTORS = (0, 1, 40, 1_000, 100_000)


def with_distorted_counts(catalog: Catalog, seed: int) -> Catalog:
    """Return the catalogue with each count distorted independently."""
    rng = random.Random(seed)

    def distort(count: int) -> int:
        return (count + 1) * rng.choice(_FACTORS)

    return msgspec.structs.replace(
        catalog,
        nodes=distort(catalog.nodes),
        relationships=distort(catalog.relationships),
        labels={name: distort(count) for name, count in catalog.labels.items()},
        types={name: distort(count) for name, count in catalog.types.items()},
        patterns={
            label: {name: (distort(out), distort(into)) for name, (out, into) in by_type.items()}
            for label, by_type in catalog.patterns.items()
        },
        indexes=[
            msgspec.structs.replace(
                index, entries=distort(index.entries), distinct=distort(index.distinct)
            )
            for index in catalog.indexes
        ],
    )


@contextmanager
def other_plans(disabled_rules: frozenset[str], seed: int) -> Iterator[None]:
    original = _COMPILE.compile_plan

    def compile_plan(
        text: str, literals: Sequence[Any], catalog: Catalog, *others: Any, **kwargs: Any
    ) -> Plan:
        distorted = with_distorted_counts(catalog, seed)
        plan: Plan = original(text, literals, distorted, *others, **kwargs, disabled=disabled_rules)
        return plan

    _COMPILE.compile_plan = compile_plan  # type: ignore[attr-defined]
    try:
        yield
    finally:
        _COMPILE.compile_plan = original  # type: ignore[attr-defined]


@contextmanager
def small_chunks() -> Iterator[None]:
    """Makes most read plans of this process run in the column runtime, with chunks of a few rows.

    Test graphs are small. Without this, they would never reach that runtime or the end of a chunk.
    """
    original = runtime.choose

    def choose(context: Context, source: Operator, requested: str) -> Chunks | None:
        size, kind = divmod(zlib.crc32(context.text.encode()) % 20, 4)
        requested = requested or ("slotted", "pipelined", "pipelined", "parallel")[kind]
        chunks = original(context, source, requested)
        return chunks and Chunks((1, 2, 3, 9, chunks.rows)[size], chunks.threads)

    runtime.choose = choose
    try:
        yield
    finally:
        runtime.choose = original

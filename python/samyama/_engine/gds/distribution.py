"""Summarizes numbers by their mean and percentiles. Unlike in GDS, the percentiles are exact."""

from typing import Literal

from samyama._engine.gds import operations as ops
from samyama._engine.gds.engine import Array, Engine

__all__ = ["distribution"]

_UPPER = {"p50": 0.5, "p75": 0.75, "p90": 0.9, "p95": 0.95, "p99": 0.99}
_LOWER = {"p1": 0.01, "p5": 0.05, "p10": 0.1, "p25": 0.25}
#: The percentiles of each kind, and whether its values are integers.
_KINDS = {
    "scores": (_UPPER | {"p999": 0.999}, False),
    "degrees": (_UPPER | {"p999": 0.999}, True),
    "sizes": (_LOWER | _UPPER | {"p999": 0.999}, True),
    "similarities": (_LOWER | _UPPER | {"p100": 1.0}, False),
}


def distribution(
    engine: Engine, values: Array, kind: Literal["scores", "degrees", "sizes", "similarities"]
) -> dict[str, float]:
    percentiles, are_integers = _KINDS[kind]
    fractions = {"min": 0.0, "max": 1.0, **percentiles}
    total, deviation, quantiles = engine.compute(
        ops.Distribution(values=values, fractions=tuple(fractions.values()))
    )
    found = dict(zip(fractions, map(int if are_integers else float, quantiles), strict=True))
    return (
        found
        | {"mean": total / max(values.count, 1)}
        | ({"stdDev": deviation} if kind == "similarities" else {})
    )

"""Scales node properties into one feature vector."""

from samyama._engine.gds import operations as ops
from samyama._engine.gds.algorithm import Algorithm, Outcome
from samyama._engine.gds.configuration import Config, Names, parse_names
from samyama._engine.gds.native import choice
from samyama._engine.gds.projection import Subgraph
from samyama._engine.gds.results import NodeResult
from samyama._engine.procedures import Map, ProcedureError

__all__ = ["ALGORITHMS"]

#: The statistics that each scaler reports.
_SCALERS = {
    "MINMAX": ("min", "max"),
    "MAX": ("absMax",),
    "MEAN": ("min", "avg", "max"),
    "STDSCORE": ("avg", "std"),
    "CENTER": ("avg",),
    "LOG": (),
    "NONE": (),
}
#: Each number is in a column while it is scaled, and then in a list.
_NUMBER_BYTES = 8 + 24
_SAMPLE_NODES = 100


class _Scaler(Config, kw_only=True, forbid_unknown_fields=True):
    type: str
    offset: float = 0.0


def _statistics(scaler: str, dimensions: tuple[tuple[float, float, float, float], ...]) -> Map:
    named = [
        {"min": low, "max": high, "absMax": max(-low, high), "avg": mean, "std": deviation}
        for low, high, mean, deviation in dimensions
    ]
    return {key: [dimension[key] for dimension in named] for key in _SCALERS[scaler]}


class ScaleProperties(Algorithm, kw_only=True):
    """Scales each dimension of `nodeProperties`, and concatenates them. A missing value becomes NaN."""

    NAME, BYTES = "scaleProperties", (96, 0, 0)
    STREAM, STATISTICS = (
        "nodeId :: INTEGER, scaledProperty :: LIST<FLOAT>",
        "scalerStatistics :: MAP",
    )

    node_properties: Names
    scaler: str | _Scaler

    def _keys(self) -> list[str]:
        if not (keys := parse_names(self.node_properties, "`nodeProperties`")):
            raise ProcedureError("`nodeProperties` must not be empty")
        return keys

    def sampled_bytes(self, graph: Subgraph) -> int:
        engine, count = graph.engine, graph.node_count
        sample = engine.array(range(0, count, count // _SAMPLE_NODES + 1))
        properties = tuple(
            (key, engine.gather(graph.node_property(key), sample)) for key in self._keys()
        )
        _, moments = engine.compute(
            ops.ScaleProperties(
                count=sample.count, properties=properties, scaler="NONE", offset=0.0
            )
        )
        return _NUMBER_BYTES * count * sum(map(len, moments))

    def run(self, graph: Subgraph) -> Outcome:
        scaler = _Scaler(type=self.scaler) if isinstance(self.scaler, str) else self.scaler
        name = choice(scaler.type, tuple(_SCALERS), "scaler")
        if scaler.offset and name != "LOG":
            raise ProcedureError("only the scaler LOG has an `offset`")
        keys = self._keys()
        operation = ops.ScaleProperties(
            count=graph.node_count,
            properties=tuple((key, graph.node_property(key)) for key in keys),
            scaler=name,
            offset=scaler.offset,
        )
        scaled, moments = self.compute(graph, operation)
        statistics = {
            key: _statistics(name, found) for key, found in zip(keys, moments, strict=True)
        }
        return Outcome(NodeResult(graph, {"": scaled}), lambda: {"scalerStatistics": statistics})


ALGORITHMS = (ScaleProperties,)

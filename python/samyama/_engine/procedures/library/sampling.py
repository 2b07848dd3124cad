"""Graph counts and node sampling for the APOC metadata procedures."""

from dataclasses import dataclass, field
from typing import Any

from samyama._engine.procedures import Context, ProcedureError

__all__ = ["SAMPLED_NODES", "Counts"]

_PRIME = 1_000_003
#: Begins a query with the sample of one label. It depends on the ids alone, so each member takes the same one.
SAMPLED_NODES = f"MATCH (n:$($label)) WHERE id(n) % {_PRIME} * 618034 % {_PRIME} < $bound "


@dataclass
class Counts:
    """The store's counts for the labels and types in use."""

    labels: dict[str, int] = field(default_factory=dict)
    types: dict[str, int] = field(default_factory=dict)
    #: Outgoing and incoming relationship counts, by label and type.
    patterns: dict[tuple[str, str], tuple[int, int]] = field(default_factory=dict)

    @classmethod
    def read(cls, context: Context) -> Counts:
        counts = cls()
        for label, kind, count, incoming in map(dict.values, context.call("engine.counts")):
            if kind is None:
                counts.labels[label] = count
            elif label is None:
                counts.types[kind] = count
            else:
                counts.patterns[label, kind] = (count, incoming)
        return counts

    def sample_of(self, label: str, size: int) -> dict[str, Any]:
        """Returns the parameters of ``SAMPLED_NODES``. As in APOC, all nodes are used if there are fewer than twice
        ``size``.
        """
        if size == 0 or size < -1:
            raise ProcedureError("`sample` must be positive, or -1 for all nodes")
        step = 1 if size == -1 else max(1, self.labels[label] // size)
        return {"label": label, "bound": _PRIME // step + 1}

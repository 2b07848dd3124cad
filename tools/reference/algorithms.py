"""Writes ``docs/cypher/algorithms.md``, the page that lists each algorithm with its keys."""

import inspect

from msgspec import NODEFAULT
from msgspec.structs import fields

from samyama._engine.gds.configuration import Config, JobConfig
from samyama._engine.gds.modes import SubgraphConfig, mode_configs
from samyama._engine.gds.procedures import ALGORITHMS
from samyama._engine.procedures.defined import constant

__all__ = ["render"]

_INTRODUCTION = """# Graph algorithms

[Running graph algorithms](../howto/graph_algorithms.md) explains projections and modes, and
[Procedures](procedures.md#gds) has the other procedures `gds.*`. This page is generated from the declarations.

Each algorithm is called as `gds.NAME.MODE(graphName, configuration)`, and has `gds.NAME.MODE.estimate`. A key without
a default must be given. All algorithms have these keys: {common}.
The modes other than `stream` also return their times and the `configuration`.

Two limitations apply to all of them:

- **A statement that writes and also projects or mutates can fail under contention**, because it is
  [retried after a conflict](../concepts/transactions.md).
  Project and mutate in separate statements, and store results with `write` mode.
- **`gds.util.asNode` is rejected outside the parts of a composite query**, because an id only has a meaning in one
  graph. Call it inside the `CALL {{ USE … }}` that runs the algorithm.
"""


def _keys(*kinds: type[Config]) -> str:
    entries = []
    for field in (field for kind in kinds for field in fields(kind)):
        default = field.default if field.default_factory is NODEFAULT else field.default_factory()
        entries.append(
            f"`{field.encode_name}{'' if default is NODEFAULT else f' = {constant(default)}'}`"
        )
    return ", ".join(entries)


def render() -> str:
    """Returns the whole page as Markdown."""
    parts = [_INTRODUCTION.format(common=_keys(SubgraphConfig, JobConfig))]
    for kind in ALGORITHMS:
        parts += [
            f"\n## gds.{kind.NAME}\n\n{' '.join(inspect.cleandoc(kind.__doc__ or '').split())}\n\n"
        ]
        lines = {
            "Keys": _keys(kind),
            **{f"Keys of `{mode}`": _keys(keys) for mode, keys in mode_configs(kind).items()},
            "Columns of `stream`": f"`{kind.STREAM}`",
            "Columns of the other modes": kind.STATISTICS and f"`{kind.STATISTICS}`",
        }
        parts += [f"- {title}: {text}\n" for title, text in lines.items() if text]
    return "".join(parts)

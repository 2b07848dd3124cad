"""Recovers data from a corrupt directory into a new one: ``samyama log salvage``.

The source is only read. ``docs/operations/corruption.md`` says when to use this, and why a member of a cluster can
only be salvaged as a standalone node.

- ``identity``: finds out which node the directory belongs to.
- ``scan``: finds every readable record, and which entries of each Raft group are contiguous.
- ``directory``: decides what each database keeps, writes it through the engine, and reports what is lost.
"""

from samyama._ops.salvage.directory import Salvage, SalvagedDatabase, salvage

__all__ = ["Salvage", "SalvagedDatabase", "salvage"]

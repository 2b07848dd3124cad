"""Recovers data from a corrupt directory into a new one: ``samyama log salvage``.

The source is only read. ``docs/operations/corruption.md`` says when to use this, and why a member of a cluster can
only be salvaged as a standalone node.

- ``scan``: finds every readable record, and which entries of each Raft group are contiguous.
- ``write``: writes the files of the new directory.
- ``system``: re-registers databases that ``system`` has lost.
- ``directory``: decides what each database keeps, and reports what it loses.
"""

from samyama._ops.salvage.directory import Salvage, SalvagedDatabase, salvage

__all__ = ["Salvage", "SalvagedDatabase", "salvage"]

"""Backups. The package ``cluster`` copies the snapshots of a whole cluster. The other modules are for logical backups.

A logical backup is one file with the nodes, relationships, indexes and constraints of one database, as one read
transaction returns them. It can therefore be taken from a running cluster or from an embedded directory, and restored
into either, also by a later version. The file has counts and a checksum, so a damaged or incomplete one is refused. It
does not hold users, roles, privileges or element ids.
"""

from samyama._transfer.backup.export import export_graph
from samyama._transfer.backup.file import BackupDamaged, BackupFile, Contents
from samyama._transfer.backup.load import NotEmpty, load_graph

__all__ = [
    "BackupDamaged",
    "BackupFile",
    "Contents",
    "NotEmpty",
    "export_graph",
    "load_graph",
]

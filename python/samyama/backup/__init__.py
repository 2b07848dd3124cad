"""Backups: all data of a database at one moment, written to a file and loaded from it again.

A backup is logical: it holds nodes, relationships, indexes and constraints, as one read transaction
returns them. It can therefore be taken from a running cluster or from an embedded directory, and
restored into either, also by a later version. The file has counts and a checksum, so a damaged or
incomplete one is refused.

A backup does not hold users, roles or privileges, element ids (entities get new ones), the log,
user-defined procedures, or the configuration.
"""

from samyama.backup.export import export_graph
from samyama.backup.file import BackupDamaged, BackupFile, Contents
from samyama.backup.load import NotEmpty, load_graph

__all__ = [
    "BackupDamaged",
    "BackupFile",
    "Contents",
    "NotEmpty",
    "export_graph",
    "load_graph",
]

"""Backups of a whole cluster: a directory with a snapshot of each database, and one of ``system``.

- ``directory`` writes, reads and verifies such a directory (``docs/format/cluster_backup.md``).
- ``catalog`` reads the databases, aliases, users and privileges from a snapshot of ``system``.
- ``download`` gets the snapshot of one database from the members of a cluster.
- ``create`` takes a backup.
- ``commands`` computes the commands that give a new cluster the catalog of a backup.
- ``restore`` restores a cluster or one database.
- ``promotion`` replaces a database that has lost its quorum with a surviving replica.
- ``stopped`` verifies the replicas of a stopped database.
"""

from samyama._transfer.backup.cluster.create import create_backup
from samyama._transfer.backup.cluster.directory import BackupDirectory, SavedGraph
from samyama._transfer.backup.cluster.restore import Restore

__all__ = ["BackupDirectory", "Restore", "SavedGraph", "create_backup"]

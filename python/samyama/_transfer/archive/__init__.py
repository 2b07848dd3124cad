"""The continuous archive: snapshots and transactions of all databases, in a directory or in S3.

- ``store`` reads and writes objects.
- ``layout`` names them, and derives from the names what can be restored (``docs/format/archive.md``).
- ``sources`` asks the members of a cluster for their histories.
- ``follower`` keeps the archive of one database up to date, and ``archiver`` does so for a cluster.
- ``verifier`` reads it back. ``clock`` notices steps of the cluster's time, and ``clock_steps`` refuses such times.
- ``replay`` builds the graph of one database at a point in time.
- ``reader`` turns a point in time into a cluster backup, lists transactions, and verifies an archive.
"""

from samyama._transfer.archive.archiver import Archiver
from samyama._transfer.archive.follower import Policy
from samyama._transfer.archive.reader import Archive
from samyama._transfer.archive.replay import Target
from samyama._transfer.archive.store import is_archive, open_store

__all__ = ["Archive", "Archiver", "Policy", "Target", "is_archive", "open_store"]

"""Moves graphs between databases and files.

A transfer is ``sink.write(source, progress)``; :mod:`pipeline` defines the interfaces.

| command | source | sink |
| --- | --- | --- |
| ``backup --logical`` | ``GraphSource`` | ``BackupSink`` |
| ``dump`` | ``GraphSource`` | ``ScriptSink``, ``JsonLinesSink`` |
| ``export`` | ``GraphSource`` | ``ParquetSink`` |
| ``import`` | ``FileSource``, ``ParquetSource`` | ``SnapshotSink`` |
| ``restore`` | ``BackupSource`` | ``SnapshotSink``, ``TransactionSink`` (existing database), ``BatchSink`` (Neo4j) |
| ``migrate`` | ``GraphSource`` | ``SnapshotSink`` |

The change feed also reads its initial snapshot from a ``GraphSource``. Physical backups (:mod:`backup.cluster`) and
the :mod:`archive` copy snapshots and log entries, and never scan a graph.
"""

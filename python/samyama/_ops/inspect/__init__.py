"""Reads a node's data directory without the engine: log, snapshots and identity, in plain Python.

The package serves two purposes. Operators use it through ``samyama log`` and ``samyama snapshot``.
It is also a second implementation of the formats in ``docs/format`` that shares no code with the
engine, so tests can compare the two.

It is read-only. If a node is running on the directory, the result reflects some point in time, and a record that is
being written appears torn.

Its modules, from bytes to the whole directory:

- ``cursor``, ``checksum`` and ``corruption``: reading bytes, CRC32C, and the exception for corrupt data.
- ``values``, ``schema`` and ``effects``: property values, indexes and constraints, and changes to a graph.
- ``records`` and ``log``: the records of the Raft log, and all its segments together.
- ``entry``, ``parts`` and ``keys``: what log entries contain, and which forwarding and idempotency
  keys are retained.
- ``graph`` and ``fingerprint``: a graph in memory that effects change, and its fingerprint.
- ``snapshot`` and ``identity``: the other files of the directory.
- ``directory``: checks a whole directory, or rebuilds the graph of a database from snapshot and log.
- ``render``: the output of the commands.

Example::

    from samyama._ops.inspect import read_log, replay

    for record in read_log(directory / "log").records:
        print(record.sequence, record.kind.name)
    graph = replay(directory).graph
    print(f"{graph.fingerprint:032x}")  # matches `neo4j` in /status at the same index
"""

from samyama._ops.inspect.checksum import crc32c
from samyama._ops.inspect.corruption import Corruption
from samyama._ops.inspect.directory import Replay, Report, group_of, replay, snapshots_of, verify
from samyama._ops.inspect.entry import Header, Proposal, Transaction, read_body, read_proposal
from samyama._ops.inspect.graph import Graph
from samyama._ops.inspect.identity import Identity, read_identity, read_peers
from samyama._ops.inspect.keys import ForwardKey, Keyed, KeyTable
from samyama._ops.inspect.log import Log, Segment, read_log
from samyama._ops.inspect.parts import Parts, Reassembler
from samyama._ops.inspect.records import Entry, EntryKind, Kind, Leader, LogId, Record, Vote
from samyama._ops.inspect.snapshot import SnapshotHeader, open_snapshot, snapshot_files

__all__ = [
    "Reassembler",
    "Corruption",
    "Entry",
    "EntryKind",
    "Graph",
    "Header",
    "Identity",
    "KeyTable",
    "Keyed",
    "Kind",
    "Leader",
    "Log",
    "LogId",
    "Parts",
    "Proposal",
    "Record",
    "ForwardKey",
    "Replay",
    "Segment",
    "SnapshotHeader",
    "Transaction",
    "Report",
    "Vote",
    "crc32c",
    "group_of",
    "open_snapshot",
    "read_body",
    "read_identity",
    "read_log",
    "read_peers",
    "read_proposal",
    "replay",
    "snapshot_files",
    "snapshots_of",
    "verify",
]

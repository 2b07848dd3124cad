"""Verifies, loads and replays the graph files of a backup (``docs/format/snapshot_content.md``).

All functions raise OSError for a file that is corrupt or cannot be read.
"""

from __future__ import annotations

from pathlib import Path

from samyama import _core

__all__ = ["HistoryRun", "LoadedGraph", "check_checksums", "load_graph", "replay_in_place"]

LoadedGraph = _core.LoadedGraph
#: Consecutive transactions (``docs/format/history.md``).
HistoryRun = _core.HistoryRun


def check_checksums(path: Path) -> None:
    """Check that a file is complete and has the right checksums, in constant memory."""
    _core.LoadedGraph.check(path)


def load_graph(path: Path) -> LoadedGraph:
    """Load a graph as a node would, which recomputes its fingerprint."""
    return _core.LoadedGraph.read(path)


def replay_in_place(path: Path, earlier: int | None) -> int | None:
    """Replace the snapshot and the log of a stopped database with the graph that results from replaying them.

    Returns the fingerprint after the transaction ``earlier``, if they have it.
    """
    graph, fingerprint = _core.LoadedGraph.replay(path, earlier)
    graph.write(path)
    return fingerprint

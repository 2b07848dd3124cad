"""Repairs the graph of ``system`` (``docs/format/system.md``), so that a node opens every database that was saved."""

from __future__ import annotations

import tempfile
import time
from pathlib import Path
from typing import Any

import msgspec

from samyama._client.database import Database
from samyama._engine.admin.cluster import DatabaseNode
from samyama._ops.inspect import Entry, Graph, read_log
from samyama._ops.inspect.cursor import Cursor
from samyama._ops.inspect.effects import read_effect
from samyama._ops.inspect.records import SYSTEM

__all__ = ["description", "initial_entries", "listing_effects"]

_CREATE_NODE, _SET_NODE_PROPERTY = 2, 6


def initial_entries() -> list[Entry]:
    """Return the log of a new ``system``, which has the built-in roles, no users, and ``neo4j`` as group 1."""
    with tempfile.TemporaryDirectory() as directory:
        Database(directory).close()
        return read_log(Path(directory, "log")).groups[SYSTEM].entries


def listing_effects(
    system: Graph, names: dict[int, str], last_group: int, node: int
) -> list[bytes]:
    """Return the encoded effects that list Raft groups under ``names``, as databases that only ``node`` hosts."""
    # The first transaction of `system` has created all tokens that are needed here.
    labels, _, keys = system.tokens
    (cluster,) = system.labelled("Cluster")
    effects = [_uints(_SET_NODE_PROPERTY, cluster, keys.index("lastGroup")) + _value(last_group)]
    for id, (group, name) in enumerate(names.items(), system.next_node):
        database = DatabaseNode(name, group, primaries=[node], initial_members=[])
        pairs = sorted(
            (keys.index(key), _value(value))
            for key, value in msgspec.to_builtins(database).items()
            if value is not None
        )
        head = _uints(_CREATE_NODE, id, 1, labels.index("Database"), len(pairs))
        effects.append(head + b"".join(_uints(key) + value for key, value in pairs))
    return effects


def description(system: Graph, effects: list[bytes]) -> bytes:
    """Apply the effects, and describe them (``docs/format/history.md``) without counts, old values or user."""
    for effect in effects:
        system.apply(read_effect(Cursor(effect, "")))
    return _uints(time.time_ns() // 1_000) + system.fingerprint.to_bytes(16, "little") + bytes(13)


def _uints(*numbers: int) -> bytes:
    """Encode numbers as LEB128. A tag is below 128, so it can be given as a number too."""
    encoded = bytearray()
    for number in numbers:
        rest = number
        while rest > 0x7F:
            encoded.append(rest & 0x7F | 0x80)
            rest >>= 7
        encoded.append(rest)
    return bytes(encoded)


def _value(value: Any) -> bytes:
    """Encode a boolean, a non-negative integer, a string or a list (``docs/format/effects.md``)."""
    match value:
        case bool():
            return _uints(2 if value else 1)
        case int():
            return _uints(3, value << 1)
        case str():
            return _uints(5, len(value.encode())) + value.encode()
    return _uints(7, len(value)) + b"".join(map(_value, value))

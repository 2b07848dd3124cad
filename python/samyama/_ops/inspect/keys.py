"""Reads the forwarding and idempotency keys of transactions, and the table of the keys that nodes retain.

``docs/format/entry.md`` describes keys in entries, and ``docs/format/snapshot_state.md`` the table.

Key eviction is part of the replicated state, so all nodes must follow the same rules. They are implemented here a
second time, to check that replaying the log gives the table that the engine wrote into its snapshot.
"""

from dataclasses import dataclass, field

import msgspec

from samyama._ops.inspect.cursor import Cursor

__all__ = [
    "KeyEntry",
    "IdempotencyKeyEntry",
    "KeyTable",
    "Keyed",
    "ForwardKey",
    "Forwarding",
    "read_key_table",
    "read_keyed",
]

STORED_RESULTS_BYTES_MAX = 96 * 1024
#: The per-key overhead counted towards the limits, in addition to the key and its results.
KEY_BYTES = 128
CLIENT_KEYS_MAX = 262_144
CLIENT_KEY_AGE_MS_MIN = 60_000
FORWARD_KEYS_MAX, FORWARD_KEYS_BYTES_MAX = 65_536, 16 << 20
FORWARDING_NODES_MAX = 256


class ForwardKey(msgspec.Struct, frozen=True):
    """The key of a write that a follower forwards to the leader.

    The follower no longer needs its keys with a sequence below ``low_watermark``.
    """

    node: int
    incarnation: int
    sequence: int
    low_watermark: int

    def __str__(self) -> str:
        return f"{self.sequence} of node {self.node} since {self.incarnation:016x}"


class Keyed(msgspec.Struct, frozen=True):
    """The keys of a transaction, and the results returned to its client (``docs/format/stored_results.md``)."""

    forward: ForwardKey | None
    client: str | None
    stamp_ms: int
    is_abandoned: bool
    results: bytes
    table_bytes_max: int


class KeyEntry(msgspec.Struct, frozen=True):
    """The transaction for which a key is retained."""

    index: int
    number: int
    is_abandoned: bool
    results: bytes


class IdempotencyKeyEntry(msgspec.Struct, frozen=True):
    stamp_ms: int
    transaction: KeyEntry


def read_keyed(cursor: Cursor) -> Keyed:
    """Read a transaction's keys, which fill the rest of ``cursor``. Raises: Corruption."""
    forward = ForwardKey(*(cursor.u64() for _ in range(4))) if cursor.flag() else None
    client = cursor.text32() if cursor.flag() else None
    if forward is None and client is None:
        raise cursor.corruption("there is no key")
    is_abandoned, stamp_ms, table_bytes_max = cursor.flag(), cursor.u64(), cursor.u32()
    if (length := cursor.u32()) > STORED_RESULTS_BYTES_MAX:
        raise cursor.corruption(f"results of {length} bytes")
    results = cursor.take(length)
    cursor.expect_end("a transaction's keys")
    return Keyed(forward, client, stamp_ms, is_abandoned, results, table_bytes_max)


@dataclass(slots=True)
class Forwarding:
    """The retained forwarding keys of one node. ``number`` is the number of its last forwarded transaction."""

    incarnation: int = 0
    low_watermark: int = 0
    number: int = 0
    #: Maps sequences of forwarding keys to their transactions.
    entries: dict[int, KeyEntry] = field(default_factory=dict)
    bytes: int = 0

    def evict_below(self, sequence: int) -> None:
        if sequence <= self.low_watermark:
            return
        self.low_watermark = sequence
        for resolved in [key for key in self.entries if key < sequence]:
            self.bytes -= KEY_BYTES + len(self.entries.pop(resolved).results)


@dataclass(slots=True)
class KeyTable:
    """The retained keys of applied transactions."""

    #: Forwarding keys, by the node that forwarded.
    forwarding: dict[int, Forwarding] = field(default_factory=dict)
    #: Idempotency keys by their text, oldest first.
    clients: dict[str, IdempotencyKeyEntry] = field(default_factory=dict)
    client_bytes: int = 0

    @property
    def forwarding_keys(self) -> int:
        return sum(len(forwarding.entries) for forwarding in self.forwarding.values())

    def record(self, keyed: Keyed, index: int, number: int) -> None:
        """Record the keys of an applied transaction, and evict older keys beyond the limits."""
        entry = KeyEntry(index, number, keyed.is_abandoned, keyed.results)
        if keyed.client is not None:
            self._record_client(
                keyed.client, IdempotencyKeyEntry(keyed.stamp_ms, entry), keyed.table_bytes_max
            )
        if keyed.forward is not None:
            self._record_forward(
                keyed.forward, entry, min(FORWARD_KEYS_BYTES_MAX, keyed.table_bytes_max // 2)
            )

    def _record_client(self, key: str, entry: IdempotencyKeyEntry, bytes_max: int) -> None:
        if key in self.clients:
            return
        self._add_client(key, entry)
        while len(self.clients) > CLIENT_KEYS_MAX or self.client_bytes > bytes_max:
            oldest = next(iter(self.clients))
            if entry.stamp_ms - self.clients[oldest].stamp_ms < CLIENT_KEY_AGE_MS_MIN:
                break
            evicted = self.clients.pop(oldest)
            self.client_bytes -= _client_bytes(oldest, evicted)

    def _add_client(self, key: str, entry: IdempotencyKeyEntry) -> None:
        self.clients[key] = entry
        self.client_bytes += _client_bytes(key, entry)

    def _record_forward(self, key: ForwardKey, entry: KeyEntry, bytes_max: int) -> None:
        forwarding = self.forwarding.setdefault(key.node, Forwarding())
        if key.incarnation < forwarding.incarnation:
            return
        if key.incarnation > forwarding.incarnation:
            forwarding = self.forwarding[key.node] = Forwarding(key.incarnation)
        forwarding.number = entry.number
        forwarding.evict_below(key.low_watermark)
        if key.sequence >= forwarding.low_watermark and key.sequence not in forwarding.entries:
            forwarding.entries[key.sequence] = entry
            forwarding.bytes += KEY_BYTES + len(entry.results)
        while len(forwarding.entries) > FORWARD_KEYS_MAX or forwarding.bytes > bytes_max:
            forwarding.evict_below(min(forwarding.entries) + 1)
        if len(self.forwarding) > FORWARDING_NODES_MAX:
            # Evict the node whose last transaction is oldest, breaking ties by lowest id.
            del self.forwarding[
                min(self.forwarding, key=lambda node: (self.forwarding[node].number, node))
            ]


def _client_bytes(key: str, entry: IdempotencyKeyEntry) -> int:
    return KEY_BYTES + len(key.encode()) + len(entry.transaction.results)


def read_key_table(cursor: Cursor) -> KeyTable:
    """Read the table, which fills the rest of ``cursor``. Raises: Corruption."""
    table = KeyTable()
    for _ in range(cursor.u32()):
        node = cursor.u64()
        forwarding = Forwarding(cursor.u64(), cursor.u64(), cursor.u64())
        for _ in range(cursor.u32()):
            sequence = cursor.u64()
            forwarding.entries[sequence] = entry = _read_key_entry(cursor)
            forwarding.bytes += KEY_BYTES + len(entry.results)
        table.forwarding[node] = forwarding
    clients = []
    for _ in range(cursor.u32()):
        key, entry = cursor.text32(), _read_key_entry(cursor)
        clients.append((key, IdempotencyKeyEntry(cursor.u64(), entry)))
    for key, client in sorted(clients, key=lambda pair: pair[1].transaction.number):
        table._add_client(key, client)
    cursor.expect_end("the keys")
    return table


def _read_key_entry(cursor: Cursor) -> KeyEntry:
    return KeyEntry(cursor.u64(), cursor.u64(), cursor.flag(), cursor.take(cursor.u32()))

"""The offline key table evicts like the engine's (``crates/replica/src/keys/table.rs`` has the same checks)."""

import struct

import pytest

from samyama._ops.inspect import Corruption, ForwardKey, Keyed, KeyTable
from samyama._ops.inspect import keys as bounds
from samyama._ops.inspect.cursor import Cursor
from samyama._ops.inspect.keys import read_keyed


def keyed(
    forward: ForwardKey | None = None,
    client: str | None = None,
    results: bytes = b"\x09",
    stamp_ms: int = 7,
) -> Keyed:
    return Keyed(
        forward,
        client,
        stamp_ms if client else 0,
        is_abandoned=False,
        results=results,
        table_bytes_max=2_000,
    )


def forward(
    sequence: int, low_watermark: int = 0, incarnation: int = 1, node: int = 2
) -> ForwardKey:
    return ForwardKey(node, incarnation, sequence, low_watermark)


def test_keys_resolved_by_the_forwarding_node_are_evicted() -> None:
    table = KeyTable()
    for sequence in range(1, 6):
        table.record(keyed(forward(sequence)), sequence, sequence)
    table.record(keyed(forward(7, low_watermark=5)), 7, 7)
    assert list(table.forwarding[2].entries) == [5, 7]
    table.record(keyed(forward(3)), 8, 8)
    assert list(table.forwarding[2].entries) == [5, 7], "it was resolved"
    table.record(keyed(forward(0, incarnation=2)), 9, 9)
    assert list(table.forwarding[2].entries) == [0], "another process of that node"
    table.record(keyed(forward(8)), 10, 10)
    assert table.forwarding_keys == 1, "the old process is gone"


def test_the_first_transaction_with_a_key_wins() -> None:
    table = KeyTable()
    table.record(keyed(forward(1), "k"), 10, 20)
    table.record(keyed(forward(1), "k"), 11, 21)
    assert table.clients["k"].transaction.index == 10
    assert table.forwarding[2].entries[1].index == 10


def test_the_oldest_keys_are_evicted_first(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(bounds, "CLIENT_KEYS_MAX", 3)
    monkeypatch.setattr(bounds, "FORWARD_KEYS_MAX", 3)
    monkeypatch.setattr(bounds, "FORWARDING_NODES_MAX", 2)
    table = KeyTable()
    for number in range(5):
        table.record(
            keyed(forward(number), f"k{number}", stamp_ms=number * bounds.CLIENT_KEY_AGE_MS_MIN),
            number,
            number,
        )
    assert list(table.clients) == ["k2", "k3", "k4"]
    assert list(table.forwarding[2].entries) == [2, 3, 4]
    assert table.forwarding[2].low_watermark == 2
    table.record(keyed(forward(0, node=3)), 6, 6)
    table.record(keyed(forward(0, node=4)), 7, 7)
    assert sorted(table.forwarding) == [3, 4], "node 2 has been silent for longest"


def test_stored_results_count_toward_the_limit() -> None:
    table = KeyTable()
    table.record(keyed(client="a", results=bytes(1_600)), 1, 1)
    table.record(keyed(client="b", results=bytes(200)), 2, 2)
    assert list(table.clients) == ["a", "b"], "no key is evicted early"
    table.record(keyed(client="c", results=b"", stamp_ms=7 + bounds.CLIENT_KEY_AGE_MS_MIN), 3, 3)
    assert list(table.clients) == ["b", "c"]
    assert table.client_bytes == 2 * (128 + 1) + 200


def test_truncated_or_oversized_keys_are_corruption() -> None:
    raw = struct.pack(
        "<?4Q?I2s?QII3s", True, 2, 1, 5, 4, True, 2, "ä".encode(), False, 7, 2_000, 3, b"abc"
    )
    decoded = read_keyed(Cursor(raw, "here"))
    assert decoded == Keyed(
        ForwardKey(2, 1, 5, 4), "ä", 7, is_abandoned=False, results=b"abc", table_bytes_max=2_000
    )
    for invalid in (
        *(raw[:length] for length in range(len(raw))),
        raw + b"\0",
        b"\x04" + raw[1:],
        bytes(15),
    ):
        with pytest.raises(Corruption):
            read_keyed(Cursor(invalid, "here"))

"""The backup file format: values round-trip, and corruption is detected."""

import gzip
import json
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.embedded.api.test_literals import PLAIN
from tests.support.transfer import write_backup

from samyama._transfer.backup.logical import BackupSink, BackupSource, Header
from samyama._transfer.backup.values import decode, encode
from samyama._transfer.errors import CorruptBackup
from samyama._transfer.pipeline import Counts

RECORDS: list[dict[str, Any]] = [
    {"index": "CREATE INDEX i FOR (n:A) ON (n.x)"},
    {"n": 1, "l": ["A"], "p": {"x": 1}},
    {"n": 2, "l": [], "p": {"x": 1.0, "y": {"$date": [5]}}},
    {"r": 1, "t": "R", "s": 1, "e": 2, "p": {}},
]


@given(st.one_of(PLAIN, st.lists(PLAIN, max_size=3), st.binary(), st.just(float("inf"))))
def test_values_round_trip(value: Any) -> None:
    decoded = decode(json.loads(json.dumps(encode(value))))
    assert decoded == value
    assert type(decoded) is type(value)


def test_nan_round_trips() -> None:
    decoded = decode(encode(float("nan")))
    assert decoded != decoded


@pytest.mark.parametrize(
    "invalid", [{"$none": 1}, {"a": 1, "b": 2}, {"$bytes": "?"}, {"$date": [1, 2]}]
)
def test_an_invalid_value_is_rejected(invalid: Any) -> None:
    with pytest.raises((ValueError, TypeError)):
        decode(invalid)


def copy(source: Path, target: Path, program: str = "test", progress: Any = print) -> Counts:
    header = Header(created="", program=program, index=7, term=2)
    return BackupSink(target, header).write(BackupSource(source), progress)


@pytest.fixture
def backup_file(tmp_path: Path) -> Path:
    original = write_backup(tmp_path / "original", RECORDS)
    assert copy(original, tmp_path / "graph.backup") == Counts(schema=1, nodes=2, relationships=1)
    original.unlink()
    return tmp_path / "graph.backup"


def test_records_round_trip(backup_file: Path) -> None:
    backup = BackupSource(backup_file)
    assert backup.header == Header(created="", program="test", index=7, term=2)
    assert backup.counts == Counts(schema=1, nodes=2, relationships=1)
    lines = gzip.decompress(backup_file.read_bytes()).splitlines()
    assert repr([json.loads(line) for line in lines[1:-1]]) == repr(RECORDS)


def test_a_file_is_never_replaced_and_a_failure_leaves_no_file(backup_file: Path) -> None:
    with pytest.raises(FileExistsError):
        copy(backup_file, backup_file)

    def fail(_: str) -> None:
        raise OSError("the source is gone")

    with pytest.raises(OSError, match="the source is gone"):
        copy(backup_file, backup_file.with_name("other.backup"), progress=fail)
    assert list(backup_file.parent.iterdir()) == [backup_file]


def test_a_file_truncated_at_any_byte_is_rejected(backup_file: Path) -> None:
    original = backup_file.read_bytes()
    for length in range(len(original)):
        backup_file.write_bytes(original[:length])
        with pytest.raises(CorruptBackup):
            BackupSource(backup_file)


def test_a_flipped_bit_anywhere_in_the_lines_is_rejected(backup_file: Path) -> None:
    plain = gzip.decompress(backup_file.read_bytes())
    for offset in range(len(plain)):
        changed = bytearray(plain)
        changed[offset] ^= 1
        # Recompress, so that gzip's CRC does not catch it first.
        backup_file.write_bytes(gzip.compress(bytes(changed), 1))
        with pytest.raises(CorruptBackup):
            BackupSource(backup_file)


def test_a_flipped_bit_of_the_compressed_file_is_rejected_or_harmless(backup_file: Path) -> None:
    original = backup_file.read_bytes()
    for offset in range(len(original)):
        changed = bytearray(original)
        changed[offset] ^= 0x10
        backup_file.write_bytes(changed)
        try:
            BackupSource(backup_file)
        except CorruptBackup:
            continue
        assert gzip.decompress(changed) == gzip.decompress(original), (
            "gzip's header has unused bytes"
        )


@pytest.mark.parametrize(
    ("text", "output"),
    [
        (b"", "not a backup"),
        (b"hello\n", "not a backup"),
        (
            b'{"samyama_backup": 9, "created": "", "program": ""}\n',
            "format version 9 (expected 1)",
        ),
        (b'{"samyama_backup": 1, "created": "", "program": ""}\n', "missing trailer"),
        (
            b'{"samyama_backup": 1, "created": "", "program": ""}\n[1]\n',
            "line 2: Expected `object`",
        ),
    ],
)
def test_a_file_that_is_not_a_backup_is_reported(tmp_path: Path, text: bytes, output: str) -> None:
    file = tmp_path / "f"
    file.write_bytes(gzip.compress(text))
    with pytest.raises(CorruptBackup) as caught:
        BackupSource(file)
    assert output in str(caught.value)
    assert str(file) in str(caught.value)


@pytest.mark.parametrize(
    "record",
    [
        {"index": "CREATE USER eve SET PASSWORD 'password'"},
        {"constraint": "DROP DATABASE films"},
        {"index": "CREATE INDEX i FOR (n:A) ON (n.x); DROP DATABASE films"},
        {"index": "USE films CREATE INDEX i FOR (n:A) ON (n.x)"},
        {"index": "EXPLAIN CREATE INDEX i FOR (n:A) ON (n.x)"},
        {"index": "CREATE VECTOR INDEX i FOR (n:A) ON n.x OPTIONS {a: COUNT { (n) }}"},
        {"n": 3, "l": [], "p": {}, "constraint": "DROP DATABASE films"},
        {"n": 3, "l": "AB", "p": {}},
        {"r": 3, "t": "R", "s": 1, "p": {}},
        {"statement": "RETURN 1"},
    ],
)
def test_a_file_with_anything_but_data_is_rejected(tmp_path: Path, record: dict[str, Any]) -> None:
    file = write_backup(tmp_path / "f", [*RECORDS[:3], record])
    with pytest.raises(CorruptBackup, match="line 5: "):
        BackupSource(file)


def test_trailing_data_is_rejected(backup_file: Path) -> None:
    backup_file.write_bytes(gzip.compress(gzip.decompress(backup_file.read_bytes()) + b"{}\n"))
    with pytest.raises(CorruptBackup, match="data after the trailer"):
        BackupSource(backup_file)


def test_the_first_of_two_backups_to_one_path_wins(backup_file: Path) -> None:
    target = backup_file.with_name("target")
    with pytest.raises(FileExistsError):
        copy(
            backup_file,
            target,
            "second",
            lambda _: target.exists() or copy(backup_file, target, "first"),
        )
    assert BackupSource(target).header.program == "first"
    assert set(backup_file.parent.iterdir()) == {backup_file, target}

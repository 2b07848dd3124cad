"""Formats inspection results as text and as JSON."""

from collections import defaultdict
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any

import msgspec
from msgspec.structs import replace

from samyama._ops.inspect.corruption import Corruption
from samyama._ops.inspect.directory import Report
from samyama._ops.inspect.effects import CreateNode, Effect, Names, SetNodeProperty, show_effect
from samyama._ops.inspect.entry import (
    Membership,
    Proposal,
    Transaction,
    read_membership,
    read_proposal,
)
from samyama._ops.inspect.keys import Keyed, KeyEntry
from samyama._ops.inspect.log import GroupLog, Log
from samyama._ops.inspect.parts import PartStatus, Reassembler
from samyama._ops.inspect.records import (
    SYSTEM,
    Entry,
    EntryKind,
    Kind,
    LogId,
    Record,
    State,
    Value,
    Vote,
)
from samyama._ops.inspect.snapshot import Content, Snapshot, SnapshotState

__all__ = [
    "Selection",
    "describe_corruption",
    "log_lines",
    "plain",
    "record_documents",
    "snapshot_lines",
    "state_document",
    "report_lines",
]


def plain(value: Any) -> Any:
    """Return a value that JSON can hold: bytes become hexadecimal digits, structures name their class."""
    match value:
        case bytes():
            return value.hex()
        case msgspec.Struct():
            fields = {name: plain(getattr(value, name)) for name in value.__struct_fields__}
            return {"what": type(value).__name__, **fields}
        case dict():
            return {str(key): plain(item) for key, item in value.items()}
        case list() | tuple():
            return [plain(item) for item in value]
    return value


def describe_corruption(corruption: Corruption) -> dict[str, Any]:
    return {"file": str(corruption.file), "offset": corruption.offset, "what": corruption.what}


#: A membership, or a proposal with the transactions that become visible with it.
Payload = Membership | tuple[Proposal, tuple[Transaction, ...] | PartStatus]


class _PayloadReader:
    """Reads the payloads of a log's entries, in order."""

    def __init__(self, log: Log) -> None:
        self._file = log.directory
        self._parts: defaultdict[int, Reassembler] = defaultdict(Reassembler)

    def read(self, entry: Entry, record: Record) -> Payload | None:
        """Return the payload of the entry in a record, or None if it is blank. Raises: Corruption."""
        offset, parts = record.offset, self._parts[record.group]
        parts.observe_leader(entry.id.leader)
        if entry.kind is EntryKind.membership:
            return read_membership(entry.payload, self._file, offset)
        if entry.kind is EntryKind.blank or not entry.payload:
            return None
        proposal = read_proposal(entry.payload, self._file, offset)
        assembled = parts.take(proposal, self._file, offset)
        if record.group == SYSTEM and not isinstance(assembled, PartStatus):
            assembled = tuple(
                replace(txn, effects=tuple(map(_redact, txn.effects))) for txn in assembled
            )
        return proposal, assembled


def _redact(effect: Effect) -> Effect:
    """Hide password hashes. They are recognised by their form, because the log may no longer have the names of keys."""

    def hide(value: Any) -> Any:
        return "(hidden)" if isinstance(value, str) and value.startswith("$argon2") else value

    match effect:
        case CreateNode(properties=properties):
            return replace(effect, properties=tuple((key, hide(item)) for key, item in properties))
        case SetNodeProperty(value=value):
            return replace(effect, value=hide(value))
    return effect


class Selection(msgspec.Struct, frozen=True):
    """The records that are shown. If there is a bound, which is a log index, only entries are shown."""

    first: int | None = None
    last: int | None = None
    #: The Raft group to show, or None for all.
    group: int | None = None

    def has(self, record: Record) -> bool:
        value, first, last = record.value, self.first, self.last
        if self.group not in (None, record.group):
            return False
        if not isinstance(value, Entry):
            return first is None and last is None
        index = value.id.index
        return (first is None or index >= first) and (last is None or index <= last)


def record_documents(log: Log, selection: Selection) -> Iterator[dict[str, Any]]:
    """Yield the records as documents for JSON."""
    reader = _PayloadReader(log)
    for record in log.records:
        document = _record_document(record, reader)
        if selection.has(record):
            yield document


def _record_document(record: Record, reader: _PayloadReader) -> dict[str, Any]:
    document: dict[str, Any] = {
        "sequence": record.sequence,
        "segment": f"{record.segment:016x}.wal",
        "offset": record.offset,
        "bytes": record.extent,
        "batch": record.batch_first,
        "group": record.group,
        "kind": record.kind.name,
    }
    value = record.value
    if not isinstance(value, Entry):
        return document | ({} if value is None else {"value": plain(value)})
    document |= {"id": plain(value.id), "entry": value.kind.name}
    try:
        return document | {"payload": _payload_document(reader.read(value, record))}
    except Corruption as corruption:
        return document | {"corruption": describe_corruption(corruption)}


def _payload_document(payload: Payload | None) -> Any:
    if not isinstance(payload, tuple):
        return plain(payload)
    proposal, transactions = payload
    document = {**plain(proposal.header), "what": "Proposal", "part": proposal.part}
    if isinstance(transactions, PartStatus):
        return document | {"standing": transactions.value, "body_bytes": len(proposal.body)}
    return document | {"transactions": plain(transactions)}


def log_lines(log: Log, selection: Selection, *, effects: bool) -> Iterator[str]:
    """Yield a line per record, and with ``effects`` also one per effect."""
    known: defaultdict[int, Names] = defaultdict(Names)
    reader = _PayloadReader(log)
    for segment in log.segments:
        yield f"{segment.file.name}  {segment.bytes} bytes, {len(segment.records)} records"
        batch = None
        for record in segment.records:
            value, is_shown = record.value, selection.has(record)
            if isinstance(value, Entry):
                group = known[record.group]
                yield from _entry_lines(record, value, reader, group, is_shown, effects, batch)
            elif is_shown:
                what = f"{_group_label(record)}{_show_mark(value)}"
                yield f"{_location(record, batch)} {record.kind.name:<10} {what}".rstrip()
            batch = record.batch_first
    if log.torn_tail is not None:
        yield f"{log.torn_tail.offset:>8}  torn: {log.torn_tail.bytes} bytes of an incomplete write"


def _group_label(record: Record) -> str:
    return "" if record.kind is Kind.seal else f"group {record.group}: "


def _location(record: Record, batch: int | None) -> str:
    # A bar marks the first record of a new batch: the flush of the previous batch ended before it.
    mark = " " if record.batch_first == batch else "|"
    return f"{record.offset:>8} {mark} {record.sequence:>6}"


def _show_mark(value: Value) -> str:
    match value:
        case Vote(leader=leader, committed=committed):
            won = ", which won" if committed else ""
            return f"node {leader.node} in term {leader.term}{won}"
        case LogId():
            return f"up to {value}"
        case State(checkpoint=state, is_repeated=is_repeated):
            suffix = ", entries rewritten below" if is_repeated else ""
            return f"ends with {state.last or 'nothing'}{suffix}"
    return ""


def _entry_lines(
    record: Record,
    entry: Entry,
    reader: _PayloadReader,
    names: Names,
    is_shown: bool,
    effects: bool,
    batch: int | None,
) -> Iterator[str]:
    try:
        payload = reader.read(entry, record)
    except Corruption as corruption:
        yield f"{_location(record, batch)} entry      {_group_label(record)}{entry.id}: {corruption.what}"
        return
    transactions: tuple[Transaction, ...] = ()
    if isinstance(payload, tuple) and not isinstance(payload[1], PartStatus):
        transactions = payload[1]
    # Names are also learnt from entries that are not shown.
    for transaction in transactions:
        for effect in transaction.effects:
            names.record(effect)
    if not is_shown:
        return
    yield f"{_location(record, batch)} entry      {_group_label(record)}{entry.id} {_summary(entry, payload)}"
    if not effects:
        return
    for transaction in transactions:
        yield f"{'':>18} transaction {transaction.number}"
        if transaction.keyed is not None:
            yield f"{'':>20} {_show_keyed(transaction.keyed)}"
        for effect in transaction.effects:
            yield f"{'':>20} {show_effect(effect, names)}"


def _summary(entry: Entry, payload: Payload | None) -> str:
    match payload:
        case None:
            return "blank"
        case Membership(voters=voters):
            sets = " and ".join("{" + ", ".join(map(str, voter_ids)) + "}" for voter_ids in voters)
            return f"members, voters {sets}"
    proposal, transactions = payload
    header = proposal.header
    numbers = f"{header.first}" if header.count == 1 else f"{header.first} to {header.last}"
    words = [f"transaction {numbers}"]
    if not proposal.is_whole:
        words[0] = f"part {proposal.part + 1} of {header.parts} of {words[0]}"
    if transactions is PartStatus.misplaced:
        words.append("earlier parts missing")
    if not isinstance(transactions, PartStatus):
        words.append(f"{sum(len(transaction.effects) for transaction in transactions)} effects")
        if count := sum(transaction.keyed is not None for transaction in transactions):
            words.append(f"{count} with keys")
    return ", ".join([*words, f"{len(entry.payload)} bytes"])


def _show_keyed(keyed: Keyed) -> str:
    words = []
    if keyed.is_abandoned:
        words.append("abandoned")
    if keyed.client is not None:
        words.append(f"key `{keyed.client}` of {_show_time(keyed.stamp_ms)}")
    if keyed.forward is not None:
        words.append(f"forwarding key {keyed.forward}")
    return ", ".join([*words, f"results of {len(keyed.results)} bytes"])


def _show_time(ms: int) -> str:
    try:
        return datetime.fromtimestamp(ms / 1000, UTC).isoformat(timespec="milliseconds")
    except OverflowError, ValueError, OSError:
        return f"{ms} ms"


def state_document(state: SnapshotState) -> dict[str, Any]:
    """Return the state of a snapshot for JSON, with the sizes of results and parts instead of their bytes."""
    parts, keys = state.parts, state.keys
    return {
        "applied": state.applied,
        "last_leader": plain(state.last_leader),
        "ranges": plain(state.ranges),
        "parts": parts
        and {"header": plain(parts.header), "bodies_bytes": [len(body) for body in parts.bodies]},
        "forwarding_keys": [
            {
                "node": node,
                "incarnation": f"{forwarding.incarnation:016x}",
                "low_watermark": forwarding.low_watermark,
                "transaction": forwarding.number,
                "kept": {
                    str(sequence): _key_entry_document(entry)
                    for sequence, entry in forwarding.entries.items()
                },
            }
            for node, forwarding in keys.forwarding.items()
        ],
        "idempotency_keys": {
            key: {"stamp_ms": client.stamp_ms, **_key_entry_document(client.transaction)}
            for key, client in keys.clients.items()
        },
    }


def _key_entry_document(entry: KeyEntry) -> dict[str, Any]:
    return {
        "index": entry.index,
        "transaction": entry.number,
        "is_abandoned": entry.is_abandoned,
        "results_bytes": len(entry.results),
    }


def snapshot_lines(snapshot: Snapshot, content: Content | None) -> Iterator[str]:
    file_header, state, header = snapshot.file_header, snapshot.state, snapshot.header
    yield f"{snapshot.file}: {snapshot.bytes} bytes"
    yield f"  cluster       {file_header.cluster.hex()}"
    yield f"  last entry    {file_header.last or 'none'}"
    members = ", ".join(f"{m.id} at {m.peer}" for m in file_header.membership.members)
    yield f"  members       {members} (entry {file_header.membership_id or 'none'})"
    yield f"  transactions  {header.transaction_number}, in {len(state.ranges)} writer epochs"
    if state.parts is not None:
        entry_header, received = state.parts.header, len(state.parts.bodies)
        yield f"  parts         {received} of {entry_header.parts} of transaction {entry_header.first}"
    yield f"  keys          {len(state.keys.clients)} idempotency, {state.keys.forwarding_keys} forwarding"
    yield f"  graph         {header.nodes} nodes, {header.relationships} relationships"
    yield f"  next ids      node {header.next_node}, relationship {header.next_relationship}"
    yield f"  fingerprint   {header.fingerprint:032x}"
    if content is not None:
        yield (
            f"  read          in full: counts and fingerprint match; {content.tokens} names, {content.indexes} "
            f"indexes, {content.constraints} constraints"
        )


def report_lines(report: Report) -> Iterator[str]:
    if report.identity is not None:
        identity = report.identity
        yield f"node {identity.node} of cluster {identity.cluster_id}, incarnation {identity.incarnation:016x}"
    if report.peers:
        yield f"known peers: {', '.join(map(str, sorted(report.peers)))}"
    if report.log is not None:
        yield from _log_summary(report.log, report.names)
    for file, content in report.snapshots.items():
        yield (
            f"{file.relative_to(report.directory)}: {content.nodes} nodes, {content.relationships} relationships, "
            f"fingerprint {content.fingerprint:032x}"
        )
    for file in report.unfinished:
        yield f"{file.relative_to(report.directory)}: incomplete; the next start removes it"
    for corruption in report.corruptions:
        yield f"CORRUPT {corruption}"
    if not report.corruptions:
        yield "no problems found"


def _group_summary(group: GroupLog) -> Iterator[str]:
    if group.entries:
        yield f"entries {group.entries[0].id} to {group.entries[-1].id}"
    state = group.state
    for name, id in (("purged", state.purged), ("committed", state.committed)):
        if id is not None:
            yield f"{name} up to {id}"
    if state.vote is not None:
        yield f"last vote: {_show_mark(state.vote)}"


def _log_summary(log: Log, names: dict[int, str]) -> Iterator[str]:
    records = sum(len(segment.records) for segment in log.segments)
    size = sum(segment.bytes for segment in log.segments)
    yield f"log: {len(log.segments)} segments, {records} records, {size} bytes"
    for number, group in sorted(log.groups.items()):
        yield f"  Raft group {number}: {names.get(number, '')}".rstrip()
        yield from (f"    {line}" for line in _group_summary(group))
    if log.torn_tail is not None:
        yield (
            f"  torn: {log.torn_tail.bytes} bytes at {log.torn_tail.file}, offset {log.torn_tail.offset}: an "
            "incomplete, unacknowledged write; the next start truncates it"
        )

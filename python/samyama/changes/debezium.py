"""Formats a change as a Debezium JSON envelope, without schemas."""

import time
from typing import Any

from samyama import __version__
from samyama.changes.change import Change

__all__ = ["envelope"]


def envelope(change: Change, topic: str, database: str) -> dict[str, Any]:
    """Raises: ValueError: the update is a diff, which a consumer would mistake for the full state."""
    event, metadata, now_ms = change.event, change.metadata, time.time_ns() // 1_000_000
    if event["operation"] == "u" and metadata["captureMode"] != "FULL":
        raise ValueError(
            f"transaction {change.tx_id} was captured with txLogEnrichment 'DIFF', but Debezium requires 'FULL'"
        )
    identity = {"elementId": event["elementId"]}
    if event["eventType"] == "r":
        identity |= {key: event[key] for key in ("type", "start", "end")}
    before, after = (
        None if state is None else identity | state
        for state in map(event["state"].get, ("before", "after"))
    )
    is_snapshot = event["operation"] == "r"
    source = {
        "version": __version__,
        "connector": "samyama",
        "name": topic,
        "ts_ms": now_ms if is_snapshot else int(metadata["txCommitTime"].timestamp() * 1_000),
        "snapshot": "true" if is_snapshot else "false",
        "db": database,
        "entity": "node" if event["eventType"] == "n" else "relationship",
        "txId": change.tx_id,
        "seq": change.seq,
        "id": change.id,
        "user": metadata.get("executingUser"),
        "txMetadata": metadata.get("txMetadata"),
    }
    order = {"total_order": change.seq + 1, "data_collection_order": change.seq + 1}
    transaction = None if is_snapshot else {"id": str(change.tx_id)} | order
    return {
        "before": before,
        "after": after,
        "source": source,
        "op": event["operation"],
        "ts_ms": now_ms,
        "transaction": transaction,
    }

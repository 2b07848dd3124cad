"""A change in the envelope of Debezium's JSON messages, without schemas."""

from __future__ import annotations

import time
from typing import Any

from samyama import __version__
from samyama.changes.change import Change

__all__ = ["envelope"]


def envelope(change: Change, topic: str, database: str) -> dict[str, Any]:
    """Raises: ValueError: an update lists only differences, which a consumer would take for the whole."""
    event, metadata, now_ms = change.event, change.metadata, time.time_ns() // 1_000_000
    if event["operation"] == "u" and metadata["captureMode"] != "FULL":
        raise ValueError(
            f"transaction {change.tx_id} was captured with txLogEnrichment 'DIFF', and Debezium's messages need 'FULL'"
        )
    identity = {"elementId": event["elementId"]}
    if event["eventType"] == "r":
        identity |= {key: event[key] for key in ("type", "start", "end")}
    before, after = (
        None if state is None else identity | state
        for state in map(event["state"].get, ("before", "after"))
    )
    is_copy = event["operation"] == "r"
    source = {
        "version": __version__,
        "connector": "samyama",
        "name": topic,
        "ts_ms": now_ms if is_copy else int(metadata["txCommitTime"].timestamp() * 1_000),
        "snapshot": "true" if is_copy else "false",
        "db": database,
        "entity": "node" if event["eventType"] == "n" else "relationship",
        "txId": change.tx_id,
        "seq": change.seq,
        "id": change.id,
        "user": metadata.get("executingUser"),
        "txMetadata": metadata.get("txMetadata"),
    }
    order = {"total_order": change.seq + 1, "data_collection_order": change.seq + 1}
    transaction = None if is_copy else {"id": str(change.tx_id)} | order
    return {
        "before": before,
        "after": after,
        "source": source,
        "op": event["operation"],
        "ts_ms": now_ms,
        "transaction": transaction,
    }

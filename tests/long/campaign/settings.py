"""Draws the settings of a cluster. The ranges come from the schema, so a new setting joins with one line."""

from __future__ import annotations

import math
from random import Random
from typing import Any

import msgspec
from msgspec import inspect

from samyama._engine.config.contradictions import NUMBER_MAX, contradictions
from samyama._engine.config.schema import Settings, choices

__all__ = ["DRAWN", "FILES", "REFUSALS", "by_section", "draw_settings", "schema"]

MIB = 1 << 20
#: The share of the settings that differ from their defaults in one run.
SHARE = 0.3
#: Stands for everything that the schema allows.
WHOLE = None

#: For each setting that is drawn: WHOLE, a range, or a list of values. A comment says why the rest is left out.
DRAWN: dict[str, tuple[int, int] | list[Any] | None] = {
    "node.poll_us": WHOLE,
    # With shorter times a busy machine never keeps a leader, and with longer ones a run only waits for elections.
    "raft.election_timeout_ms_min": (100, 1_500),
    "raft.election_timeout_ms_max": (200, 3_000),
    "raft.heartbeat_interval_ms": (20, 750),
    "raft.snapshot_log_bytes": WHOLE,
    "raft.snapshot_log_entries": WHOLE,
    "raft.snapshot_log_percent": WHOLE,
    "storage.fsync": WHOLE,
    "storage.segment_bytes": WHOLE,
    # The ids of a run pass these powers of two.
    "storage.entity_id_min": [(1 << 32) - 50, (1 << 40) - 50, (1 << 51) - 50],
    "history.bytes_max": WHOLE,
    "history.retention_ms": WHOLE,
    "procedures.edition": ["community"],
    "procedures.workers_max": WHOLE,
    # With less, NumPy cannot be imported, and a busy machine would fail calls.
    "procedures.worker_memory_bytes_max": (1_024 * MIB, NUMBER_MAX),
    "procedures.timeout_ms": (60_000, 3_600_000),
    "reads.level": WHOLE,
    "reads.leases_allowed": WHOLE,
    "limits.spill_bytes_max": WHOLE,
    "limits.transactions_max": WHOLE,
    "limits.plan_cache_bytes_max": WHOLE,
    "limits.uncommitted_bytes_max": WHOLE,
    "limits.commit_timeout_ms": WHOLE,
    "limits.lock_timeout_ms": WHOLE,
    "limits.idle_in_transaction_timeout_ms": WHOLE,
    "limits.update_lock_window_ms": WHOLE,
    "limits.read_set_entries_max": WHOLE,
    "limits.validation_log_bytes_max": WHOLE,
    # Below these bounds the checks of the campaign could not read the databases.
    "reads.timeout_ms": (200, 3_600_000),
    "limits.connections_max": (32, NUMBER_MAX),
    "limits.message_bytes_max": (4_096, NUMBER_MAX),
    "limits.memory_bytes_max": (512 * MIB, NUMBER_MAX),
    "limits.query_memory_bytes_max": (MIB, NUMBER_MAX),
    "limits.query_timeout_ms": (3_000, NUMBER_MAX),
    # `off` would hide panics, and `trace` writes gigabytes.
    "log.level": ["error", "warn", "info", "debug"],
    "log.format": WHOLE,
    "log.slow_query_ms": WHOLE,
    "log.slow_query_parameters": WHOLE,
    "security.authentication": WHOLE,
    "security.audit_file": ["audit.jsonl"],
    "security.audit_file_bytes_max": WHOLE,
    "security.staleness_max_ms": WHOLE,
    "shares.processor_percent": WHOLE,
    # With less, the clients of the campaign would not fit into the smallest limits.
    "shares.user_percent": (50, 100),
    "shares.database_percent": (50, 100),
    "tls.peers": WHOLE,
}

#: The settings that name files, with their names in the directory of a run. `play.py` writes them.
FILES = {
    "load.csv_directory": "csv",
    "procedures.file": "procedures.toml",
    "procedures.modules": "user_code.py",
    "security.initial_password_file": "password",
    "tls.certificate_file": "node.pem",
    "tls.key_file": "node.key",
    "tls.authority_file": "authority.pem",
}

#: The last words of the error codes with which a node may refuse any request if the setting was drawn.
REFUSALS = {
    "limits.message_bytes_max": ("Invalid",),
    "limits.memory_bytes_max": ("MemoryPoolOutOfMemoryError", "OutOfMemoryError"),
    "limits.query_memory_bytes_max": ("TransactionOutOfMemoryError", "MemoryPoolOutOfMemoryError"),
    "limits.query_timeout_ms": ("TransactionTimedOut", "LockClientStopped"),
    "limits.lock_timeout_ms": ("LockAcquisitionTimeout",),
    "limits.transactions_max": ("MaximumTransactionLimitReached",),
}


def schema() -> dict[str, tuple[inspect.Type, Any]]:
    """Return the type and the default of every setting, by its full name."""
    return {
        f"{section.name}.{field.name}": (field.type.type, getattr(section.default, field.name))
        for section in inspect.type_info(Settings).fields
        for field in section.type.type.fields
    }


def draw_settings(random: Random) -> dict[str, Any]:
    """Return some settings, by their full names, that a node must accept together."""
    types, files = schema(), FILES | {"procedures.modules": []}
    while True:
        names = [name for name in DRAWN if random.random() < SHARE]
        drawn = {name: _draw(random, DRAWN[name], *types[name]) for name in names}
        if not any(contradictions(msgspec.convert(by_section(files | drawn), Settings))):
            return drawn


def _draw(random: Random, given: Any, kind: inspect.Type, default: Any) -> Any:
    if isinstance(given, list):
        return random.choice(given)
    if isinstance(kind, inspect.BoolType):
        return not default
    if isinstance(kind, inspect.StrType):
        return random.choice(choices(kind.pattern))
    low, high = given or (kind.ge, kind.le or NUMBER_MAX)
    # Faults show at the bounds, and where a limit is so low that it is reached.
    near = min(high, 4 * max(default, low, 256))
    return random.choice(
        [low, high, _between(random, low, high), *[_between(random, low, near)] * 4]
    )


def _between(random: Random, low: int, high: int) -> int:
    """Return a number of the range, such that all orders of magnitude are equally likely."""
    drawn = round(math.exp(random.uniform(math.log(low + 1), math.log(high + 1)))) - 1
    return max(low, min(high, drawn))


def by_section(settings: dict[str, Any]) -> dict[str, dict[str, Any]]:
    """Turn ``{"raft.x": 1}`` into ``{"raft": {"x": 1}}``."""
    sections: dict[str, dict[str, Any]] = {}
    for name, value in settings.items():
        section, _, key = name.partition(".")
        sections.setdefault(section, {})[key] = value
    return sections

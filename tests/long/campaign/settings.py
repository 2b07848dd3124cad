"""Randomizes cluster settings. The ranges come from the schema, so adding a setting takes one line."""

import math
from random import Random
from typing import Any

import msgspec
from msgspec import inspect

from samyama import _core
from samyama._engine.config.schema import Settings, choices
from samyama._engine.config.validation import NUMBER_MAX, find_violations

__all__ = ["RANDOMIZED", "FILES", "REJECTIONS", "by_section", "draw_settings", "schema"]

MIB = 1 << 20
#: The fraction of the settings that differ from their defaults in one run.
SHARE = 0.3
#: Every value that the schema allows.
FULL_RANGE = None

#: The values of each setting: FULL_RANGE, a range or a list. Comments explain the restrictions.
RANDOMIZED: dict[str, tuple[int, int] | list[Any] | None] = {
    "node.poll_us": FULL_RANGE,
    # With shorter times a busy machine never keeps a leader, and with longer ones a run only waits for elections.
    "raft.election_timeout_ms_min": (100, 1_500),
    "raft.election_timeout_ms_max": (200, 3_000),
    "raft.heartbeat_interval_ms": (20, 750),
    "raft.stall_timeout_ms": (1_000, 10_000),
    "raft.snapshot_log_bytes": FULL_RANGE,
    "raft.snapshot_log_entries": FULL_RANGE,
    "raft.snapshot_log_percent": FULL_RANGE,
    "storage.scrub_interval_ms": [0, 50, 500, 5_000],
    # Only an engine from `make test-rocksdb` has RocksDB.
    "storage.log": [_core.log_stores()[-1]],
    "storage.fsync": FULL_RANGE,
    "storage.segment_bytes": FULL_RANGE,
    # The ids of a run pass these powers of two.
    "storage.entity_id_min": [(1 << 32) - 50, (1 << 40) - 50, (1 << 51) - 50],
    "history.bytes_max": FULL_RANGE,
    "history.unarchived_bytes_max": FULL_RANGE,
    "history.retention_ms": FULL_RANGE,
    "procedures.edition": ["community"],
    "procedures.workers_max": FULL_RANGE,
    # With less, NumPy cannot be imported, and a busy machine would fail calls.
    "procedures.worker_memory_bytes_max": (1_024 * MIB, NUMBER_MAX),
    "procedures.timeout_ms": (60_000, 3_600_000),
    "reads.level": FULL_RANGE,
    "reads.leases_allowed": FULL_RANGE,
    # The graphs of a run are small.
    "limits.defragmentation_bytes_min": (0, 4_096),
    "limits.spill_bytes_max": FULL_RANGE,
    "limits.transactions_max": FULL_RANGE,
    "limits.plan_cache_bytes_max": FULL_RANGE,
    "limits.uncommitted_bytes_max": FULL_RANGE,
    "limits.commit_timeout_ms": FULL_RANGE,
    "limits.lock_timeout_ms": FULL_RANGE,
    "limits.idle_in_transaction_timeout_ms": FULL_RANGE,
    "limits.update_lock_window_ms": FULL_RANGE,
    "limits.read_set_entries_max": FULL_RANGE,
    "limits.validation_log_bytes_max": FULL_RANGE,
    # Below these bounds the checks of the campaign could not read the databases.
    "reads.timeout_ms": (200, 3_600_000),
    "limits.connections_max": (32, NUMBER_MAX),
    "limits.message_bytes_max": (4_096, NUMBER_MAX),
    "limits.memory_bytes_max": (512 * MIB, NUMBER_MAX),
    "limits.query_memory_bytes_max": (MIB, NUMBER_MAX),
    "limits.query_timeout_ms": (3_000, NUMBER_MAX),
    # `off` would hide panics, and `trace` writes gigabytes.
    "log.level": ["error", "warn", "info", "debug"],
    "log.format": FULL_RANGE,
    "log.slow_query_ms": FULL_RANGE,
    "log.slow_query_parameters": FULL_RANGE,
    "security.authentication": FULL_RANGE,
    "security.audit_file": ["audit.jsonl"],
    "security.audit_file_bytes_max": FULL_RANGE,
    "security.staleness_max_ms": FULL_RANGE,
    "shares.cpu_percent": FULL_RANGE,
    # With less, the clients of the campaign would not fit into the smallest limits.
    "shares.user_percent": (50, 100),
    "shares.database_percent": (50, 100),
    "tls.peers": FULL_RANGE,
}

#: The settings that name files, with their names in the run directory. `play.py` writes them.
FILES = {
    "load.csv_directory": "csv",
    "procedures.file": "procedures.toml",
    "procedures.modules": "user_code.py",
    "security.initial_password_file": "password",
    "tls.certificate_file": "node.pem",
    "tls.key_file": "node.key",
    "tls.ca_file": "ca.pem",
}

#: The last parts of the error codes, or messages, with which a node may reject any request if the setting was drawn.
REJECTIONS = {
    "limits.message_bytes_max": ("Invalid", "limits.message_bytes_max"),
    "limits.memory_bytes_max": ("MemoryPoolOutOfMemoryError", "OutOfMemoryError"),
    "limits.query_memory_bytes_max": ("TransactionOutOfMemoryError", "MemoryPoolOutOfMemoryError"),
    "limits.query_timeout_ms": ("TransactionTimedOut", "LockClientStopped"),
    "limits.commit_timeout_ms": ("ReplicationTimeout",),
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
        names = [name for name in RANDOMIZED if random.random() < SHARE]
        sampled = {name: _draw(random, RANDOMIZED[name], *types[name]) for name in names}
        if not any(find_violations(msgspec.convert(by_section(files | sampled), Settings))):
            return sampled


def _draw(random: Random, domain: Any, kind: inspect.Type, default: Any) -> Any:
    if isinstance(domain, list):
        return random.choice(domain)
    if isinstance(kind, inspect.BoolType):
        return not default
    if isinstance(kind, inspect.StrType):
        return random.choice(choices(kind.pattern))
    low, high = domain or (kind.ge, kind.le or NUMBER_MAX)
    # Bugs appear at the bounds, and when a limit is low enough to be reached.
    near = min(high, 4 * max(default, low, 256))
    return random.choice(
        [low, high, _log_uniform(random, low, high), *[_log_uniform(random, low, near)] * 4]
    )


def _log_uniform(random: Random, low: int, high: int) -> int:
    """Return a log-uniform number in the range."""
    sampled = round(math.exp(random.uniform(math.log(low + 1), math.log(high + 1)))) - 1
    return max(low, min(high, sampled))


def by_section(settings: dict[str, Any]) -> dict[str, dict[str, Any]]:
    """Turn ``{"raft.x": 1}`` into ``{"raft": {"x": 1}}``."""
    sections: dict[str, dict[str, Any]] = {}
    for name, value in settings.items():
        section, _, key = name.partition(".")
        sections.setdefault(section, {})[key] = value
    return sections

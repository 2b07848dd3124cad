"""Retries for the setup and verification statements of a test."""

import time
from typing import Any

from samyama.testing.bolt import BoltConnection, BoltFailure, Reply

__all__ = ["run_with_retries"]

RETRY_TIMEOUT_S = 60


def run_with_retries(
    connection: BoltConnection, query: str, parameters: dict[str, Any], **extra: Any
) -> Reply:
    """Retry after a transient error, because a busy machine can cause spurious elections."""
    deadline = time.monotonic() + RETRY_TIMEOUT_S
    while True:
        try:
            return connection.run(query, parameters, **extra)
        except BoltFailure as failure:
            if not failure.code.startswith("Neo.TransientError.") or time.monotonic() > deadline:
                raise
        time.sleep(0.1)

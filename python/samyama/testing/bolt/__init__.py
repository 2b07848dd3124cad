"""A minimal Bolt client for testing servers, with no connection pool, routing or retries."""

from samyama.testing.bolt.connection import (
    BoltConnection,
    BoltFailure,
    ConnectionLost,
    Reply,
    chunked,
)
from samyama.testing.bolt.packstream import Malformed, Structure, pack, unpack

__all__ = [
    "BoltConnection",
    "BoltFailure",
    "ConnectionLost",
    "Malformed",
    "Reply",
    "Structure",
    "chunked",
    "pack",
    "unpack",
]

"""Samyama: a highly available graph database for Python that works with every Neo4j driver.

Use :func:`open` for an embedded database, and :func:`connect` (or any Neo4j driver) for a server or a cluster.

The examples assume ``import samyama`` and an empty database, ``db = samyama.open()``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from samyama._client.base import BaseDatabase
from samyama._client.client import Client, connect
from samyama._client.database import Database, open
from samyama._client.eager_result import EagerResult
from samyama._client.embedded.engine import Endpoints
from samyama._client.record import Record
from samyama._client.results import Result
from samyama._client.session import Query, Session, Transaction
from samyama._client.summary import Counters, Summary
from samyama._core import version as _version
from samyama._engine.config import schema as config
from samyama._engine.config.schema import Settings
from samyama._engine.procedures.context import ProcedureContext, ProcedureError
from samyama._engine.procedures.declaration import Row, procedure
from samyama._engine.procedures.functions import function
from samyama._engine.procedures.graph_arrays import GraphArrays
from samyama.changes import Change, ChangeFeed
from samyama.errors import SamyamaError
from samyama.types import Duration, Node, Path, Point, Relationship, Temporal, Vector

if TYPE_CHECKING:
    from samyama._client.aio import AsyncDatabase, AsyncResult, AsyncSession, AsyncTransaction
else:

    def __getattr__(name: str) -> Any:
        """Import the asynchronous classes on first use: importing asyncio takes a third as long as all the rest."""
        if name in ("AsyncDatabase", "AsyncResult", "AsyncSession", "AsyncTransaction"):
            from samyama._client import aio

            return getattr(aio, name)
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


__version__ = _version()

__all__ = [
    "AsyncDatabase",
    "AsyncResult",
    "AsyncSession",
    "AsyncTransaction",
    "Change",
    "BaseDatabase",
    "Client",
    "connect",
    "ChangeFeed",
    "Counters",
    "Database",
    "Duration",
    "EagerResult",
    "Endpoints",
    "GraphArrays",
    "Node",
    "Path",
    "Point",
    "ProcedureContext",
    "ProcedureError",
    "Query",
    "Record",
    "Relationship",
    "Result",
    "Row",
    "SamyamaError",
    "Session",
    "Settings",
    "Summary",
    "Temporal",
    "Transaction",
    "Vector",
    "__version__",
    "config",
    "function",
    "open",
    "procedure",
]

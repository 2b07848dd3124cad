"""The embedded database: the engine in this process, without sockets.

>>> import samyama
>>> with samyama.open() as db:
...     db.execute_query("CREATE (:Person {name: $name})", name="Ada").summary.counters.nodes_created
...     records, summary, keys = db.execute_query("MATCH (p:Person) RETURN p.name AS name")
...     records[0]["name"]
1
'Ada'
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any, Literal
from weakref import WeakSet

import msgspec

from samyama import _core
from samyama._base.directory import check_not_foreign, node_id_of
from samyama._client.base import BaseDatabase
from samyama._engine.config.paths import with_absolute_paths
from samyama._engine.config.schema import Cluster, Listen, Log, Reads, Settings
from samyama._engine.procedures import defined, host
from samyama._engine.procedures.user_code import InProcess, ThreadState, UserCode, check_declaration
from samyama._engine.procedures.user_procedures import UserProcedures

__all__ = ["Database", "open"]


LogLevel = Literal["off", "error", "warn", "info", "debug", "trace"]


def open(
    path: str | Path | None = None,
    *,
    settings: Settings | None = None,
    log_level: LogLevel = "off",
) -> Database:
    """Open a database in this process.

    Args:
        path: The data directory, created if missing. None opens an in-memory database.
        settings: Overrides of the default settings. ``node``, ``listen`` and ``log.level`` are ignored.
        log_level: The level of the engine's log on stderr. It is process-wide: the first level other than
            ``off`` wins.

    Returns:
        The open database. Close it, or use it as a context manager.

    Raises:
        OSError: The directory is in use or corrupt.

    Examples:
        >>> with samyama.open() as db:
        ...     db.execute("RETURN 1 + 1 AS sum").value()
        [2]
    """
    return Database(path, settings=settings, log_level=log_level)


class Database(BaseDatabase):
    """An embedded database. It inherits its query methods from :class:`BaseDatabase`.

    Args:
        path: The data directory, or None for an in-memory database.
        settings: Overrides of the default settings, as in :func:`samyama.open`.
        log_level: The level of the engine's log on stderr.

    Raises:
        OSError: The directory is in use, or cannot be read.

    Examples:
        >>> database = samyama.Database()
        >>> database.execute("MATCH (n) RETURN count(n)").value()
        [0]
        >>> database.close()
    """

    def __init__(
        self,
        path: str | Path | None = None,
        *,
        settings: Settings | None = None,
        log_level: LogLevel = "off",
    ) -> None:
        if path:
            check_not_foreign(path := Path(path).expanduser())
        self._start(path, Settings() if settings is None else settings, log_level)
        members = self._node.members()
        if len(members) > 1:
            self.close()
            raise OSError(
                f"{path} belongs to node {node_id_of(Path(str(path)))} of a cluster of {len(members)}:"
                " run `samyama server` on it, or connect to the cluster"
            )

    def _start(self, path: str | Path | None, base: Settings, log_level: LogLevel) -> None:
        id = 1 if path is None else node_id_of(Path(path)) or 1
        settings = msgspec.structs.replace(
            base,
            node=msgspec.structs.replace(
                base.node, id=id, data_directory="" if path is None else str(path)
            ),
            listen=Listen(bolt="", peer="127.0.0.1:0", http=""),
            log=Log(level=log_level, format=base.log.format),
        )
        settings = with_absolute_paths(settings)
        # Import eagerly: the interpreter cannot exit while the engine is importing Python modules.
        host.library()
        self._thread_state = ThreadState()
        self._registered: WeakSet[InProcess] = WeakSet()
        _core.reserve_standard_streams()
        self._procedures = UserProcedures(settings)
        try:
            document = msgspec.json.encode(settings).decode()
            self._node = _core.Node.start(document, self._procedures.definitions)
        except BaseException:
            self._procedures.close()
            raise

    def close(self) -> None:
        """Stop the engine. Open sessions fail afterwards. Closing is idempotent.

        A statement that another thread is running raises RuntimeError. If it is a write, it may have been committed.
        """
        self._node.stop(False)
        self._procedures.close()
        for registered in list(self._registered):
            registered.close()

    def define_procedure(
        self,
        signature: str,
        body: str | None = None,
        *,
        rows: Sequence[Sequence[Any]] | None = None,
        mode: Literal["READ", "WRITE"] = "READ",
        description: str = "",
    ) -> None:
        """Define a procedure that queries of this database may CALL. It replaces one with the same name.

        Args:
            signature: ``name(argument :: TYPE, ...) :: (column :: TYPE, ...)``.
            body: A query that sees the arguments as variables and returns the columns.
            rows: Constant rows instead of a body. Each row holds values for the arguments, then for the
                columns. A call returns the columns of the rows whose argument values equal those of the
                call.
            mode: ``WRITE`` if the body may write.
            description: The text that SHOW PROCEDURES shows.

        Raises:
            ValueError: The signature, the rows or the body is invalid.

        Examples:
            >>> with samyama.open() as db:
            ...     db.define_procedure("code(name :: STRING) :: (code :: INTEGER)", rows=[["a", 1], ["b", 2]])
            ...     db.execute("CALL code('b')").value()
            [2]
        """
        if (body is None) == (rows is None):
            raise ValueError("a procedure has either a body or rows")
        if rows is not None:
            definition = defined.table(signature, rows, description)
        else:
            definition = defined.Definition(signature, str(body), description, mode)
        self._procedures.replace(definition, self._node.define_procedures)

    def register(self, code: UserCode) -> None:
        """Let queries of this database call Python code. It replaces a procedure or function with the same name.

        The code runs on threads of this process, and several calls can run concurrently.

        Args:
            code: A function with the decorator :func:`samyama.procedure` or :func:`samyama.function`.

        Raises:
            TypeError: It has no such decorator.
            ValueError: Its name has no namespace, or conflicts with a built-in.

        Examples:
            >>> @samyama.function("math.double")
            ... def double(number: int) -> int:
            ...     return 2 * number
            >>> db.register(double)
            >>> db.execute("UNWIND [1, 2] AS x RETURN math.double(x)").value()
            [2, 4]
        """
        check_declaration(code)
        registered = InProcess(code, self._thread_state)
        self._procedures.replace(registered, self._node.define_procedures)
        self._registered.add(registered)

    def _backend(self) -> _core.Session:
        if self._thread_state.is_in_call:
            # The caller holds one of a limited number of threads, and the new statement would wait for another.
            raise RuntimeError(
                "a procedure or function cannot open a session of the database that calls it, because the two"
                " statements could deadlock: make it a procedure, and use context.run"
            )
        return self._node.session()


#: Nothing listens here, so `open_lost_member` never contacts a running member.
_UNREACHABLE_ADDRESS = "127.0.0.1:1"
_MEMBERS_MAX = 100


def open_lost_member(path: str | Path) -> Database:
    """Open one member's data directory read-only, after its cluster has lost quorum.

    Reads are ``stale`` and may miss the latest acknowledged writes. Other members are never contacted.
    """
    dial = {str(id): _UNREACHABLE_ADDRESS for id in range(1, _MEMBERS_MAX)}
    settings = Settings(reads=Reads(level="stale"), cluster=Cluster(dial=dial))
    database = Database.__new__(Database)
    database._start(path, settings, "off")
    return database

"""The embedded database: the engine in this process, without sockets.

>>> import samyama
>>> with samyama.open() as db:
...     db.execute_query("CREATE (:Person {name: $name})", name="Ada").summary.counters.nodes_created
...     records, summary, keys = db.execute_query("MATCH (p:Person) RETURN p.name AS name")
...     records[0]["name"]
1
'Ada'
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Any, Literal

from samyama import _core
from samyama._base.directory import node_id_of
from samyama._client.base import BaseDatabase
from samyama._client.embedded.engine import Endpoints, acquire
from samyama._client.embedded.settings import LogLevel, Options, Overrides
from samyama._engine.procedures import defined
from samyama._engine.procedures.user_code import InProcess, UserCode, check_declaration

__all__ = ["Database", "open"]


def open(
    path: str | Path | None = None,
    *,
    read_only: bool = False,
    settings: Overrides = None,
    log_level: LogLevel = "off",
) -> Database:
    """Open a database in this process.

    Opening a directory again in the same process returns another handle of the same database.

    Args:
        path: The data directory, created if missing. None or ``":memory:"`` opens an in-memory database.
        read_only: Read the directory's current state, without changing it. Any number of processes can do so,
            unless one has it open for writing.
        settings: Overrides of the defaults, such as ``{"load.csv_directory": "."}``, also nested by section.
            A :class:`Settings` object is a complete configuration with a server's defaults, whose node id, data
            directory, listeners and log level are replaced.
        log_level: The level of the engine's log on stderr. It is process-wide: the first level other than
            ``off`` wins.

    Returns:
        The open database. Close it, or use it as a context manager.

    Raises:
        OSError: The directory is in use or corrupt.
        ValueError: A setting is invalid, or the directory is already open with other settings.

    Examples:
        >>> with samyama.open() as db:
        ...     db.execute("RETURN 1 + 1 AS sum").value()
        [2]
    """
    return Database(path, read_only=read_only, settings=settings, log_level=log_level)


class Database(BaseDatabase):
    """An embedded database. It inherits its query methods from :class:`BaseDatabase`.

    Args:
        path: The data directory, or None for an in-memory database.
        read_only: As in :func:`samyama.open`.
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
        read_only: bool = False,
        settings: Overrides = None,
        log_level: LogLevel = "off",
    ) -> None:
        self._open(Options(path, settings, read_only, log_level))

    def _open(self, options: Options) -> Database:
        self._engine = acquire(options, self)
        if options.path and len(members := self._engine.node.members()) > 1:
            self.close()
            raise OSError(
                f"{options.path} belongs to node {node_id_of(options.path)} of a cluster of {len(members)}:"
                " run `samyama server` on it, or connect to the cluster"
            )
        return self

    def close(self) -> None:
        """Close this handle. Closing is idempotent.

        The last handle of a database compacts its files and stops the engine, after which open sessions fail.
        A statement that another thread is running raises RuntimeError. If it is a write, it may have been committed.
        """
        self._engine.release(self)

    def serve(self, *, bolt_port: int = 0, http_port: int = 0) -> Endpoints:
        """Accept Bolt and HTTP connections on loopback, in the background, until the database is closed.

        Every user of this machine has full access, unless the database has an administrator with a password.

        Args:
            bolt_port: The port for drivers. 0 selects a free one.
            http_port: The port for the console, metrics and HTTP queries. 0 selects a free one.

        Returns:
            The addresses. Another call returns the same ones.

        Raises:
            OSError: A port is in use.
            ValueError: The database is already served on other ports.

        Examples:
            >>> with samyama.connect(db.serve().uri) as client:
            ...     client.execute("RETURN 1").value()
            [1]
        """
        self._require_open()
        return self._engine.serve(bolt_port, http_port)

    def _require_open(self) -> None:
        if self not in self._engine.handles:
            raise RuntimeError("the database is closed")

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
        self._engine.procedures.replace(definition, self._engine.node.define_procedures)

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
        registered = InProcess(code, self._engine.thread_state)
        self._engine.procedures.replace(registered, self._engine.node.define_procedures)
        self._engine.registered.add(registered)

    def _backend(self) -> _core.Session:
        if self._engine.thread_state.is_in_call:
            # The caller holds one of a limited number of threads, and the new statement would wait for another.
            raise RuntimeError(
                "a procedure or function cannot open a session of the database that calls it, because the two"
                " statements could deadlock: make it a procedure, and use context.run"
            )
        self._require_open()
        return self._engine.node.session(self._engine)


def open_lost_member(path: str | Path) -> Database:
    """Open one member's data directory read-only, after its cluster has lost quorum.

    Reads are ``stale`` and may miss the latest acknowledged writes. Other members are never contacted.
    """
    settings = {"reads.level": "stale"}
    database = Database.__new__(Database)
    database._engine = acquire(Options(path, settings, True, "off"), database)
    return database

"""Runs statements and commands, prints their results, and reports errors.

Rows go to standard output. On a terminal, messages about them go there too; otherwise messages go
to standard error, so that a pipe receives rows only.
"""

import time
from collections.abc import Callable
from pathlib import Path
from typing import IO, Any, Protocol, cast

from rich.text import Text

from samyama._base import codes
from samyama._base.database_names import SYSTEM_DATABASE
from samyama._base.exit_codes import Exit
from samyama._cli.failures import exit_code
from samyama._cli.shell.commands import CommandError, ExitShell, run_command
from samyama._cli.shell.completion import Names
from samyama._cli.shell.pager import Pager, PagerClosed
from samyama._cli.shell.plans import print_plan
from samyama._cli.shell.render import describe, print_result
from samyama._cli.terminal import Console
from samyama._client.base import BaseDatabase
from samyama._client.client import Client
from samyama._client.results import Result
from samyama._client.session import Query, Session, Transaction
from samyama._client.summary import Summary
from samyama._cypher import CypherError
from samyama._cypher.lexer import STRING, tokenize
from samyama._cypher.statements import Splitter, Statement
from samyama.errors import OutcomeUnknown, SamyamaError, Unreachable

__all__ = ["History", "Shell", "StatementFailed"]


class StatementFailed(Exception):
    """An error that has already been reported. ``exit`` is the exit code for a script."""

    def __init__(self, exit: Exit) -> None:
        super().__init__(exit.name)
        self.exit = exit


class History(Protocol):
    """The statements that the user typed, oldest first."""

    def entries(self) -> list[str]: ...

    def clear(self) -> None: ...


def _console(file: IO[str]) -> Console:
    """Return a fresh console: one that Ctrl-C has interrupted may never print again."""
    return Console(file=file, highlight=False)


class Shell:
    """The state of one user's session: connection, open transaction, parameters and output.

    Args:
        connection: Runs the statements. The shell does not close it.
        out: Receives the rows.
        messages: Receives everything else.
        format: ``table``, ``plain``, ``csv`` or ``json``.
        database: The name of the database. None is the user's home database.
        path: The directory of an embedded database.
        summaries: Print a summary after each statement.
        pages: Show results that are longer than the screen in a pager.
    """

    def __init__(
        self,
        connection: BaseDatabase,
        out: IO[str],
        messages: IO[str],
        *,
        format: str,
        database: str | None = None,
        path: str | None = None,
        summaries: bool = True,
        pages: bool = False,
    ) -> None:
        self.connection = connection
        self._path = path
        self._out = out
        self._messages = messages
        self.format = format
        self.database = database
        self.summaries = summaries
        self.pages = pages
        #: The history of typed lines; set by the terminal if it can edit lines.
        self.history: History | None = None
        self.parameters: dict[str, Any] = {}
        #: The transaction or time for time-travel queries. None reads the current state.
        self.as_of: str | None = None
        #: The isolation level of new transactions. None is the default of the database.
        self.isolation: str | None = None
        #: The last read-only statement.
        self.last_read = ""
        self.transaction: Transaction | None = None
        self._session: Session | None = None
        self._names: Names | None = None

    @property
    def console(self) -> Console:
        """A new console for rows."""
        return _console(self._out)

    # ------------------------------------------------------------------------------------------------ running

    def run_text(self, text: str, name: str) -> None:
        """Run a script up to its first error. Raises: StatementFailed, ExitShell."""
        splitter = Splitter()
        statements = list(splitter.feed(text if text.endswith("\n") else text + "\n"))
        if (last := splitter.finish()) is not None:
            statements.append(last)
        for statement in statements:
            try:
                self.run(statement)
            except StatementFailed:
                self.warn(f"{name}, line {statement.line}: stopped here")
                raise

    def run(self, statement: Statement) -> None:
        """Run one statement or command. Raises: StatementFailed, ExitShell."""
        if statement.is_command:
            self._report_errors(lambda: run_command(self, statement.text))
        else:
            self._report_errors(lambda: self._run_cypher(statement.text))

    def _run_cypher(self, text: str) -> None:
        if self.print_query(text, self.parameters).query_type == "r":
            self.last_read = text

    def print_query(self, text: str, parameters: dict[str, Any] | None = None) -> Summary:
        """Run Cypher, and print its rows and summary."""
        began = time.perf_counter()
        result = self._start(text, parameters or {})
        rows = self._print_rows(result) if result.keys() else 0
        summary = result.consume()
        self._describe(summary, rows, (time.perf_counter() - began) * 1000)
        if summary.query_type != "r":
            self._names = None
        return summary

    def _print_rows(self, result: Result) -> int | None:
        """Print the rows and return their number, or None if the user closed the pager before the last one."""
        if not self.pages:
            return print_result(self.console, result, self.format)
        screen = Pager(self._out, self.console.height)
        # Pager implements the part of IO[str] that the console uses.
        paged = Console(file=cast("IO[str]", screen), width=self.console.width, highlight=False)
        try:
            return print_result(paged, result, self.format)
        except PagerClosed:
            return None
        finally:
            screen.finish()

    def _start(self, text: str, parameters: dict[str, Any]) -> Result:
        if self.transaction is not None:
            return self.transaction.run(text, parameters)
        return self.session().run(Query(text, self._metadata()), parameters)

    def _metadata(self) -> dict[str, str]:
        metadata = {"samyama.as_of": self.as_of, "samyama.isolation": self.isolation}
        return {key: value for key, value in metadata.items() if value is not None}

    def set_as_of(self, as_of: str | None) -> None:
        """Run further statements as of a transaction or time, if that is still retained."""
        before, self.as_of = self.as_of, as_of
        try:
            self._start("RETURN 1", {}).consume()
        except SamyamaError:
            self.as_of = before
            raise

    def evaluate(self, expression: str) -> Any:
        """Return the value of a Cypher expression, for a parameter.

        It may contain a password, so syntax errors do not quote it, and its strings are sent as parameters to
        keep them out of the server's query log.
        """
        try:
            tokens, parameters = tokenize(expression), dict(self.parameters)
            for at, kind in reversed(list(enumerate(tokens.kinds))):
                if kind == STRING:
                    parameters[name := f"__string{at}"] = tokens.values[at]
                    before, after = expression[: tokens.starts[at]], expression[tokens.ends[at] :]
                    expression = f"{before} ${name} {after}"
            # The line break ends a comment, if the expression ends in one.
            return self._start(f"RETURN {expression}\nAS value", parameters).single(strict=True)[0]
        except (CypherError, SamyamaError) as error:
            if isinstance(error, SamyamaError) and error.code != codes.SYNTAX_ERROR:
                raise
            self._detect_transaction_end()
            raise CommandError(
                "invalid expression; unless it is a secret, RETURN it to see the error"
            ) from None

    def location(self) -> str:
        """Describe what the shell is connected to."""
        if isinstance(self.connection, Client):
            return f"{self.connection.server_address(self.database)} ({self.connection.uri})"
        return f"{Path(self._path).resolve() if self._path else 'memory'} (embedded)"

    def session(self) -> Session:
        """Return the session for the current database."""
        if self._session is None:
            self._session = self.connection.session(database=self.database)
        return self._session

    # ------------------------------------------------------------------------------------------- transactions

    def begin(self) -> None:
        self.database_name()  # It cannot be queried while a transaction is open.
        self.transaction = self.session().begin_transaction(self._metadata())

    def end_script(self) -> None:
        """End a script. If a transaction is still open, roll it back and say so, because its changes are lost.

        Raises: StatementFailed: a transaction was open.
        """
        if self.transaction is not None:
            self.transaction.rollback()
            self.warn("the open transaction was rolled back: the script ended without :commit")
            raise StatementFailed(Exit.FAILED)

    def use(self, database: str) -> None:
        """Switch to another database, if it exists."""
        before, self.database = self.database, database
        self._session = self._names = None
        try:
            self.session().run("RETURN 1").consume()
        except SamyamaError:
            self.database, self._session = before, None
            raise
        self.as_of = None

    def database_name(self) -> str:
        """Return the name of the current database. Only the server can resolve the home database."""
        if self.database is None:
            query = Query("RETURN 1", metadata={"samyama.read": "stale"})
            self.database = self.session().run(query).consume().database
        return self.database or ""

    def choose_database(self) -> None:
        """Choose the home database if none is chosen yet, or ``system`` if the home database cannot be used."""
        try:
            self.database_name()
        except SamyamaError as error:
            self.print_message(error.message, "yellow")
            if not isinstance(error, Unreachable) and error.code != codes.CREDENTIALS_EXPIRED:
                self.database, self._session = SYSTEM_DATABASE, None
                self.print_message(
                    "SHOW DATABASES lists the databases, and :use DATABASE switches to one."
                )

    # ---------------------------------------------------------------------------------------------- completion

    def names(self) -> Names:
        """Return the names in the database for completion. They are reloaded after this shell writes."""
        if self._names is None and self.transaction is None:
            session = self.session()
            self._names = Names.fetch(lambda text: [str(v) for v in session.run(text).value()])
        return self._names or Names()

    # ------------------------------------------------------------------------------------------------- output

    def print_line(self, text: str) -> None:
        """Print a line of the result."""
        self.console.print(Text(text), soft_wrap=True)

    def print_message(self, text: str, style: str = "dim") -> None:
        """Print a message about the result."""
        _console(self._messages).print(Text(text, style=style), soft_wrap=True)

    def warn(self, text: str) -> None:
        """Print a message about an error."""
        self.print_message(text, "bold red")

    def _describe(self, summary: Summary, rows: int | None, elapsed_ms: float) -> None:
        plan = summary.profile or summary.plan
        if plan is not None:
            # The user asked for the plan, so it is part of the result and not a message.
            print_plan(self.console, plan)
        if not self.summaries:
            return
        for notification in summary.notifications:
            self.print_message(
                f"{notification['severity'].lower()}: {notification['description']}", "yellow"
            )
        self.print_message(describe(summary, rows, elapsed_ms))

    def _report_errors(self, work: Callable[[], None]) -> None:
        """Call ``work``, reporting any error and raising :class:`StatementFailed` instead."""
        try:
            work()
        except StatementFailed, ExitShell, BrokenPipeError:
            # BrokenPipeError means that the reader of standard output has gone away.
            raise
        except CommandError as error:
            self.warn(str(error))
            raise StatementFailed(Exit.USAGE) from None
        except KeyboardInterrupt:
            self._detect_transaction_end()
            self.warn("cancelled")
            raise StatementFailed(Exit.FAILED) from None
        except SamyamaError as error:
            self.warn(error.message)
            self.print_message(error.code, "red")
            self._detect_transaction_end()
            if isinstance(error, OutcomeUnknown):
                self.warn("The outcome is unknown: check the data before you retry.")
            elif error.retryable:
                self.warn("Nothing was committed; a retry may succeed.")
            raise StatementFailed(exit_code(error)) from None
        except (OverflowError, TypeError, ValueError) as error:
            # The engine has no type for the value of a parameter.
            self.warn(str(error))
            raise StatementFailed(Exit.USAGE) from None

    def _detect_transaction_end(self) -> None:
        if self.transaction is not None and self.transaction.closed():
            self.transaction = None
            self.warn("The transaction was rolled back.")

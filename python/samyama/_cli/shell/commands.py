"""The shell's own commands, which are lines that begin with ``:``."""

from __future__ import annotations

import os
import shlex
import sys
import webbrowser
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple
from urllib.parse import urlencode

from rich.table import Table

from samyama._base.database_names import SYSTEM_DATABASE
from samyama._cli.shell.render import FORMATS
from samyama._client.client import Client
from samyama._client.convert.literals import display, quote_name
from samyama._client.session import Query, Transaction

if TYPE_CHECKING:
    from samyama._cli.shell.shell import Shell

__all__ = ["COMMANDS", "CommandError", "ExitShell", "run_command"]


_TRANSACTIONS = """CALL samyama.history.range() YIELD latest
    CALL samyama.history.transactions(CASE WHEN latest > 20 THEN latest - 20 ELSE 0 END)
    YIELD txId, commitTime, executingUser, nodesCreated, nodesDeleted,
        relationshipsCreated, relationshipsDeleted, propertiesSet
    RETURN txId, commitTime, executingUser AS user, [nodesCreated, -nodesDeleted] AS nodes,
        [relationshipsCreated, -relationshipsDeleted] AS relationships, propertiesSet AS properties"""
_LEADER = "CALL samyama.cluster() YIELD bolt, role WITH * WHERE role = 'leader' RETURN bolt"
_CONSOLE = (
    "CALL samyama.cluster() YIELD http, role RETURN http ORDER BY role = 'leader' DESC LIMIT 1"
)
_CHANGES = """CALL samyama.history.changes($number) YIELD event
    RETURN event.operation AS operation, coalesce(event.labels, event.type) AS entity, event.elementId AS elementId,
        event.state.before AS before, event.state.after AS after"""


class CommandError(Exception):
    """A shell command was used incorrectly."""


class ExitShell(Exception):
    """The user asked to exit."""


class Command(NamedTuple):
    """One command. ``usage`` describes its arguments only."""

    run: Callable[[Shell, str], None]
    usage: str
    help: str


def run_command(shell: Shell, line: str) -> None:
    """Run one command line.

    Raises:
        CommandError: there is no such command, or it does not accept the argument.
        ExitShell: the user wants to end the shell.
    """
    name, *rest = line.split(maxsplit=1)
    command = COMMANDS.get(name)
    if command is None:
        matches = [known for known in COMMANDS if known.startswith(name)]
        hint = f"; did you mean {matches[0]}?" if matches else "; :help lists the commands"
        raise CommandError(f"unknown command {name}{hint}")
    command.run(shell, rest[0].strip() if rest else "")


def _require_no_transaction(shell: Shell) -> None:
    if shell.transaction is not None:
        raise CommandError("a transaction is open; :commit or :rollback ends it")


def _help(shell: Shell, _: str) -> None:
    table = Table(box=None, show_header=False, pad_edge=False)
    for name, command in COMMANDS.items():
        table.add_row(f"{name} {command.usage}".rstrip(), command.help)
    shell.console.print(table)
    shell.print_message(
        "Statements end with ; and may span lines. Ctrl-C cancels a statement, and Ctrl-D exits."
        " help, exit and quit need no colon."
    )


def _auto(shell: Shell, text: str) -> None:
    _require_no_transaction(shell)
    if not text:
        raise CommandError("usage: :auto STATEMENT")
    shell.print_query(text, shell.parameters)


def _begin(shell: Shell, _: str) -> None:
    if shell.transaction is not None:
        raise CommandError("a transaction is already open; :commit or :rollback ends it")
    if shell.as_of is not None:
        raise CommandError("time-travel queries need no transaction; use :at now first")
    shell.begin()


def _take_transaction(shell: Shell) -> Transaction:
    transaction, shell.transaction = shell.transaction, None
    if transaction is None:
        raise CommandError("no transaction is open; :begin opens one")
    return transaction


def _commit(shell: Shell, _: str) -> None:
    shell.print_message(f"Committed: {_take_transaction(shell).commit()}")


def _rollback(shell: Shell, _: str) -> None:
    _take_transaction(shell).rollback()
    shell.print_message("Rolled back.")


def _isolation(shell: Shell, text: str) -> None:
    _require_no_transaction(shell)
    if text not in ("serializable", "snapshot", "default"):
        raise CommandError("usage: :isolation serializable|snapshot|default")
    shell.isolation = None if text == "default" else text


def _param(shell: Shell, text: str) -> None:
    """Set parameters from ``name => expression`` or ``{name: expression, ...}``, or remove all with ``clear``."""
    if text == "clear":
        shell.parameters.clear()
        return
    if text.startswith("{"):
        values = shell.evaluate(text)
        assert isinstance(values, dict), "an expression in braces is a map"
        shell.parameters.update(values)
        return
    name, arrow, expression = text.partition("=>")
    name = name.strip().removeprefix("$").strip("`")
    if not arrow or not name or not expression.strip():
        raise CommandError("usage: :param name => expression, or :param {name: expression, ...}")
    shell.parameters[name] = shell.evaluate(expression.strip())


def _params(shell: Shell, text: str) -> None:
    if text == "clear":
        shell.parameters.clear()
        return
    if text:
        raise CommandError("usage: :params, or :params clear")
    for name, value in sorted(shell.parameters.items()):
        shell.print_line(f":param {quote_name(name)} => {display(value)}")


def _use(shell: Shell, text: str) -> None:
    if shell.transaction is not None:
        raise CommandError("a transaction is open; :commit or :rollback before switching databases")
    if not text:
        raise CommandError("usage: :use DATABASE")
    shell.use(text.strip("`"))


def _at(shell: Shell, text: str) -> None:
    _require_no_transaction(shell)
    if not text:
        raise CommandError(
            "usage: :at TRANSACTION|TIME|now, with a time such as 2026-12-29T14:02:00Z"
        )
    shell.set_as_of(None if text == "now" else text)
    if shell.as_of is not None:
        shell.print_message(
            f"Statements read the graph as of {text}, and cannot write. Use :at now to return to the current state."
        )


def _changes(shell: Shell, text: str) -> None:
    if text and not (text.isascii() and text.isdigit()):
        raise CommandError("usage: :changes [TRANSACTION]")
    shell.print_query(_CHANGES if text else _TRANSACTIONS, {"number": int(text or 0)})


def _source(shell: Shell, text: str) -> None:
    words = shlex.split(text)
    if len(words) != 1:
        raise CommandError("usage: :source FILE")
    try:
        source = Path(words[0]).expanduser().read_bytes().decode()
    except (OSError, UnicodeDecodeError) as error:
        raise CommandError(f"{words[0]}: {error}") from None
    shell.run_text(source, words[0])


def _format(shell: Shell, text: str) -> None:
    if text not in FORMATS:
        raise CommandError(f"usage: :format {'|'.join(FORMATS)} (currently {shell.format})")
    shell.format = text


def _history(shell: Shell, text: str) -> None:
    if text not in ("", "clear"):
        raise CommandError("usage: :history, or :history clear")
    if shell.history is None:
        raise CommandError("history needs a terminal with line editing")
    if text == "clear":
        shell.history.clear()
        return
    entries = shell.history.entries()
    for number, entry in enumerate(entries, 1):
        shell.print_line(f"{number:>5}  {entry}")


def _local_read(client: Client, query: str, database: str | None) -> list[str]:
    """Read one column from the connected member, which needs no quorum for that."""
    with client.session(default_access_mode="READ", database=database) as session:
        return session.run(Query(query, {"samyama.read": "stale"})).value()


def _status(shell: Shell, _: str) -> None:
    shell.print_line(f"connected to {shell.location()}")
    shell.print_line(f"database {shell.database_name()}, parameters {len(shell.parameters)}")
    if shell.as_of is not None:
        shell.print_line(f"as of {shell.as_of}")
        return
    is_open = shell.transaction is not None
    shell.print_line(f"transaction {'open' if is_open else 'none'}")
    if not is_open and isinstance(shell.connection, Client):
        leaders = _local_read(shell.connection, _LEADER, shell.database)
        shell.print_line(f"leader {leaders[0] if leaders else 'unknown'}")
        shell.print_query("SHOW SERVERS YIELD name, address, state, health")


def _schema(shell: Shell, _: str) -> None:
    shell.print_query(
        "SHOW INDEXES YIELD name, type, entityType, labelsOrTypes, properties, owningConstraint"
    )
    shell.print_query("SHOW CONSTRAINTS YIELD name, type, entityType, labelsOrTypes, properties")


def _graph(shell: Shell, _: str) -> None:
    """Open the last read-only statement in the console.

    Writes and parameters are omitted: they may contain passwords, which would end up in the browser's
    history.
    """
    if not isinstance(shell.connection, Client):
        raise CommandError("only a server has a console; this database is embedded")
    _require_no_transaction(shell)
    if not shell.last_read:
        raise CommandError("run a query first; :graph shows the last read-only one")
    fragment = urlencode({"query": shell.last_read, "database": shell.database_name()})
    [http], server = (
        _local_read(shell.connection, _CONSOLE, SYSTEM_DATABASE),
        shell.connection._address,
    )
    scheme = "http" if server.verify is None else "https"
    address = f"{scheme}://{server.reachable(http)}/console/#{fragment}"
    shell.print_line(address)
    has_desktop = sys.platform != "linux" or {"DISPLAY", "WAYLAND_DISPLAY"} & os.environ.keys()
    if shell.console.is_terminal and has_desktop:
        webbrowser.open(address)


def _exit(_shell: Shell, _: str) -> None:
    raise ExitShell


COMMANDS = {
    ":help": Command(_help, "", "this list"),
    ":auto": Command(_auto, "STATEMENT", "run an auto-commit statement"),
    ":begin": Command(_begin, "", "begin a transaction"),
    ":commit": Command(_commit, "", "commit it"),
    ":rollback": Command(_rollback, "", "roll it back"),
    ":isolation": Command(_isolation, "LEVEL", "serializable, snapshot or default, from now on"),
    ":param": Command(_param, "name => expression", "set a parameter, used as $name"),
    ":params": Command(_params, "[clear]", "list the parameters, or clear them"),
    ":use": Command(_use, "DATABASE", "switch databases"),
    ":at": Command(_at, "TRANSACTION|TIME|now", "run time-travel queries"),
    ":changes": Command(
        _changes, "[TRANSACTION]", "list recent transactions, or the changes of one"
    ),
    ":source": Command(_source, "FILE", "run the statements in a file"),
    ":format": Command(_format, "|".join(FORMATS), "set the output format"),
    ":schema": Command(_schema, "", "indexes and constraints"),
    ":graph": Command(_graph, "", "visualize the last query in the console"),
    ":status": Command(_status, "", "show the connection status"),
    ":history": Command(_history, "[clear]", "show or clear the input history"),
    ":exit": Command(_exit, "", "exit the shell"),
    ":quit": Command(_exit, "", "same as :exit"),
}

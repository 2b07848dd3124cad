"""The ``samyama`` command itself: the group that contains all subcommands."""

from __future__ import annotations

import importlib
import sys
import traceback
from typing import Any

import click

from samyama import _core
from samyama._base.escaping import printable
from samyama._base.exit_codes import Exit
from samyama._cli.output import echo

__all__ = ["main"]

#: Maps each command to its module in this package, followed by ``:NAME`` if it is not called
#: `command` there.
COMMANDS = {
    "server": "server",
    "cluster": "cluster",
    "config": "config_command",
    "bench": "bench",
    "demo": "demo.command",
    "shell": "shell.command",
    "metrics": "metrics",
    "backup": "backup:backup",
    "restore": "backup:restore",
    "archive": "archive",
    "history": "history",
    "changes": "changes",
    "dump": "logical_backup:dump",
    "export": "export_command",
    "import": "import_command",
    "migrate": "migrate",
    "log": "log",
    "snapshot": "snapshot",
}


class _Lazy(click.Group):
    """Imports a command's module only when the command is used, so that the others start faster."""

    def list_commands(self, _: click.Context) -> list[str]:
        return sorted(COMMANDS)

    def get_command(self, _: click.Context, name: str) -> click.Command | None:
        if name not in COMMANDS:
            return None
        place, _colon, attribute = COMMANDS[name].partition(":")
        module = importlib.import_module(f"samyama._cli.{place}")
        command: click.Command = getattr(module, attribute or "command")
        return command

    def invoke(self, context: click.Context) -> Any:
        """Escape the messages that click prints itself."""
        try:
            return super().invoke(context)
        except click.UsageError as error:
            if printable(error.message) == error.message:
                raise
            raise click.UsageError(printable(error.format_message()), error.ctx) from None

    def main(self, *args: Any, **kwargs: Any) -> Any:
        """Run the command as click does, and give unexpected exceptions an exit code of their own.

        An error of the operating system, such as a file that may not be read or a full disk, exits
        with ``REFUSED``. Any other exception is a bug.
        """
        try:
            return super().main(*args, **kwargs)
        except Exception as error:
            if isinstance(error, OSError) and error.strerror:
                what = f"{error.filename}: " if error.filename is not None else ""
                echo(f"samyama: {what}{error.strerror}", err=True)
                sys.exit(Exit.REFUSED)
            echo(traceback.format_exc(), err=True, nl=False)
            echo(
                "samyama: this is a bug; please report it with the lines above and the command",
                err=True,
            )
            sys.exit(Exit.BUG)


@click.group(cls=_Lazy, context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(package_name="samyama-db", prog_name="samyama")
@click.pass_context
def main(context: click.Context) -> None:
    """Samyama: a graph database that stays up, answers correctly and speaks to every Neo4j driver."""
    if (
        context.invoked_subcommand in ("server", "bench", "import", "migrate", "demo")
        and not _core.is_optimized()
    ):
        echo(
            "This engine is not optimised, and many times slower. `make engine` builds the fast one.",
            err=True,
        )

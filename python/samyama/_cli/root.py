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
from samyama._cli.failures import describe, exit_code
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
        """Run a command, and turn any exception into a message and an exit code."""
        try:
            return super().invoke(context)
        except click.UsageError as error:
            if printable(error.message) == error.message:
                raise
            raise click.UsageError(printable(error.format_message()), error.ctx) from None
        except (click.ClickException, click.Abort, click.exceptions.Exit, BrokenPipeError):
            raise
        except (Exception, KeyboardInterrupt) as error:
            code, message = exit_code(error), describe(error)
            if code is Exit.BUG:
                echo(traceback.format_exc(), err=True, nl=False)
                message = "this is a bug; please report it with the lines above and the command"
            echo(f"samyama {context.invoked_subcommand}: {message}", err=True)
            sys.exit(code)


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

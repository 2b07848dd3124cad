"""The root ``samyama`` command."""

import importlib
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import click

from samyama import _core
from samyama._base.escaping import printable
from samyama._cli.failures import report
from samyama._cli.output import echo

__all__ = ["main"]

#: The sections of ``--help``. Each command maps to ``MODULE``, or ``MODULE:NAME`` if it is not called `command`.
_SECTIONS = {
    "Run and query": {"server": "server", "shell": "shell.command", "demo": "demo.command"},
    "Administer": {
        "cluster": "cluster",
        "config": "config_command",
        "metrics": "metrics",
        "bench": "bench",
    },
    "Back up and restore": {
        "backup": "backup:backup",
        "restore": "backup:restore",
        "archive": "archive",
        "history": "history",
    },
    "Move data": {
        "import": "import_command",
        "export": "export_command",
        "dump": "logical_backup:dump",
        "migrate": "migrate",
        "changes": "changes",
    },
    "Inspect data files": {"log": "log", "snapshot": "snapshot"},
}
_COMMANDS = {name: path for section in _SECTIONS.values() for name, path in section.items()}


class _Root(click.Group):
    """Imports commands lazily, for a faster start."""

    def list_commands(self, _: click.Context) -> list[str]:
        return list(_COMMANDS)

    def get_command(self, _: click.Context, name: str) -> click.Command | None:
        return _load(name) if name in _COMMANDS else None

    def format_commands(self, _: click.Context, formatter: click.HelpFormatter) -> None:
        width = max(map(len, _COMMANDS))
        for title, names in _SECTIONS.items():
            with formatter.section(title):
                formatter.write_dl(
                    [
                        (name.ljust(width), _load(name).get_short_help_str(sys.maxsize))
                        for name in names
                    ]
                )

    def invoke(self, context: click.Context) -> Any:
        """Run a command, and turn any exception into a message and an exit code."""
        try:
            return super().invoke(context)
        except click.UsageError as error:
            if printable(error.message) == error.message:
                raise
            raise click.UsageError(printable(error.format_message()), error.ctx) from None
        except click.ClickException, click.Abort, click.exceptions.Exit, BrokenPipeError:
            raise
        except (Exception, KeyboardInterrupt) as error:
            sys.exit(report(context.invoked_subcommand, error))


@contextmanager
def _interruptible() -> Iterator[None]:
    """Treat SIGTERM and SIGHUP like Ctrl-C, so that cleanup runs. Under ``nohup``, SIGHUP stays ignored."""
    handlers = {
        number: signal.signal(number, signal.default_int_handler)
        for number in (signal.SIGTERM, signal.SIGHUP)
        if signal.getsignal(number) is not signal.SIG_IGN
    }
    try:
        yield
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)


def _load(name: str) -> click.Command:
    module, _, attribute = _COMMANDS[name].partition(":")
    command: click.Command = getattr(
        importlib.import_module(f"samyama._cli.{module}"), attribute or "command"
    )
    return command


@click.group(cls=_Root, context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(package_name="samyama-db", prog_name="samyama")
@click.pass_context
def main(context: click.Context) -> None:
    """Samyama: a highly available graph database, compatible with Neo4j drivers."""
    # In the shell, Ctrl-C only cancels a statement. The server and the demo have their own shutdown.
    if context.invoked_subcommand not in _SECTIONS["Run and query"]:
        context.with_resource(_interruptible())
    if (
        context.invoked_subcommand in ("server", "bench", "import", "migrate", "demo")
        and not _core.is_optimized()
    ):
        echo(
            "This engine is not optimised, and many times slower. `make engine` builds the fast one.",
            err=True,
        )

"""The options ``--user`` and ``--password-file`` of all commands that talk to a server."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

import click

from samyama._client import credentials as _credentials
from samyama._client.credentials import PASSWORD_VARIABLE, USER_DEFAULT, USER_VARIABLE, Credentials

__all__ = ["credentials_options"]

F = TypeVar("F", bound=Callable[..., Any])

_FILE = "samyama.password_file"


def credentials_options(function: F) -> F:
    """Add the options to a command. They take effect for the whole process, and the command gets no argument."""
    function = click.option(
        "--password-file",
        type=click.Path(exists=True, dir_okay=False, path_type=Path),
        expose_value=False,
        is_eager=True,  # It is read before --user.
        callback=_note_file,
        help=f"The first line is the password (default: {PASSWORD_VARIABLE}, or else you are asked).",
    )(function)
    return click.option(
        "--user",
        expose_value=False,
        callback=_log_on,
        help=f"Log on as this user (default: {USER_VARIABLE}, or else {USER_DEFAULT} if there is a password).",
    )(function)


def _note_file(context: click.Context, _: click.Parameter, file: Path | None) -> None:
    context.meta[_FILE] = file


def _log_on(context: click.Context, _: click.Parameter, user: str | None) -> None:
    file: Path | None = context.meta.get(_FILE)
    if user is None and file is None:
        return
    name = user or os.environ.get(USER_VARIABLE, USER_DEFAULT)
    _credentials.use(Credentials(name, _password(name, file)))


def _password(user: str, file: Path | None) -> str:
    if file is not None:
        return file.read_text("utf-8").partition("\n")[0].rstrip("\r")
    if (password := os.environ.get(PASSWORD_VARIABLE)) is not None:
        return password
    if not sys.stderr.isatty():
        raise click.UsageError(
            f"there is no password for {user}: set {PASSWORD_VARIABLE} or give --password-file"
        )
    asked: str = click.prompt(f"Password of {user}", hide_input=True, err=True)
    return asked

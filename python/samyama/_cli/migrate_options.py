"""The options of ``samyama migrate`` that name its two sides. Each side has credentials of its own."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

import click
from click.core import ParameterSource

from samyama._cli.addresses import ca_option
from samyama._cli.credentials import credentials_options
from samyama._client.credentials import USER_DEFAULT, Credentials
from samyama._client.remote import Address, Logon
from samyama._transfer.migrate.endpoint import SOURCE, Endpoint
from samyama._transfer.migrate.plan import Choices

__all__ = [
    "check_target",
    "choice_options",
    "choices_of",
    "refuse_given",
    "source_of",
    "source_options",
    "target_options",
]

F = TypeVar("F", bound=Callable[..., Any])

#: These are the variables of cypher-shell.
USER_VARIABLE, PASSWORD_VARIABLE = "NEO4J_USERNAME", "NEO4J_PASSWORD"
_FILE = click.Path(exists=True, dir_okay=False, path_type=Path)


def _options(*options: Callable[[Any], Any]) -> Callable[[F], F]:
    def add(function: F) -> F:
        for option in reversed(options):
            function = option(function)
        return function

    return add


source_options: Callable[[Any], Any] = _options(
    click.option("--source-database", help="The database of Neo4j (default: the home database)."),
    click.option(
        "--source-user",
        help=f"Log on to Neo4j as this user (default: {USER_VARIABLE}, or else {USER_DEFAULT}).",
    ),
    click.option(
        "--source-password-file",
        type=_FILE,
        help=f"The first line is the password for Neo4j (default: {PASSWORD_VARIABLE}, or else you are asked).",
    ),
    click.option(
        "--source-ca",
        type=_FILE,
        help="PEM: the authority of Neo4j's certificate (default: those of the system).",
    ),
)

choice_options: Callable[[Any], Any] = _options(
    click.option(
        "--skip",
        multiple=True,
        metavar="NAME",
        help="Leave out this index or constraint. Can be repeated.",
    ),
    click.option("--skip-roles", is_flag=True, help="Copy no roles and privileges."),
    click.option("--role-prefix", help="Put this before the name of each copied role."),
)

target_options: Callable[[Any], Any] = _options(
    click.option("--to", required=True, help="Samyama: a data directory, or the URI of a server."),
    click.option("--database", help="With a URI: the name of the database in Samyama."),
    credentials_options,
    ca_option,
)


def refuse_given(names: tuple[str, ...], reason: str) -> None:
    """Raise UsageError if the command line has one of these options, which would have no effect."""
    context = click.get_current_context()
    for name in names:
        if context.get_parameter_source(name) is ParameterSource.COMMANDLINE:
            raise click.UsageError(f"--{name.replace('_', '-')} {reason}")


def _address(uri: str) -> Address:
    try:
        return Address.parse(uri)
    except ValueError as error:
        raise click.UsageError(str(error)) from None


def check_target(to: str, database: str | None) -> None:
    if ("://" in to) != (database is not None):
        raise click.UsageError(
            "give --to a URI together with --database, or a directory without it"
        )
    if database is None:
        refuse_given(("user", "password_file", "ca", "timeout_s"), "needs a URI behind --to")
    elif not _address(to).verify:
        refuse_given(("ca",), "needs neo4j+s:// or bolt+s:// behind --to")


def choices_of(options: dict[str, Any]) -> Choices:
    if options["skip_roles"]:
        refuse_given(("role_prefix",), "has no effect with --skip-roles")
    return Choices(options["skip"], options["skip_roles"], options["role_prefix"] or "")


def source_of(uri: str, options: dict[str, Any]) -> Endpoint:
    """Return the source. It never gets the credentials of the target."""
    if not _address(uri).verify:
        refuse_given(("source_ca",), "needs a source with neo4j+s:// or bolt+s://")
    credentials = _credentials(options["source_user"], options["source_password_file"])
    authority = options["source_ca"] and str(options["source_ca"])
    logon = Logon(credentials, authority)
    return Endpoint.remote(SOURCE, uri, options["source_database"], logon)


def _credentials(user: str | None, file: Path | None) -> Credentials | None:
    user = user or os.environ.get(USER_VARIABLE)
    password = os.environ.get(PASSWORD_VARIABLE)
    if file is not None:
        password = file.read_text("utf-8").partition("\n")[0].rstrip("\r")
    elif password is None and user is not None:
        if not sys.stderr.isatty():
            raise click.UsageError(
                f"there is no password for {user}: set {PASSWORD_VARIABLE} or give --source-password-file"
            )
        password = click.prompt(f"Password of {user} in Neo4j", hide_input=True, err=True)
    return None if password is None else Credentials(user or USER_DEFAULT, password)

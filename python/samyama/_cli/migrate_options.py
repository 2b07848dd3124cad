"""The source and target options of ``samyama migrate``. Each side has its own credentials."""

import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import click

from samyama._cli.connection import login_options, read_password, reject_options, usage_errors
from samyama._client.address import Address
from samyama._client.client import Client
from samyama._client.login import DEFAULT_USER, Login
from samyama._transfer.migrate.endpoint import SOURCE, Endpoint
from samyama._transfer.migrate.plan import MigrationConfig

__all__ = ["plan_options", "read_config", "open_source", "source_options", "target_options"]


#: The same variables as in cypher-shell.
USER_VARIABLE, PASSWORD_VARIABLE = "NEO4J_USERNAME", "NEO4J_PASSWORD"
_FILE = click.Path(exists=True, dir_okay=False, path_type=Path)


def _options[F: Callable[..., Any]](*options: Callable[[Any], Any]) -> Callable[[F], F]:
    def add(function: F) -> F:
        for option in reversed(options):
            function = option(function)
        return function

    return add


source_options: Callable[[Any], Any] = _options(
    click.option("--source-database", help="Neo4j database (default: the home database)."),
    click.option(
        "--source-user",
        help=f"Neo4j user (default: {USER_VARIABLE}, or {DEFAULT_USER}).",
    ),
    click.option(
        "--source-password-file",
        type=_FILE,
        help=f"File with the Neo4j password (default: {PASSWORD_VARIABLE}, or a prompt).",
    ),
    click.option(
        "--source-ca",
        type=_FILE,
        help="CA certificates for Neo4j (default: the system's).",
    ),
)

plan_options: Callable[[Any], Any] = _options(
    click.option(
        "--skip",
        multiple=True,
        metavar="NAME",
        help="Skip this index or constraint. Repeatable.",
    ),
    click.option("--skip-roles", is_flag=True, help="Skip roles and privileges."),
    click.option("--role-prefix", help="Prefix for the names of copied roles."),
)

target_options: Callable[[Any], Any] = _options(
    click.option("--to", required=True, help="A cluster URI, or a data directory."),
    click.option("--database", help="Target database. Required with a URI."),
    login_options,
)


def read_config(options: dict[str, Any]) -> MigrationConfig:
    if options["skip_roles"]:
        reject_options(("role_prefix",), "has no effect with --skip-roles")
    return MigrationConfig(options["skip"], options["skip_roles"], options["role_prefix"] or "")


def open_source(uri: str, options: dict[str, Any]) -> Endpoint:
    """Return the source. It never gets the credentials of the target."""
    with usage_errors():
        Address.parse(uri).check_ca(options["source_ca"], "--source-ca")
    user = options["source_user"] or os.environ.get(USER_VARIABLE)
    password = read_password(
        user, options["source_password_file"], PASSWORD_VARIABLE, "--source-password-file"
    )
    auth = None if password is None else (user or DEFAULT_USER, password)
    login = Login(auth, options["source_ca"] and str(options["source_ca"]))
    client = click.get_current_context().with_resource(
        Client(uri, login, program="samyama-migrate", fails_over_early=False)
    )
    return Endpoint(SOURCE, client, options["source_database"])

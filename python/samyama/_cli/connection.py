"""The connection options that remote commands share, and the client that they configure."""

import os
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

from samyama._client.address import Address
from samyama._client.client import Client
from samyama._client.login import CA_VARIABLE, DEFAULT_USER, PASSWORD_VARIABLE, USER_VARIABLE, Login
from samyama._client.retry import DEFAULT_RETRY, RetryPolicy

__all__ = [
    "DEFAULT_URI",
    "URI_VARIABLE",
    "check_ca",
    "check_local",
    "cluster_options",
    "connect",
    "current_login",
    "http_addresses",
    "login_options",
    "read_password",
    "reject_options",
    "server_options",
    "usage_errors",
]


URI_VARIABLE, DEFAULT_URI = "SAMYAMA_URI", "bolt://127.0.0.1:7687"
HTTP_VARIABLE, DEFAULT_HTTP = "SAMYAMA_HTTP", "127.0.0.1:7474"


def login_options[F: Callable[..., Any]](function: F) -> F:
    """Add ``--user``, ``--password-file`` and ``--ca``, which :func:`current_login` reads."""

    def store(context: click.Context, option: click.Parameter, value: str | None) -> None:
        context.meta[option.opts[0]] = value

    file = click.Path(exists=True, dir_okay=False)
    for name, kind, help in (
        ("--ca", file, f"CA certificates in PEM format (default: {CA_VARIABLE}, or the system's)."),
        (
            "--password-file",
            file,
            f"Read the password from this file (default: {PASSWORD_VARIABLE}, or a prompt).",
        ),
        ("--user", click.STRING, f"User name (default: {USER_VARIABLE}, or {DEFAULT_USER})."),
    ):
        function = click.option(name, type=kind, expose_value=False, callback=store, help=help)(
            function
        )
    return function


def server_options[F: Callable[..., Any]](function: F) -> F:
    """Add the optional argument ``uri`` and the login options."""
    return click.argument("uri", required=False, envvar=URI_VARIABLE)(login_options(function))


def cluster_options[F: Callable[..., Any]](function: F) -> F:
    """Add the argument ``addresses`` (HTTP) and the login options."""
    argument = click.argument("addresses", nargs=-1, metavar="[HOST:PORT]...", envvar=HTTP_VARIABLE)
    return argument(login_options(function))


def http_addresses(addresses: tuple[str, ...]) -> tuple[str, ...]:
    addresses = addresses or (DEFAULT_HTTP,)
    for address in addresses:
        check_ca(address)
    return addresses


def check_ca(http_address: str) -> None:
    """Reject ``--ca`` if it would not be used, because the user then expects TLS to protect the password."""
    if not http_address.startswith("https://"):
        reject_options(("ca",), f"needs addresses that begin with https://, got {http_address}")


def current_login() -> Login:
    """Return the running command's login. Prompts for the password at most once."""
    meta = click.get_current_context().meta
    if "login" not in meta:
        password = read_password(
            meta["--user"], meta["--password-file"], PASSWORD_VARIABLE, "--password-file"
        )
        meta["login"] = Login.resolve(meta["--user"], password, meta["--ca"])
    login: Login = meta["login"]
    return login


def read_password(
    user: str | None, file: str | Path | None, variable: str, option: str
) -> str | None:
    """Read a password from the first line of ``file``, the environment, or, if a user is named, a prompt."""
    if file is not None:
        return Path(file).read_text("utf-8").partition("\n")[0].rstrip("\r")
    if variable in os.environ or user is None:
        return os.environ.get(variable)
    if not sys.stderr.isatty():
        raise click.UsageError(f"no password for {user}: set {variable} or use {option}")
    return str(click.prompt(f"Password for {user} ({variable})", hide_input=True, err=True))


def connect(
    uri: str | None, timeout_s: float = DEFAULT_RETRY.timeout_s, *, scans: bool = False
) -> Client:
    """Connect for the duration of the running command. A short ``timeout_s`` also limits retries."""
    context, uri = click.get_current_context(), uri or DEFAULT_URI
    with usage_errors():
        Address.parse(uri).check_ca(context.meta["--ca"], "--ca")
    retry = RetryPolicy(min(timeout_s, DEFAULT_RETRY.timeout_s))
    program = f"samyama-{context.find_root().invoked_subcommand}"
    client = context.with_resource(
        Client(uri, current_login(), retry=retry, program=program, fails_over_early=not scans)
    )
    client.server_address()
    return client


def check_local() -> None:
    """Reject the connection options of a command that works on local files."""
    if click.get_current_context().get_parameter_source("uri") is ParameterSource.COMMANDLINE:
        raise click.UsageError("specify a URI or --path, not both")
    reject_options(("user", "password_file", "ca"), "needs a URI")


def reject_options(names: tuple[str, ...], reason: str) -> None:
    """Raise UsageError if one of these options was given, because it would have no effect."""
    context = click.get_current_context()
    for option in context.command.params:
        if (
            option.name in names
            and context.get_parameter_source(option.name) is ParameterSource.COMMANDLINE
        ):
            raise click.UsageError(f"{option.opts[0]} {reason}")


@contextmanager
def usage_errors() -> Iterator[None]:
    """Report a ValueError as invalid usage."""
    try:
        yield
    except ValueError as error:
        raise click.UsageError(str(error)) from None

"""The addresses that commands use if none is given: from environment variables, or else on this machine."""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import Any, TypeVar

import click

from samyama._cli.credentials import credentials_options
from samyama._client.authority import CA_VARIABLE

__all__ = [
    "HTTP_DEFAULT",
    "HTTP_VARIABLE",
    "URI_DEFAULT",
    "URI_VARIABLE",
    "ca_option",
    "cluster_options",
    "is_by_default",
]

F = TypeVar("F", bound=Callable[..., Any])

URI_DEFAULT = "bolt://127.0.0.1:7687"
HTTP_DEFAULT = "127.0.0.1:7474"

#: Names the variable with a Bolt URI, for ``shell``, ``backup`` and ``dump``.
URI_VARIABLE = "SAMYAMA_URI"
#: Names the variable with HTTP addresses, separated by blanks, for ``cluster``.
HTTP_VARIABLE = "SAMYAMA_HTTP"


def ca_option(function: F) -> F:
    """Add ``--ca FILE`` to a command. The file is used by every connection that the command makes."""

    def note(_: click.Context, __: click.Parameter, file: str | None) -> None:
        if file is not None:
            os.environ[CA_VARIABLE] = file

    return click.option(
        "--ca",
        type=click.Path(exists=True, dir_okay=False),
        callback=note,
        expose_value=False,
        help=f"PEM: the authority of the servers' certificates (default: {CA_VARIABLE}, else those of the system).",
    )(function)


def cluster_options(function: F) -> F:
    """Add the HTTP addresses of a cluster to a command, as ``addresses``, with ``--ca`` and the credentials."""
    argument = click.argument("addresses", nargs=-1, metavar="[HOST:PORT]...", envvar=HTTP_VARIABLE)
    return argument(ca_option(credentials_options(function)))


def is_by_default(uri: str) -> bool:
    """Return True if the URI comes from the environment and not from the user, so that ``--path`` may override it."""
    return uri == os.environ.get(URI_VARIABLE)

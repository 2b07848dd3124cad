"""The user name and password with which the project's own commands log on, over Bolt and HTTP."""

from __future__ import annotations

import os
from typing import NamedTuple

__all__ = [
    "PASSWORD_VARIABLE",
    "USER_DEFAULT",
    "USER_VARIABLE",
    "Credentials",
    "current",
    "default_user",
    "use",
]

USER_VARIABLE = "SAMYAMA_USER"
PASSWORD_VARIABLE = "SAMYAMA_PASSWORD"
#: The name of the first user of every cluster.
USER_DEFAULT = "neo4j"


class Credentials(NamedTuple):
    """A user name with its password."""

    user: str
    password: str


_chosen: list[Credentials] = []


def use(credentials: Credentials) -> None:
    """Log on with these credentials from now on, in the whole process."""
    _chosen[:] = [credentials]


def current() -> Credentials | None:
    """Return the credentials of :func:`use`, or else those in the environment. None means to log on as nobody."""
    if _chosen:
        return _chosen[0]
    password = os.environ.get(PASSWORD_VARIABLE)
    if password is None:
        return None
    return Credentials(default_user(), password)


def default_user() -> str:
    """Return the user for a password that comes without a name."""
    return os.environ.get(USER_VARIABLE, USER_DEFAULT)

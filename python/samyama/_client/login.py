"""The credentials and CA that a client uses, for both Bolt and HTTP."""

import os
from dataclasses import dataclass, field

__all__ = ["CA_VARIABLE", "DEFAULT_USER", "PASSWORD_VARIABLE", "USER_VARIABLE", "Login"]

USER_VARIABLE = "SAMYAMA_USER"
PASSWORD_VARIABLE = "SAMYAMA_PASSWORD"
CA_VARIABLE = "SAMYAMA_CA"
DEFAULT_USER = "neo4j"


@dataclass(frozen=True)
class Login:
    #: User name and password. None connects without authentication.
    auth: tuple[str, str] | None = field(default=None, repr=False)
    #: A PEM file of CA certificates. None uses the system's trust store.
    ca: str | None = None

    @classmethod
    def resolve(
        cls, user: str | None = None, password: str | None = None, ca: str | None = None
    ) -> Login:
        """Take whatever is missing from the environment. Raises: ValueError: ``user`` has no password."""
        ca = ca or os.environ.get(CA_VARIABLE) or None
        if password is None:
            password = os.environ.get(PASSWORD_VARIABLE)
        if password is not None:
            return cls((user or os.environ.get(USER_VARIABLE, DEFAULT_USER), password), ca)
        if user is not None:
            raise ValueError(f"{user} has no password: pass `password` or set {PASSWORD_VARIABLE}")
        return cls(None, ca)

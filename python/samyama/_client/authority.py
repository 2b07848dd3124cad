"""The authority that must have signed the certificates of servers, for every connection of this process.

It stands in the environment variable ``SAMYAMA_CA``, or is given as ``--ca FILE``. Without either, the
authorities that the system trusts are used. One place is enough, because a command talks to one cluster.
"""

from __future__ import annotations

import os
import ssl

__all__ = ["CA_VARIABLE", "authority_file", "client_context"]

CA_VARIABLE = "SAMYAMA_CA"


def authority_file() -> str | None:
    """Return the PEM file with the authority, or None for those that the system trusts."""
    return os.environ.get(CA_VARIABLE) or None


def client_context(*, verifies: bool = True) -> ssl.SSLContext:
    """Return the settings for HTTPS requests. Raises: ValueError: the file cannot be used; the message names it."""
    if not verifies:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        return context
    file = authority_file()
    try:
        return ssl.create_default_context(cafile=file)
    except OSError as error:
        raise ValueError(f"{file}: no certificates can be read from it: {error}") from None

"""Converts addresses for the ``socket`` module."""

__all__ = ["socket_address"]


def socket_address(address: str) -> tuple[str, int]:
    """Split ``host:port`` or ``[IPv6]:port``. Raises: ValueError: the port is not a number."""
    host, _, port = address.rpartition(":")
    return host.strip("[]"), int(port)

"""Parses Bolt URIs."""

from dataclasses import dataclass
from urllib.parse import urlsplit

__all__ = ["Address"]

_DEFAULT_PORT = 7687
_VERIFY_BY_SUFFIX = {"": None, "+s": True, "+ssc": False}


@dataclass(frozen=True)
class Address:
    #: Each as ``host:port``.
    servers: tuple[str, ...]
    #: Whether the client may connect to other members of the cluster.
    routed: bool
    #: Whether to verify the server's certificate. None means no TLS.
    verify: bool | None = None

    @classmethod
    def parse(cls, uri: str) -> Address:
        """Parse ``bolt://host:port``, ``host:port``, or ``neo4j://`` with one or more hosts.

        As in Neo4j's drivers, the scheme suffix ``+s`` means TLS, and ``+ssc`` TLS without verification.

        Raises: ValueError: the URI is invalid.

        Example:
            >>> Address.parse("neo4j+s://10.0.0.1,10.0.0.2:7697")
            Address(servers=('10.0.0.1:7687', '10.0.0.2:7697'), routed=True, verify=True)
        """
        scheme, separator, rest = uri.partition("://")
        if not separator:
            scheme, rest = "bolt", uri
        if "@" in rest:
            # Do not echo the URI: it may contain a password.
            raise ValueError("a URI must not contain credentials: pass them separately")
        protocol, plus, suffix = scheme.partition("+")
        if protocol not in ("bolt", "neo4j") or plus + suffix not in _VERIFY_BY_SUFFIX:
            raise ValueError(
                f"{uri}: expected neo4j:// or bolt://, or for TLS neo4j+s:// or bolt+s://"
            )
        servers = tuple(_server(uri, text) for text in rest.removesuffix("/").split(","))
        if protocol == "bolt" and len(servers) > 1:
            raise ValueError(f"{uri}: bolt:// takes one server; use neo4j:// for several")
        return cls(servers, protocol == "neo4j", _VERIFY_BY_SUFFIX[plus + suffix])

    def check_ca(self, ca: object, option: str = "`ca`") -> None:
        """Raise ValueError if a CA is given but would not be used."""
        if ca is not None and not self.verify:
            raise ValueError(f"{option} needs a URI that begins with neo4j+s:// or bolt+s://")

    def reachable(self, advertised: str | None) -> str:
        """Replace a wildcard host in a member's address with the host of the URI."""
        host, _, port = (advertised or "").rpartition(":")
        if host in ("0.0.0.0", "[::]"):
            host = self.servers[0].rpartition(":")[0]
        return f"{host}:{port}"


def _server(uri: str, text: str) -> str:
    parts = urlsplit(f"//{text}")
    if parts.path or parts.query or parts.fragment:
        raise ValueError(f"{uri}: a URI must not have a path, query or fragment")
    try:
        port = parts.port
    except ValueError as error:
        raise ValueError(f"{uri}: {error}") from None
    if not parts.hostname:
        raise ValueError(f"{uri}: the host is missing")
    host = f"[{parts.hostname}]" if ":" in parts.hostname else parts.hostname
    return f"{host}:{port or _DEFAULT_PORT}"

"""Validates rules that the schema cannot express, mainly those involving several settings."""

import string
from collections.abc import Iterator
from urllib.parse import urlsplit

import msgspec

from samyama._engine.config.schema import Oidc, Settings

__all__ = ["find_violations"]

CLUSTER_SIZES = (1, 3, 5, 7)
PORT_MAX = 65_535
#: The engine stores integers in 64 bits.
NUMBER_MAX = (1 << 63) - 1
CLUSTER_ID_DIGITS = 32


def find_violations(settings: Settings) -> Iterator[str]:
    """Yield a message for each violated rule, with the key and the expected value.

    If this yields nothing, the engine accepts the settings.
    """
    yield from _numbers(settings)
    yield from _timeouts(settings)
    yield from _addresses(settings)
    yield from _cluster(settings)
    for address in settings.load.csv_web_allowed:
        if not _is_web(address):
            yield (
                f"load.csv_web_allowed: expected a URL such as https://data.example.org/exports/, got `{address}`"
            )
    for origin in settings.security.web_origins:
        if origin not in ("*", "null") and not _is_origin(origin):
            yield (
                f"security.web_origins: expected an origin such as https://example.com, got `{origin}`"
            )
    if bool(settings.tls.certificate_file) != bool(settings.tls.key_file):
        yield "tls.certificate_file and tls.key_file must be set together"
    tls = settings.tls
    if tls.peers != "off" and not (tls.certificate_file and tls.ca_file):
        yield (
            f"tls.peers = {tls.peers}: this needs tls.certificate_file, tls.key_file and tls.ca_file"
        )
    yield from _peers(settings)
    yield from _exposure(settings)
    yield from _tokens(settings)


def _tokens(settings: Settings) -> Iterator[str]:
    """Check that the accepted tokens are fully specified and that keys are fetched securely."""
    oidc = settings.oidc
    if oidc == Oidc():
        return
    if not oidc.issuer or not oidc.audience:
        yield (
            "oidc.issuer and oidc.audience must be set together, or tokens for other services would be accepted"
        )
    if bool(oidc.keys_file) == bool(oidc.keys_url):
        yield "oidc.keys_file or oidc.keys_url: set one of them, so that tokens can be checked"
    if oidc.keys_url and not (_is_web(oidc.keys_url) and oidc.keys_url.startswith("https://")):
        yield (
            f"oidc.keys_url: expected an HTTPS URL such as https://login.example.org/keys, got `{oidc.keys_url}`"
        )
    if bool(oidc.groups_claim) != bool(oidc.group_roles):
        yield "oidc.groups_claim and oidc.group_roles must be set together"


def _exposure(settings: Settings) -> Iterator[str]:
    """Check that a node reachable from other machines uses authentication and encryption."""
    risks = []
    if settings.security.authentication == "off":
        risks.append("security.authentication is off, so anyone could read and change the database")
    if not settings.tls.certificate_file or settings.tls.clients == "off":
        risks.append(
            "there is no TLS (tls.certificate_file), so passwords and data could be intercepted"
        )
    for name in ("bolt", "http"):
        address = getattr(settings.listen, name)
        if risks and not _is_loopback(address) and not settings.listen.insecure:
            yield (
                f"listen.{name} = {address}: other machines can reach this address, and {', and '.join(risks)};"
                " set listen.insecure = true to allow this"
            )


def _peers(settings: Settings) -> Iterator[str]:
    cluster, address = settings.cluster, settings.listen.peer
    if _is_loopback(address) or settings.listen.insecure:
        return
    if not cluster.secret_file:
        yield (
            f"listen.peer = {address}: without a secret anyone who can reach this address can take the cluster over;"
            " set cluster.secret_file to a file with the same secret on all nodes"
            " (`head -c 32 /dev/urandom | base64`), or listen.insecure = true to allow this"
        )
    elif cluster.allow_unauthenticated_peers:
        yield (
            f"listen.peer = {address}: cluster.allow_unauthenticated_peers = true admits anyone who can reach this"
            " address; set listen.insecure = true, too, for as long as that is needed"
        )


def _numbers(settings: Settings) -> Iterator[str]:
    for section in msgspec.structs.fields(settings):
        for key, value in msgspec.structs.asdict(getattr(settings, section.name)).items():
            if isinstance(value, int) and value > NUMBER_MAX:
                yield f"{section.name}.{key}: {value} is above {NUMBER_MAX}"


def _timeouts(settings: Settings) -> Iterator[str]:
    raft = settings.raft
    if raft.election_timeout_ms_min >= raft.election_timeout_ms_max:
        yield "raft.election_timeout_ms_min must be below raft.election_timeout_ms_max"
    if raft.heartbeat_interval_ms * 2 > raft.election_timeout_ms_min:
        yield (
            "raft.heartbeat_interval_ms must be at most half of raft.election_timeout_ms_min, or "
            "every lost message causes an election"
        )
    if settings.limits.commit_timeout_ms <= raft.election_timeout_ms_max:
        yield (
            "limits.commit_timeout_ms must be above raft.election_timeout_ms_max, or commits time "
            "out before a failover completes"
        )


def _addresses(settings: Settings) -> Iterator[str]:
    listen, advertise, cluster = settings.listen, settings.advertise, settings.cluster
    named = [(f"listen.{kind}", getattr(listen, kind)) for kind in ("bolt", "peer", "http")]
    # Port 0 means any free port, so several listeners may have it.
    in_use: dict[str, str] = {}
    for name, address in named:
        other = in_use.setdefault(address, name)
        if other != name and _port(address) != 0:
            yield f"{name} = {address}: already used by {other}"
    named += [(f"advertise.{kind}", getattr(advertise, kind)) for kind in ("bolt", "peer", "http")]
    named += [("cluster.join", address) for address in cluster.join]
    named += [("cluster.rejoin", address) for address in cluster.rejoin]
    named += [("cluster.dial", address) for address in cluster.dial.values()]
    for member in cluster.members:
        named += [("cluster.members", getattr(member, kind)) for kind in ("bolt", "peer", "http")]
    for name, address in named:
        if address and _port(address) > PORT_MAX:
            yield f"{name}: port {_port(address)} is above {PORT_MAX}"


def _cluster(settings: Settings) -> Iterator[str]:
    cluster = settings.cluster
    digits = cluster.id.replace("-", "")
    if cluster.id and (len(digits) != CLUSTER_ID_DIGITS or set(digits) - set(string.hexdigits)):
        yield f"cluster.id: `{cluster.id}` is not a valid cluster id; use `cluster_id` from a member's /status"
    for id in cluster.dial:
        if not id.isdecimal():
            yield f'cluster.dial: `{id}` is not a node id; write {{ 2 = "HOST:PORT" }}'
    if not cluster.members or cluster.join or cluster.id:
        return
    ids = [member.id for member in cluster.members]
    if len(set(ids)) != len(ids):
        yield "cluster.members: duplicate node id"
    if len(ids) not in CLUSTER_SIZES:
        yield (f"cluster.members: {len(ids)} members; a cluster has 1, 3, 5 or 7")
    for kind in ("peer", "bolt", "http"):
        addresses = [getattr(member, kind) for member in cluster.members]
        duplicate = next((a for a in addresses if a and addresses.count(a) > 1), None)
        if duplicate is not None:
            yield f"cluster.members: two members have the {kind} address {duplicate}"
    if settings.node.id not in ids:
        yield (
            f"cluster.members: this node's id {settings.node.id} (node.id) is not in the list;"
            " to join an existing cluster, use cluster.join (samyama server --join)"
        )


def _port(address: str) -> int:
    return int(address.rpartition(":")[2])


def _is_origin(origin: str) -> bool:
    """Whether this is a valid browser origin."""
    parts = urlsplit(origin)
    return bool(parts.scheme and parts.netloc) and origin == f"{parts.scheme}://{parts.netloc}"


def _is_web(address: str) -> bool:
    try:
        url = urlsplit(address)
        is_valid = url.scheme in ("http", "https") and bool(url.hostname) and url.port != 0
    except ValueError:
        return False
    return is_valid and url.username is None and not url.query and not url.fragment


def _is_loopback(address: str) -> bool:
    host = address.rpartition(":")[0]
    return host in ("localhost", "::1", "[::1]") or host.startswith("127.")

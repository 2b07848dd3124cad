"""Generates a new cluster's secret and CA, and each node's certificate and configuration.

All files are readable only by their owner::

    DIRECTORY/ca.pem   the CA certificate, for clients
    DIRECTORY/ca.key   the CA key; keep it off the nodes
    DIRECTORY/secret          the members' shared secret
    DIRECTORY/node-1/         samyama.toml, certificate.pem, key.pem, ca.pem, secret
"""

import base64
import secrets
import tomllib
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import msgspec

from samyama._base.directory import create_private, staged_directory
from samyama._base.sockets import socket_address
from samyama._core import make_ca, make_certificate
from samyama._engine.config.schema import Settings
from samyama._engine.config.validation import find_violations
from samyama.errors import Rejected

__all__ = ["create_cluster", "renew_certificates"]

CA_VALIDITY_DAYS = 3650
SECRET_BYTES = 32
PORTS = {"bolt": 7687, "peer": 7688, "http": 7474}

CA_CERTIFICATE, CA_KEY, SECRET = "ca.pem", "ca.key", "secret"
CERTIFICATE, KEY, CONFIGURATION = "certificate.pem", "key.pem", "samyama.toml"


def create_cluster(directory: Path, hosts: Sequence[str], days: int) -> list[Path]:
    """Create ``directory`` with the files of a cluster whose nodes are reached at these hosts.

    Args:
        directory: Must not exist.
        hosts: Names or IP addresses, one for each node.
        days: How long the nodes' certificates are valid.

    Returns: the directories of the nodes, in the order of the hosts.
    Raises: Rejected: the directory exists, or the hosts are invalid.
    """
    if directory.exists():
        raise Rejected(f"{directory} already exists")
    configurations = [_configure(id, hosts) for id in range(1, len(hosts) + 1)]
    ca = make_ca(f"Samyama cluster {directory.name}", CA_VALIDITY_DAYS)
    secret = base64.b64encode(secrets.token_bytes(SECRET_BYTES)).decode() + "\n"
    files = {CA_CERTIFICATE: ca[0], CA_KEY: ca[1], SECRET: secret}
    for id, (host, configuration) in enumerate(zip(hosts, configurations, strict=True), 1):
        certificate, key = _certify(ca, id, host, days)
        files |= {
            f"node-{id}/{CONFIGURATION}": configuration,
            f"node-{id}/{CERTIFICATE}": certificate,
            f"node-{id}/{KEY}": key,
            f"node-{id}/{CA_CERTIFICATE}": ca[0],
            f"node-{id}/{SECRET}": secret,
        }
    directory.parent.mkdir(parents=True, exist_ok=True)
    with staged_directory(directory) as temporary:
        for name, text in files.items():
            (temporary / name).parent.mkdir(0o700, exist_ok=True)
            _write(temporary / name, text)
    return [directory / f"node-{id}" for id in range(1, len(hosts) + 1)]


def renew_certificates(directory: Path, days: int) -> list[tuple[Path, str]]:
    """Issue new certificates and keys for the nodes in ``directory``, and return their directories and hosts.

    Raises: Rejected: the CA or the node configurations are missing or invalid.
    """
    try:
        ca = (
            (directory / CA_CERTIFICATE).read_text("utf-8"),
            (directory / CA_KEY).read_text("utf-8"),
        )
        nodes = sorted(directory.glob(f"node-*/{CONFIGURATION}"))
        found = [(file.parent, *_identity(file)) for file in nodes]
    except OSError as error:
        raise Rejected(f"{error.filename}: {error.strerror}") from None
    if not found:
        raise Rejected(f"{directory} has no node-*/{CONFIGURATION}")
    issued = [(node, _certify(ca, id, host, days)) for node, id, host in found]
    for node, (certificate, key) in issued:
        for name, text in ((CERTIFICATE, certificate), (KEY, key)):
            temporary = node / f"{name}.part"
            temporary.unlink(missing_ok=True)
            _write(temporary, text)
            temporary.replace(node / name)
    return [(node, host) for node, _, host in found]


def _certify(ca: tuple[str, str], id: int, host: str, days: int) -> tuple[str, str]:
    try:
        return make_certificate(ca, f"Samyama node {id}", [host], days)
    except ValueError as error:
        raise Rejected(f"cannot issue a certificate for {host}: {error}") from None


def _identity(file: Path) -> tuple[int, str]:
    """Read a node's id and host from its configuration."""
    try:
        settings = msgspec.convert(tomllib.loads(file.read_text("utf-8")), Settings)
        member = next(m for m in settings.cluster.members if m.id == settings.node.id)
    except (tomllib.TOMLDecodeError, msgspec.ValidationError) as error:
        raise Rejected(f"{file}: {error}") from None
    except StopIteration:
        raise Rejected(f"{file}: cluster.members does not contain this node") from None
    return member.id, socket_address(member.bolt)[0]


def _configure(id: int, hosts: Sequence[str]) -> str:
    """Return the text of a node's configuration.

    Raises: Rejected: a node would not start with it, for example because there are two hosts.
    """
    members = [
        {"id": number, **{kind: _address(host, port) for kind, port in PORTS.items()}}
        for number, host in enumerate(hosts, 1)
    ]
    document: dict[str, dict[str, Any]] = {
        "node": {"id": id, "data_directory": "data"},
        "listen": {kind: members[id - 1][kind] for kind in PORTS},
        "tls": {
            "certificate_file": CERTIFICATE,
            "key_file": KEY,
            "ca_file": CA_CERTIFICATE,
            "peers": "required",
        },
        "cluster": {"members": members, "secret_file": SECRET},
    }
    if any(error.startswith("listen.") for error in _config_errors(document)):
        document["listen"]["insecure"] = True
    for error in _config_errors(document):
        raise Rejected(error)
    return _render(document)


def _config_errors(document: dict[str, dict[str, Any]]) -> list[str]:
    try:
        return list(find_violations(msgspec.convert(document, Settings)))
    except msgspec.ValidationError as error:
        return [str(error)]


def _address(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _render(document: dict[str, dict[str, Any]]) -> str:
    """Return the document as TOML. The members come last, because each of them begins a section."""
    lines = [
        "# Generated by `samyama cluster create`. Paths are relative to the node's working directory.",
        "# If the address in [listen] is not local to the machine, listen on 0.0.0.0 instead.",
    ]
    sections = [(f"[{name}]", values) for name, values in document.items()]
    sections += [("[[cluster.members]]", member) for member in document["cluster"]["members"]]
    for head, values in sections:
        lines += ["", head]
        lines += [
            f"{key} = {msgspec.json.encode(value).decode()}"
            for key, value in values.items()
            if key != "members"
        ]
    return "\n".join(lines) + "\n"


def _write(path: Path, text: str) -> None:
    with create_private(path) as file:
        file.write(text.encode())

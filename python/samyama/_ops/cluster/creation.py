"""Makes the files of a new cluster: its secret, its authority, and for each node a certificate and a configuration.

The result is a directory with one directory for each node, to be copied to its machine::

    DIRECTORY/authority.pem   what clients trust
    DIRECTORY/authority.key   signs further certificates; belongs on no node
    DIRECTORY/secret          what only members know
    DIRECTORY/node-1/         samyama.toml, certificate.pem, key.pem, authority.pem, secret

Everything is readable by its owner alone.
"""

from __future__ import annotations

import base64
import secrets
import shutil
import tomllib
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import msgspec

from samyama._base.directory import create_private
from samyama._core import make_authority, make_certificate
from samyama._engine.config.contradictions import contradictions
from samyama._engine.config.schema import Cluster, Settings
from samyama.errors import Rejected

__all__ = ["create_cluster", "renew_certificates"]

AUTHORITY_DAYS = 3650
SECRET_BYTES = 32
PORTS = {"bolt": 7687, "peer": 7688, "http": 7474}

AUTHORITY, AUTHORITY_KEY, SECRET = "authority.pem", "authority.key", "secret"
CERTIFICATE, KEY, CONFIGURATION = "certificate.pem", "key.pem", "samyama.toml"


def create_cluster(directory: Path, hosts: Sequence[str], days: int) -> list[Path]:
    """Create ``directory`` with the files of a cluster whose nodes are reached at these hosts.

    Args:
        directory: Must not exist.
        hosts: Names or IP addresses, one for each node.
        days: How long the nodes' certificates are valid.

    Returns: the directories of the nodes, in the order of the hosts.
    Raises: Rejected: the directory exists, or the hosts do not make a cluster.
    """
    if directory.exists():
        raise Rejected(f"{directory} exists: give a directory to be made")
    configurations = [_configure(id, hosts) for id in range(1, len(hosts) + 1)]
    authority = make_authority(f"Samyama cluster {directory.name}", AUTHORITY_DAYS)
    secret = base64.b64encode(secrets.token_bytes(SECRET_BYTES)).decode() + "\n"
    files = {AUTHORITY: authority[0], AUTHORITY_KEY: authority[1], SECRET: secret}
    for id, (host, configuration) in enumerate(zip(hosts, configurations, strict=True), 1):
        certificate, key = _certify(authority, id, host, days)
        files |= {
            f"node-{id}/{CONFIGURATION}": configuration,
            f"node-{id}/{CERTIFICATE}": certificate,
            f"node-{id}/{KEY}": key,
            f"node-{id}/{AUTHORITY}": authority[0],
            f"node-{id}/{SECRET}": secret,
        }
    # The directory gets its name when it is complete.
    temporary = directory.with_name(directory.name + ".part")
    shutil.rmtree(temporary, ignore_errors=True)
    try:
        temporary.mkdir(0o700, parents=True)
        for name, text in files.items():
            (temporary / name).parent.mkdir(0o700, exist_ok=True)
            _write(temporary / name, text)
        temporary.rename(directory)
    finally:
        shutil.rmtree(temporary, ignore_errors=True)
    return [directory / f"node-{id}" for id in range(1, len(hosts) + 1)]


def renew_certificates(directory: Path, days: int) -> list[tuple[Path, str]]:
    """Make new certificates and keys for all nodes of a directory that :func:`create_cluster` has made.

    Returns: the directory and the host of each node.
    Raises: Rejected: the directory has no authority or no nodes, or a file in it cannot be used.
    """
    try:
        authority = (
            (directory / AUTHORITY).read_text("utf-8"),
            (directory / AUTHORITY_KEY).read_text("utf-8"),
        )
        nodes = sorted(directory.glob(f"node-*/{CONFIGURATION}"))
        found = [(file.parent, *_identity(file)) for file in nodes]
    except OSError as error:
        raise Rejected(f"{error.filename}: {error.strerror}") from None
    if not found:
        raise Rejected(f"{directory} has no node-*/{CONFIGURATION}")
    made = [(node, _certify(authority, id, host, days)) for node, id, host in found]
    for node, (certificate, key) in made:
        for name, text in ((CERTIFICATE, certificate), (KEY, key)):
            temporary = node / f"{name}.part"
            temporary.unlink(missing_ok=True)
            _write(temporary, text)
            temporary.replace(node / name)
    return [(node, host) for node, _, host in found]


def _certify(authority: tuple[str, str], id: int, host: str, days: int) -> tuple[str, str]:
    try:
        return make_certificate(authority, f"Samyama node {id}", [host], days)
    except ValueError as error:
        raise Rejected(f"no certificate for {host}: {error}") from None


def _identity(file: Path) -> tuple[int, str]:
    """Return the id and the host of a node, as its configuration says them."""
    try:
        settings = msgspec.convert(tomllib.loads(file.read_text("utf-8")), Settings)
        member = next(m for m in settings.cluster.members if m.id == settings.node.id)
    except (tomllib.TOMLDecodeError, msgspec.ValidationError) as error:
        raise Rejected(f"{file}: {error}") from None
    except StopIteration:
        raise Rejected(f"{file}: cluster.members does not contain this node") from None
    return member.id, member.bolt.rpartition(":")[0].strip("[]")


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
            "authority_file": AUTHORITY,
            "peers": "required",
        },
        "cluster": {"members": members},
    }
    if "secret_file" in Cluster.__struct_fields__:
        document["cluster"]["secret_file"] = SECRET
    if any(rule.startswith("listen.") for rule in _broken_rules(document)):
        document["listen"]["insecure"] = True
    for rule in _broken_rules(document):
        raise Rejected(rule)
    return _render(document)


def _broken_rules(document: dict[str, dict[str, Any]]) -> list[str]:
    try:
        return list(contradictions(msgspec.convert(document, Settings)))
    except msgspec.ValidationError as error:
        return [str(error)]


def _address(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _render(document: dict[str, dict[str, Any]]) -> str:
    """Return the document as TOML. The members come last, because each of them begins a section."""
    lines = [
        "# Made by `samyama cluster create`. Paths are relative to the directory in which the node is started.",
        "# If the machine itself does not have the address in [listen], listen on 0.0.0.0 instead.",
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
    """Write a new file that only its owner can read."""
    with create_private(path) as file:
        file.write(text.encode())

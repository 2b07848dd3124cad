"""Finds out which node a directory belongs to, even if its ``IDENTITY`` file is lost."""

import secrets
import struct
from contextlib import suppress
from pathlib import Path

from samyama._base.directory import create_durable
from samyama._ops.inspect import Corruption, Identity, read_identity
from samyama._ops.inspect.checksum import crc32c
from samyama._ops.inspect.log import HEADER_BYTES, read_header, segment_files
from samyama.errors import Rejected

__all__ = ["recover_identity", "write_version"]


def recover_identity(directory: Path, corruptions: list[str]) -> Identity:
    """Read ``IDENTITY``, or else the header of a log segment, appending the error to ``corruptions``.

    Raises:
        Rejected: neither can be read.
        UnsupportedVersion: another release wrote the directory.
    """
    try:
        return read_identity(directory)
    except Corruption as error:
        corruptions.append(str(error))
    except FileNotFoundError as error:
        corruptions.append(f"{error.filename}: missing")
    log = directory / "log"
    for number, file in segment_files(log) if log.is_dir() else []:
        with suppress(Corruption), file.open("rb") as segment:
            owner = read_header(file, number, segment.read(HEADER_BYTES), None).owner
            node = int.from_bytes(owner[16:], "little")
            # The memberships in the log show whether the node had peers.
            return Identity(owner[:16], node, secrets.randbits(63) + 1, initial_member=True)
    raise Rejected(f"{directory}: both IDENTITY and the log are lost; restore a backup")


def write_version(directory: Path, version: int) -> None:
    """Write ``VERSION``, which keeps older releases out (``docs/format/identity.md``)."""
    content = struct.pack("<8sHB", b"SAMYVERS", 1, version)
    with create_durable(directory / "VERSION") as file:
        file.write(content + struct.pack("<I", crc32c(content)))

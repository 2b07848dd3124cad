"""Computes CRC32C (Castagnoli), the checksum of all formats."""

import google_crc32c

__all__ = ["crc32c"]


def crc32c(data: bytes | bytearray | memoryview, crc: int = 0) -> int:
    """Return the checksum of ``data``. With ``crc``, continue from that checksum of the data before it.

    >>> hex(crc32c(b"6789", crc32c(b"12345")))
    '0xe3069283'
    """
    return int(google_crc32c.extend(crc, bytes(data)))

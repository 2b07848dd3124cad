"""A sequential, bounds-checked byte reader whose errors report the offset."""

import struct
from collections.abc import Sequence
from pathlib import Path

from samyama._ops.inspect.checksum import crc32c
from samyama._ops.inspect.corruption import Corruption

__all__ = ["Cursor"]


class Cursor:
    """A position in ``data``, which begins at ``offset`` of ``file``."""

    __slots__ = ("_data", "_offset", "at", "file")

    def __init__(self, data: bytes, file: Path | str, offset: int = 0) -> None:
        self._data, self._offset, self.file = data, offset, file
        #: The number of bytes read so far.
        self.at = 0

    @property
    def left(self) -> int:
        return len(self._data) - self.at

    @property
    def offset(self) -> int:
        """The current position in the file."""
        return self._offset + self.at

    def corruption(self, what: str) -> Corruption:
        return Corruption(self.file, self.offset, what)

    def take(self, count: int) -> bytes:
        if count > self.left:
            raise self.corruption(f"truncated: expected {count} bytes, found {self.left}")
        chunk = self._data[self.at : self.at + count]
        self.at += count
        return chunk

    def slice(self, count: int) -> Cursor:
        return Cursor(self.take(count), self.file, self.offset - count)

    def block(self, what: str) -> Cursor:
        """Read a length and a checksum, and return a cursor over the bytes that they describe."""
        length, crc = self.u32(), self.u32()
        return self.slice(length).verified(crc, what)

    def verified(self, crc: int, what: str) -> Cursor:
        """Return this cursor if its data has the checksum. Zeroed bytes would pass as an empty block."""
        if not self._data or crc32c(self._data) != crc:
            raise self.corruption(f"checksum mismatch in {what}")
        return self

    def u8(self) -> int:
        if self.at >= len(self._data):
            raise self.corruption("truncated: expected another byte")
        self.at += 1
        return self._data[self.at - 1]

    def u16(self) -> int:
        return int.from_bytes(self.take(2), "little")

    def u32(self) -> int:
        return int.from_bytes(self.take(4), "little")

    def u64(self) -> int:
        return int.from_bytes(self.take(8), "little")

    def f64(self) -> float:
        value: float = struct.unpack("<d", self.take(8))[0]
        return value

    def uint(self) -> int:
        """Read an unsigned LEB128 number: seven bits per byte, the least significant first."""
        value = shift = 0
        while True:
            byte = self.u8()
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                break
            shift += 7
        if value >> 64:
            raise self.corruption("varint exceeds 64 bits")
        return value

    def int_(self) -> int:
        """Read a signed number in zigzag encoding."""
        raw = self.uint()
        return raw >> 1 ^ -(raw & 1)

    def count(self) -> int:
        """Read the number of items that follow. Each must take at least one byte."""
        count = self.uint()
        if count > self.left:
            raise self.corruption(f"{count} items declared, {self.left} bytes left")
        return count

    def text(self) -> str:
        """Read a string: its length as :meth:`uint`, then UTF-8."""
        return self._decode(self.take(self.count()))

    def flag(self) -> bool:
        """Read a boolean, or the byte that says whether an optional value follows."""
        return self.variant((False, True), "boolean")

    def variant[T](self, variants: Sequence[T], what: str) -> T:
        """Read a byte, and return the item at that position."""
        if (tag := self.u8()) >= len(variants):
            raise self.corruption(f"unknown {what} {tag}")
        return variants[tag]

    def text32(self) -> str:
        """Read a string: its length in four bytes, then UTF-8."""
        return self._decode(self.take(self.u32()))

    def _decode(self, raw: bytes) -> str:
        try:
            return raw.decode("utf-8")
        except UnicodeDecodeError as error:
            raise self.corruption(f"invalid UTF-8: {error}") from None

    def expect_end(self, what: str) -> None:
        if self.left:
            raise self.corruption(f"{self.left} bytes are left after {what}")

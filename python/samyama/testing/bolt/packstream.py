"""Encodes and decodes PackStream version 1, the format of Bolt's values.

Structures are not turned into nodes or dates but stay as they are on the wire (:class:`Structure`:
a tag and fields), so a test sees exactly what was sent.
"""

import struct
from dataclasses import dataclass, field
from typing import Any
from uuid import UUID

__all__ = ["Malformed", "Structure", "pack", "unpack"]


class Malformed(ValueError):
    """The bytes are not valid PackStream."""


@dataclass(frozen=True, slots=True)
class Structure:
    """A tagged structure. For example, ``Structure(0x4E, [1, ["Person"], {}, "4:..."])`` is a node.

    Attributes:
        tag: The byte that names the type.
        fields: At most 15 values.

    Examples:
        >>> pack(Structure(0x44, [1])).hex(" ")  # The date 1970-01-02.
        'b1 44 01'
    """

    tag: int
    fields: list[Any] = field(default_factory=list)


def pack(value: Any) -> bytes:
    """Encode a value. Integers and lengths take the shortest form.

    Args:
        value: None, a boolean, a number, a string, bytes, or a list, dictionary or structure of such
            values.

    Returns:
        The value in PackStream.

    Raises:
        TypeError: PackStream cannot encode the type.
        OverflowError: An integer does not fit into 64 bits.

    Examples:
        >>> pack([1, "a"]).hex(" ")
        '92 01 81 61'
    """
    out = bytearray()
    _pack(out, value)
    return bytes(out)


def _pack(out: bytearray, value: Any) -> None:
    match value:
        case None:
            out.append(0xC0)
        case bool():
            out.append(0xC3 if value else 0xC2)
        case int():
            out += _integer(value)
        case float():
            out += struct.pack(">Bd", 0xC1, value)
        case str():
            data = value.encode("utf-8")
            out += _header(len(data), 0x80, 0xD0)
            out += data
        case bytes() | bytearray() | memoryview():
            out += _header(len(value), None, 0xCC)
            out += value
        case list() | tuple():
            out += _header(len(value), 0x90, 0xD4)
            for item in value:
                _pack(out, item)
        case dict():
            out += _header(len(value), 0xA0, 0xD8)
            for key, item in value.items():
                _pack(out, key)
                _pack(out, item)
        case UUID():
            out += b"\xe0" + value.bytes
        case Structure(tag, fields):
            assert len(fields) < 16, "a structure has at most fifteen fields"
            out += bytes((0xB0 | len(fields), tag))
            for item in fields:
                _pack(out, item)
        case _:
            raise TypeError(f"PackStream cannot encode {type(value).__name__}")


def _integer(value: int) -> bytes:
    if -16 <= value < 128:
        return struct.pack(">b", value)
    for marker, code, bits in ((0xC8, "b", 8), (0xC9, "h", 16), (0xCA, "i", 32), (0xCB, "q", 64)):
        if -(1 << bits - 1) <= value < 1 << bits - 1:
            return struct.pack(">B" + code, marker, value)
    raise OverflowError(f"{value} does not fit into 64 bits")


def _header(size: int, tiny: int | None, marker: int) -> bytes:
    """Return the marker and length of a string, bytes, list or dictionary.

    ``tiny`` is the marker that holds a length up to 15 itself, if there is one. ``marker`` is
    followed by a length of 8 bits, ``marker + 1`` by 16, and ``marker + 2`` by 32.
    """
    if tiny is not None and size < 16:
        return bytes((tiny | size,))
    if size < 1 << 8:
        return struct.pack(">BB", marker, size)
    if size < 1 << 16:
        return struct.pack(">BH", marker + 1, size)
    return struct.pack(">BI", marker + 2, size)


def unpack(data: bytes | bytearray) -> Any:
    """Decode a value.

    Args:
        data: Exactly one value in PackStream.

    Returns:
        The value. Nodes, dates and the like are returned as :class:`Structure`.

    Raises:
        Malformed: The data is truncated, has trailing bytes, or contains an unknown marker.

    Examples:
        >>> unpack(bytes.fromhex("92 01 81 61"))
        [1, 'a']
    """
    reader = _PackStreamReader(data)
    try:
        value = reader.value()
    except (IndexError, struct.error, UnicodeDecodeError) as error:
        raise Malformed(f"at byte {reader.offset}: {error}") from error
    if reader.offset != len(data):
        raise Malformed(f"{len(data) - reader.offset} trailing bytes")
    return value


class _PackStreamReader:
    __slots__ = ("data", "offset")

    def __init__(self, data: bytes | bytearray) -> None:
        self.data, self.offset = data, 0

    def value(self) -> Any:
        marker = self.data[self.offset]
        self.offset += 1
        if marker < 0x80:
            return marker
        if marker >= 0xF0:
            return marker - 0x100
        high, low = marker & 0xF0, marker & 0x0F
        if high == 0x80:
            return self._string(low)
        if high == 0x90:
            return [self.value() for _ in range(low)]
        if high == 0xA0:
            return self._map(low)
        if high == 0xB0:
            tag = self.data[self.offset]
            self.offset += 1
            return Structure(tag, [self.value() for _ in range(low)])
        return self._read_marked(marker)

    def _read_marked(self, marker: int) -> Any:
        match marker:
            case 0xC0:
                return None
            case 0xC1:
                return self._number(">d", 8)
            case 0xC2:
                return False
            case 0xC3:
                return True
            case 0xC8:
                return self._number(">b", 1)
            case 0xC9:
                return self._number(">h", 2)
            case 0xCA:
                return self._number(">i", 4)
            case 0xCB:
                return self._number(">q", 8)
            case 0xCC | 0xCD | 0xCE:
                return bytes(self._take(self._length(marker - 0xCC)))
            case 0xD0 | 0xD1 | 0xD2:
                return self._string(self._length(marker - 0xD0))
            case 0xD4 | 0xD5 | 0xD6:
                return [self.value() for _ in range(self._length(marker - 0xD4))]
            case 0xD8 | 0xD9 | 0xDA:
                return self._map(self._length(marker - 0xD8))
            case 0xE0:
                return UUID(bytes=bytes(self._take(16)))
            case _:
                raise Malformed(f"at byte {self.offset - 1}: unknown marker {marker:#04x}")

    def _number(self, code: str, size: int) -> Any:
        return struct.unpack(code, self._take(size))[0]

    def _length(self, step: int) -> int:
        return int(self._number((">B", ">H", ">I")[step], 1 << step))

    def _take(self, size: int) -> bytes | bytearray:
        chunk = self.data[self.offset : self.offset + size]
        if len(chunk) != size:
            raise Malformed(f"at byte {self.offset}: expected {size} bytes, got {len(chunk)}")
        self.offset += size
        return chunk

    def _string(self, size: int) -> str:
        return self._take(size).decode("utf-8")

    def _map(self, size: int) -> dict[str, Any]:
        result = {}
        for _ in range(size):
            key = self.value()
            if not isinstance(key, str) or key in result:
                raise Malformed(f"invalid or duplicate map key {key!r}")
            result[key] = self.value()
        return result

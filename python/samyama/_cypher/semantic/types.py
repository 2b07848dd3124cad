"""The type of an expression, as far as it is known before the statement runs.

A :class:`Type` is a set of alternatives, and for lists the type of their elements. ``ANY`` contains
all types. An expression whose type is not known, such as a parameter or a property, has the type
``ANY``, which is accepted everywhere.

Null is accepted everywhere too, so it is not one of the alternatives. The literal ``null`` has the
type ``NULL``.
"""

from dataclasses import dataclass
from functools import lru_cache

__all__ = [
    "ANY",
    "BOOLEAN",
    "FLOAT",
    "INTEGER",
    "LIST",
    "MAP",
    "NODE",
    "NULL",
    "NUMBER",
    "PATH",
    "RELATIONSHIP",
    "STRING",
    "Type",
    "accepted_type",
    "is_compatible",
    "join",
    "list_of",
    "parse",
]

_PLAIN = [
    "BOOLEAN",
    "INTEGER",
    "FLOAT",
    "STRING",
    "MAP",
    "NODE",
    "RELATIONSHIP",
    "PATH",
    "DATE",
    "LOCAL_TIME",
    "ZONED_TIME",
    "LOCAL_DATETIME",
    "ZONED_DATETIME",
    "DURATION",
    "POINT",
    "BYTES",
    "VECTOR",
    "UUID",
]
_ALL = frozenset([*_PLAIN, "LIST"])
#: Names of types in error messages that differ from the usual spelling.
_DISPLAY_NAMES = {"ZONED_TIME": "Time", "ZONED_DATETIME": "DateTime", "UUID": "UUID"}


@dataclass(frozen=True, slots=True)
class Type:
    """A set of possible types.

    ``names`` holds the alternatives. ``element`` is the type of the elements of a list, or None if
    it is not known.
    """

    names: frozenset[str]
    element: Type | None = None

    def __str__(self) -> str:
        if self.names >= _ALL:
            return "Any"
        if self.names == NUMBER.names:
            return "Number"
        return _join_words([self._display_name(name) for name in sorted(self.names)])

    def _display_name(self, name: str) -> str:
        if name == "LIST" and self.element is not None and self.element != ANY:
            return f"List<{self.element}>"
        return _DISPLAY_NAMES.get(name, "".join(part.capitalize() for part in name.split("_")))

    @property
    def written(self) -> str:
        """The type in the engine's canonical spelling: ``INTEGER | LOCAL DATETIME | LIST<STRING>``."""

        def item_type(name: str) -> str:
            if name == "LIST":
                return f"LIST<{'ANY' if self.element is None else self.element.written}>"
            return name.replace("_", " ")

        return "ANY" if self.names >= _ALL else " | ".join(map(item_type, sorted(self.names)))

    @property
    def item(self) -> Type:
        """The type of an element, if this is a list. Otherwise it is ``ANY``."""
        return self.element if self.element is not None and self.names == {"LIST"} else ANY


def _join_words(words: list[str]) -> str:
    return ", ".join(words[:-1]) + (" or " if len(words) > 1 else "") + words[-1]


@lru_cache(maxsize=256)
def of(*names: str) -> Type:
    """Returns the type with these alternatives."""
    return Type(frozenset(names))


ANY = Type(_ALL)
NULL = of("NULL")
BOOLEAN = of("BOOLEAN")
INTEGER = of("INTEGER")
FLOAT = of("FLOAT")
NUMBER = of("INTEGER", "FLOAT")
STRING = of("STRING")
MAP = of("MAP")
NODE = of("NODE")
RELATIONSHIP = of("RELATIONSHIP")
PATH = of("PATH")
LIST = of("LIST")


@lru_cache(maxsize=256)
def list_of(element: Type) -> Type:
    return Type(LIST.names, element)


def is_compatible(actual: Type, expected_type: Type) -> bool:
    """Returns whether a value of the type ``actual`` can also be of the type ``expected_type``."""
    if actual is expected_type or actual is NULL:
        return True
    common = actual.names & expected_type.names
    if common == LIST.names and actual.element is not None and expected_type.element is not None:
        return is_compatible(actual.element, expected_type.element)
    return bool(common)


def join(first: Type, other: Type) -> Type:
    """Returns the common supertype of two types.

    Equal types stay as they are, numbers become ``NUMBER``, and lists join their elements.
    Everything else becomes ``ANY``.
    """
    if first is other or other is NULL:
        return first
    if first is NULL:
        return other
    if first.names <= NUMBER.names and other.names <= NUMBER.names:
        return NUMBER
    if first.names == other.names == LIST.names:
        return list_of(join(first.item, other.item))
    return first if first == other else ANY


@lru_cache(maxsize=512)
def accepted_type(text: str) -> Type:
    """Returns what an argument of this type accepts.

    Where a float is required, an integer is accepted too, also in lists.
    """
    return _widen(parse(text))


def _widen(expected_type: Type) -> Type:
    names = (
        expected_type.names | INTEGER.names
        if "FLOAT" in expected_type.names
        else expected_type.names
    )
    return Type(names, None if expected_type.element is None else _widen(expected_type.element))


@lru_cache(maxsize=512)
def parse(text: str) -> Type:
    """Parses a type such as ``INTEGER``, ``LIST<STRING> or STRING``, ``NUMBER?``, ``A | B`` or ``A, B or C``.

    Raises: ValueError: the text is not a type.
    """
    text = text.strip()
    alternatives = _alternatives(text)
    if len(alternatives) > 1:
        types = [parse(piece) for piece in alternatives]
        elements = [member.element for member in types if "LIST" in member.names]
        element = elements[0] if len(elements) == 1 else None
        return Type(frozenset().union(*(member.names for member in types)), element)
    text = text.removesuffix("?").removesuffix(" NOT NULL").strip()
    if text.startswith("LIST<") and text.endswith(">"):
        element = parse(text[5:-1])
        return LIST if element == ANY else list_of(element)
    name = text.upper().replace(" ", "_")
    if name in ("ANY", "PROPERTY_VALUE", "ANY_PROPERTY_VALUE"):
        return ANY
    if name == "NUMBER":
        return NUMBER
    if name in _ALL:
        return of(name)
    raise ValueError(f"`{text}` is not a valid type")


def _alternatives(text: str) -> list[str]:
    """Splits a string at ``|``, ``or`` and commas, but not inside angle brackets."""
    pieces, depth, start = [], 0, 0
    at = 0
    while at < len(text):
        depth += (text[at] == "<") - (text[at] == ">")
        width = 4 if text.startswith(" or ", at) else 1 if text[at] in "|," else 0
        if width and not depth:
            pieces.append(text[start:at])
            start = at + width
        at += max(width, 1)
    return [*pieces, text[start:]]

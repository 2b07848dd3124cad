"""The literals of the suite's tables: ``(:A {k: 'v'})``, ``[:T]``, ``<(n)-[:T]->(m)>``, lists, maps, scalars."""

import re
from typing import Any

from tests.embedded.tck.values import Node, Path, Relationship

__all__ = ["LiteralError", "parse"]

_NUMBER = re.compile(
    r"[+-]?(?:\d+\.\d*(?:[eE][+-]?\d+)?|\.\d+(?:[eE][+-]?\d+)?|\d+[eE][+-]?\d+|\d+)"
)
_WORD = re.compile(r"`(?:[^`]|``)+`|\w+")
_STRING = re.compile(r"'((?:[^'\\]|\\.)*)'", re.DOTALL)
_ESCAPES = {"n": "\n", "r": "\r", "t": "\t", "b": "\b", "f": "\f"}
_CONSTANTS = {
    "null": None,
    "true": True,
    "false": False,
    "NaN": float("nan"),
    "Inf": float("inf"),
    "-Inf": float("-inf"),
}


class LiteralError(ValueError):
    """A cell is not a valid TCK literal."""


def parse(text: str) -> Any:
    """Raises: LiteralError: the text is not one literal."""
    reader = _LiteralReader(text)
    value = reader.value()
    reader.skip_whitespace()
    if reader.position < len(text):
        raise reader.error("the end")
    return value


class _LiteralReader:
    def __init__(self, text: str) -> None:
        self.text, self.position = text, 0

    def error(self, expected: str) -> LiteralError:
        return LiteralError(f"`{self.text}`: expected {expected} at character {self.position}")

    def skip_whitespace(self) -> None:
        while self.position < len(self.text) and self.text[self.position].isspace():
            self.position += 1

    def accept(self, token: str) -> bool:
        self.skip_whitespace()
        if self.text.startswith(token, self.position):
            self.position += len(token)
            return True
        return False

    def expect(self, token: str) -> None:
        if not self.accept(token):
            raise self.error(f"`{token}`")

    def take(self, pattern: re.Pattern[str], description: str) -> re.Match[str]:
        self.skip_whitespace()
        match = pattern.match(self.text, self.position)
        if match is None:
            raise self.error(description)
        self.position = match.end()
        return match

    def value(self) -> Any:
        self.skip_whitespace()
        rest = self.text[self.position :]
        if rest.startswith("("):
            return self.node()
        if rest.startswith("<"):
            return self.path()
        if re.match(r"\[\s*:", rest):
            return self.relationship()
        if rest.startswith("["):
            return self.list()
        if rest.startswith("{"):
            return self.map()
        if rest.startswith("'"):
            return self.string()
        for word, constant in _CONSTANTS.items():
            if re.match(rf"{re.escape(word)}(?!\w)", rest):
                self.position += len(word)
                return constant
        number = self.take(_NUMBER, "a literal")[0]
        return int(number) if re.fullmatch(r"[+-]?\d+", number) else float(number)

    def string(self) -> str:
        body = self.take(_STRING, "a string")[1]
        return re.sub(
            r"\\(.)", lambda match: _ESCAPES.get(match[1], match[1]), body, flags=re.DOTALL
        )

    def name(self) -> str:
        word = self.take(_WORD, "a name")[0]
        return word[1:-1].replace("``", "`") if word.startswith("`") else word

    def list(self) -> list[Any]:
        self.expect("[")
        items: list[Any] = []
        if self.accept("]"):
            return items
        while True:
            items.append(self.value())
            if not self.accept(","):
                self.expect("]")
                return items

    def map(self) -> dict[str, Any]:
        self.expect("{")
        pairs: dict[str, Any] = {}
        if self.accept("}"):
            return pairs
        while True:
            name = self.name()
            self.expect(":")
            pairs[name] = self.value()
            if not self.accept(","):
                self.expect("}")
                return pairs

    def properties(self) -> dict[str, Any]:
        self.skip_whitespace()
        return self.map() if self.text.startswith("{", self.position) else {}

    def node(self) -> Node:
        self.expect("(")
        labels = set()
        while self.accept(":"):
            labels.add(self.name())
        properties = self.properties()
        self.expect(")")
        return Node(frozenset(labels), properties)

    def relationship(self) -> Relationship:
        self.expect("[")
        self.expect(":")
        result = Relationship(self.name(), self.properties())
        self.expect("]")
        return result

    def path(self) -> Path:
        self.expect("<")
        start = self.node()
        steps = []
        while not self.accept(">"):
            forward = not self.accept("<-")
            if forward:
                self.expect("-")
            relationship = self.relationship()
            self.expect("->" if forward else "-")
            steps.append((relationship, forward, self.node()))
        return Path(start, tuple(steps))

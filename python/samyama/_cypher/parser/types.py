"""Parses types, and returns each in the engine's canonical spelling, such as ``ZONED DATETIME`` or ``A | B``."""

from samyama._cypher.errors import did_you_mean
from samyama._cypher.lexer import INTEGER
from samyama._cypher.parser.cursor import Cursor

__all__ = ["Types"]

#: The maximum length of a type name that the engine accepts.
TYPE_LENGTH_MAX = 1_024
#: Maps type synonyms to their canonical names.
NAMES: dict[str, str] = {
    "TIMESTAMP WITHOUT TIMEZONE": "LOCAL DATETIME",
    "TIMESTAMP WITHOUT TIME ZONE": "LOCAL DATETIME",
    "TIMESTAMP WITH TIMEZONE": "ZONED DATETIME",
    "TIMESTAMP WITH TIME ZONE": "ZONED DATETIME",
    "TIME WITHOUT TIMEZONE": "LOCAL TIME",
    "TIME WITHOUT TIME ZONE": "LOCAL TIME",
    "TIME WITH TIMEZONE": "ZONED TIME",
    "TIME WITH TIME ZONE": "ZONED TIME",
    "LOCAL DATETIME": "LOCAL DATETIME",
    "ZONED DATETIME": "ZONED DATETIME",
    "LOCAL TIME": "LOCAL TIME",
    "ZONED TIME": "ZONED TIME",
    "PROPERTY VALUE": "PROPERTY VALUE",
    "ANY PROPERTY VALUE": "PROPERTY VALUE",
    "ANY NODE": "NODE",
    "ANY VERTEX": "NODE",
    "ANY RELATIONSHIP": "RELATIONSHIP",
    "ANY EDGE": "RELATIONSHIP",
    "ANY MAP": "MAP",
    "ANY VALUE": "ANY",
    "SIGNED INTEGER": "INTEGER",
    "BOOL": "BOOLEAN",
    "BOOLEAN": "BOOLEAN",
    "STRING": "STRING",
    "VARCHAR": "STRING",
    "INT": "INTEGER",
    "INTEGER": "INTEGER",
    "INTEGER64": "INTEGER",
    "INT64": "INTEGER",
    "FLOAT": "FLOAT",
    "FLOAT64": "FLOAT",
    "DATE": "DATE",
    "DURATION": "DURATION",
    "POINT": "POINT",
    "UUID": "UUID",
    "NODE": "NODE",
    "VERTEX": "NODE",
    "RELATIONSHIP": "RELATIONSHIP",
    "EDGE": "RELATIONSHIP",
    "MAP": "MAP",
    "PATH": "PATH",
    "NOTHING": "NOTHING",
    "NULL": "NULL",
    "ANY": "ANY",
}
#: The accepted spellings of the types of a vector's coordinates.
_COORDINATES = {
    **{
        f"{word}{bits}": f"INTEGER{bits}" for word in ("INT", "INTEGER") for bits in (8, 16, 32, 64)
    },
    "INT": "INTEGER64",
    "INTEGER": "INTEGER64",
    "FLOAT": "FLOAT64",
    "FLOAT32": "FLOAT32",
    "FLOAT64": "FLOAT64",
}
#: The maximum number of words of a type.
_LONGEST = max(len(name.split()) for name in NAMES)


class Types(Cursor):
    def type_text(self) -> str:
        """Parses a type such as ``INTEGER NOT NULL | LIST<STRING>``."""
        parts = [self._alternative()]
        while self.is_joining_bar():
            self.joining_bars.append(self.at)
            self.at += 1
            parts.append(self._alternative())
        return self._check_length(" | ".join(parts))

    def _alternative(self) -> str:
        if (self.is_word("LIST") or self.is_word("ARRAY")) and (
            self.is_op("<", 1) or self.is_op("<>", 1)
        ):
            return self._list()
        if self.is_word("ANY") and self.is_op("<", 1):
            self.at += 2
            inner = self.type_text()
            self.expect_op(">")
            return inner
        if self.accept_word("VECTOR"):
            return self._postfix_list(self._vector() + self._not_null())
        for length in range(_LONGEST, 0, -1):
            spelling = " ".join(self.uppers[self.at : self.at + length])
            if all(self.is_name(ahead) for ahead in range(length)) and spelling in NAMES:
                self.at += length
                return self._postfix_list(NAMES[spelling] + self._not_null())
        hint = (
            did_you_mean(self.uppers[self.at], [name for name in NAMES if " " not in name])
            if self.is_name()
            else ""
        )
        self.fail(f"Invalid type: expected a type such as INTEGER, STRING or LIST<FLOAT>{hint}")

    def coordinate_type(self) -> str:
        """Parses the type of the coordinates of a vector."""
        self.at += self.is_words("SIGNED", "INTEGER")
        name = _COORDINATES.get(self.uppers[self.at]) if self.is_name() else None
        if name is None:
            self.fail_expected("INTEGER64, INTEGER32, INTEGER16, INTEGER8, FLOAT64 or FLOAT32")
        self.at += 1
        self._not_null()
        return name

    def _vector(self) -> str:
        """Parses what can follow VECTOR: ``<INT8>``, ``(3)``, both, or ``(3, INT8)``."""
        coordinates = dimension = ""
        if self.accept_op("<"):
            coordinates = f"<{self.coordinate_type()}>"
            self.expect_op(">")
        if self.accept_op("("):
            if self.kinds[self.at] != INTEGER or int(str(self.values[self.at])) >= 2**31:
                self.fail_expected("the dimension of the vector")
            dimension = f"({self.values[self.at]})"
            self.at += 1
            if not coordinates and self.accept_op(","):
                coordinates = f"<{self.coordinate_type()}>"
            self.expect_op(")")
        return f"VECTOR{coordinates}{dimension}"

    def _list(self) -> str:
        self.at += 2
        inner = self.type_text()
        self.expect_op(">")
        return self._postfix_list(f"LIST<{inner}>{self._not_null()}")

    def _postfix_list(self, name: str) -> str:
        """Parses the rest of ``INTEGER LIST`` or ``INTEGER ARRAY``."""
        while self.is_word("LIST") or self.is_word("ARRAY"):
            self.at += 1
            name = self._check_length(f"LIST<{name}>{self._not_null()}")
        return name

    def _check_length(self, text: str) -> str:
        if len(text) > TYPE_LENGTH_MAX:
            self.fail(f"Invalid type: it is longer than {TYPE_LENGTH_MAX} characters")
        return text

    def _not_null(self) -> str:
        return " NOT NULL" if self.accept_words("NOT", "NULL") or self.accept_op("!") else ""

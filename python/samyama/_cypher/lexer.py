"""Splits a query into tokens with one regular expression.

The tokens are parallel lists of kinds, values and positions. Positions count characters. Keywords
are ordinary names: Cypher reserves none, so the parser decides by context whether a name is a
keyword.

Word processors replace ``-->`` by an en dash and similar characters. Neo4j accepts such characters in patterns, so
they are operator tokens here, whose value in ``uppers`` is the plain character. Everywhere else ``Cursor.check_sign``
rejects them.
"""

import re

from samyama._cypher import errors as e
from samyama._cypher.errors import CypherError

__all__ = [
    "LOOKAHEAD_MAX",
    "BAD_NUMBER",
    "EOF",
    "FLOAT",
    "INTEGER",
    "INTERPOLATION",
    "NAME",
    "OPERATOR",
    "PARAMETER",
    "QUOTED",
    "STRING",
    "TYPOGRAPHIC",
    "Tokens",
    "tokenize",
]

NAME, QUOTED, INTEGER, FLOAT, STRING, PARAMETER, OPERATOR, EOF, BAD_NUMBER = range(9)
#: The maximum number of tokens that the parser looks ahead. It needs three; the fourth is for a parser that has moved
#: one token past the end.
LOOKAHEAD_MAX = 4

#: Typographic characters that are accepted in patterns, with the plain character that each stands
#: for.
TYPOGRAPHIC = {
    **dict.fromkeys(map(chr, [0xAD, *range(0x2010, 0x2016), 0xFE58, 0xFE63, 0xFF0D]), "-"),
    **dict.fromkeys(map(chr, [0x27E8, 0x3008, 0xFE64, 0xFF1C]), "<"),
    **dict.fromkeys(map(chr, [0x27E9, 0x3009, 0xFE65, 0xFF1E]), ">"),
}
#: Digits, with an optional underscore between two of them (``1_000``).
_DIGITS = r"[0-9](?:_?[0-9])*+"
#: Repeated groups are possessive, because the engine would otherwise keep a backtracking point for each repetition.
_SPACE = r"(?:\s+|//[^\r\n]*|/\*.*?\*/)*+"
_SPACES = re.compile(_SPACE, re.DOTALL)
#: Matches one token and the white space after it. The matching group identifies the token kind.
_PATTERN = re.compile(
    r"""
    (?:
      (?P<interpolated>[sS]['"])
    | (?P<name>[^\W\d]\w*)
    | (?P<number>0[xX][0-9a-zA-Z_]* | 0[oO][0-9a-zA-Z_]*
        | (?:DIGITS\.DIGITS|\.DIGITS|DIGITS)(?:[eE][+-]?DIGITS)?(?:[a-zA-Z_]\w*)?)
    | (?P<quoted>`[^`]*(?:``[^`]*)*+`)
    | (?P<string>'[^'\\]*(?:\\.[^'\\]*)*+' | "[^"\\]*(?:\\.[^"\\]*)*+")
    | (?P<parameter>\$(?:\w+|`(?:[^`]+|``)*+`))
    | (?P<operator>\.\.|<=|>=|<>|=~|\+=|::|\|\||/(?!\*)|[-+*%^=<>()\[\]{},.:;|&!?$])
    | (?P<typeset>[TYPOGRAPHIC])
    | (?P<unreadable>.)
    )
    """.replace("DIGITS", _DIGITS).replace("TYPOGRAPHIC", "".join(TYPOGRAPHIC))
    + _SPACE,
    re.VERBOSE | re.DOTALL,
)

#: Matches one escape of a string. JSON writes a character beyond U+FFFF as two escapes, which are
#: the halves of a surrogate pair; both together count as one escape here.
_ESCAPE = re.compile(
    r"\\(u[dD][89abAB][0-9a-fA-F]{2}\\u[dD][c-fC-F][0-9a-fA-F]{2}|u[0-9a-fA-F]{4}|.)", re.DOTALL
)
#: The operator that opens an interpolated string. Strings and expressions in braces follow it in turn.
INTERPOLATION = 's"'
_FRAGMENTS = {
    quote: re.compile(rf"((?:[^{quote}{{}}\\]+|\\.)*+)([{quote}{{])", re.DOTALL) for quote in "'\""
}
_SURROGATES = range(0xD800, 0xE000)
_SIMPLE = {
    "\\": "\\",
    "'": "'",
    '"': '"',
    "b": "\b",
    "f": "\f",
    "n": "\n",
    "r": "\r",
    "t": "\t",
}
_INTEGER_MAX = 2**63


class Tokens:
    """The tokens of a query, as parallel lists.

    ``uppers`` holds names in upper case and operators as they are, for comparison with keywords and operators; for
    other tokens it holds an empty string.

    The end token is repeated ``LOOKAHEAD_MAX`` times, so that the parser can look ahead without
    checking for the end of the lists.
    """

    __slots__ = ("ends", "kinds", "starts", "text", "uppers", "values")

    def __init__(self, text: str) -> None:
        self.text = text
        self.kinds: list[int] = []
        self.values: list[object] = []
        self.uppers: list[str] = []
        self.starts: list[int] = []
        self.ends: list[int] = []

    def add(self, kind: int, value: object, upper: str, start: int, end: int) -> None:
        self.kinds.append(kind)
        self.values.append(value)
        self.uppers.append(upper)
        self.starts.append(start)
        self.ends.append(end)


def tokenize(text: str) -> Tokens:
    """Returns all tokens of a query; the last one is an end token.

    Raises: CypherError: a character, number or escape is not part of Cypher, or a string or comment
    is not closed.
    """
    tokens = Tokens(text)
    # The quote of each open interpolated string, followed by the open braces of its current expression.
    quotes: list[str] = []
    at = _first_token_start(text, 0)
    while (at := _scan(tokens, at, quotes)) < len(text):
        at = _first_token_start(text, _add_fragment(tokens, at, quotes))
    for _ in range(1 + LOOKAHEAD_MAX):
        tokens.add(EOF, None, "", at, at)
    return tokens


def _scan(tokens: Tokens, at: int, quotes: list[str]) -> int:
    """Adds tokens up to the text of an interpolated string, and returns its position."""
    text = tokens.text
    kinds, values, uppers = tokens.kinds, tokens.values, tokens.uppers
    starts, ends = tokens.starts, tokens.ends
    for found in _PATTERN.finditer(text, at):
        group = found.lastindex
        lexeme = found[group]  # type: ignore[index]
        end = at + len(lexeme)
        if group == _NAME_GROUP:
            kinds.append(NAME)
            values.append(lexeme)
            uppers.append(lexeme.upper())
            starts.append(at)
            ends.append(end)
        elif group == _OPERATOR_GROUP:
            kinds.append(OPERATOR)
            values.append(lexeme)
            uppers.append(lexeme)
            starts.append(at)
            ends.append(end)
            if quotes and lexeme == "{":
                quotes.append(lexeme)
            elif quotes and lexeme == "}":
                quotes.pop()
                if quotes[-1] != "{":
                    return end
        elif group == _INTERPOLATED_GROUP:
            tokens.add(OPERATOR, lexeme, INTERPOLATION, at, end)
            quotes.append(lexeme[1])
            return end
        else:
            _READERS[group](tokens, lexeme, at, end)  # type: ignore[index]
        at = found.end()
    return at


def _add_fragment(tokens: Tokens, start: int, quotes: list[str]) -> int:
    """Adds the text up to the next expression or the closing quote, and that delimiter. Returns their end."""
    text = tokens.text
    if not (found := _FRAGMENTS[quotes[-1]].match(text, start)):
        raise CypherError(
            text,
            start,
            "Unterminated interpolated string; write \\} for a literal brace",
            e.UNCLOSED_STRING,
        )
    (fragment, delimiter), end = found.groups(), found.end()
    fragment = _ESCAPE.sub(lambda escape: escape[1] if escape[1] in "{}" else escape[0], fragment)
    tokens.add(STRING, _unescape(text, f"'{fragment}'", start - 1), "", start, end - 1)
    tokens.add(OPERATOR, delimiter, delimiter, end - 1, end)
    if delimiter == "{":
        quotes.append(delimiter)
    else:
        quotes.pop()
    return end


def _first_token_start(text: str, at: int) -> int:
    found = _SPACES.match(text, at)
    return found.end() if found else at


def _add_string(tokens: Tokens, lexeme: str, start: int, end: int) -> None:
    tokens.add(STRING, _unescape(tokens.text, lexeme, start), "", start, end)


def _add_parameter(tokens: Tokens, lexeme: str, start: int, end: int) -> None:
    name = lexeme[1:]
    if name.startswith("`"):
        name = _unquote(tokens.text, name, start + 1)
    tokens.add(PARAMETER, name, "", start, end)


def _add_quoted(tokens: Tokens, lexeme: str, start: int, end: int) -> None:
    tokens.add(QUOTED, _unquote(tokens.text, lexeme, start), "", start, end)


def _unquote(text: str, lexeme: str, at: int) -> str:
    """Returns the value of a name in backticks.

    As in Neo4j, its only escapes are those with ``u`` and four digits. Unlike in Neo4j, an escape never ends the name.
    """

    def replace(match: re.Match[str]) -> str:
        return _unescape(text, f"'{match[0]}'", at, is_name=True) if len(match[1]) > 1 else match[0]

    name = _ESCAPE.sub(replace, lexeme[1:-1].replace("``", "`"))
    if "\0" in name:
        message = "A name cannot contain the character U+0000"
        raise CypherError(text, at, message, e.BAD_NAME)
    return name


def _reject(tokens: Tokens, _: str, start: int, __: int) -> None:
    text, character = tokens.text, tokens.text[start]
    if text.startswith("/*", start):
        raise CypherError(text, start, "Unterminated comment", e.UNCLOSED_COMMENT)
    if character in "'\"`":
        message = f"Unterminated string or name: missing closing {character}"
        raise CypherError(text, start, message, e.UNCLOSED_STRING)
    if not character.isascii():
        message = f"Invalid character '{character}' (U+{ord(character):04X})"
        raise CypherError(text, start, message, e.INVALID_CHARACTER)
    raise CypherError(text, start, f"Invalid input '{character}'", e.UNEXPECTED_SYNTAX)


def _add_number(tokens: Tokens, lexeme: str, start: int, end: int) -> None:
    lower = lexeme.lower()
    is_float = False
    try:
        if lower.startswith(("0x", "0o")):
            value: object = int(lower, 0)
        elif re.fullmatch(r"[0-9][0-9_]*", lexeme):
            value = int(lexeme)
        else:
            is_float, value = True, float(lexeme)
    except ValueError:
        tokens.add(BAD_NUMBER, lexeme, "", start, end)
        return
    if is_float:
        if value == float("inf"):
            raise CypherError(
                tokens.text,
                start,
                f"'{lexeme}' is too large for a float",
                e.FLOAT_OVERFLOW,
            )
        tokens.add(FLOAT, value, "", start, end)
        return
    assert isinstance(value, int), "a number is an integer or a float"
    # 2^63 is allowed here, because ``-2^63`` is a valid integer. The parser rejects it where no minus precedes it.
    if value > _INTEGER_MAX:
        raise CypherError(
            tokens.text, start, f"integer is too large: '{lexeme}'", e.INTEGER_OVERFLOW
        )
    tokens.add(INTEGER, value, "", start, end)


def _add_typographic(tokens: Tokens, lexeme: str, start: int, end: int) -> None:
    tokens.add(OPERATOR, lexeme, TYPOGRAPHIC[lexeme], start, end)


def _unescape(text: str, lexeme: str, start: int, *, is_name: bool = False) -> str:
    """Returns the value of a string token.

    Unknown escapes are preserved: ``'\\d'`` is a backslash and a d.
    """
    body = lexeme[1:-1]
    if "\\" not in body:
        return body

    def replace(match: re.Match[str]) -> str:
        escape = match[1]
        if len(escape) > 9:
            high, low = int(escape[1:5], 16), int(escape[7:], 16)
            return chr(0x10000 + ((high & 0x3FF) << 10) + (low & 0x3FF))
        if len(escape) > 1:
            number = int(escape[1:], 16)
            if chr(number) == "\\" and not is_name:
                # Neo4j would take it as the start of another escape.
                message = "A backslash in a string cannot be a Unicode escape; write '\\\\'"
                raise CypherError(text, start + 1 + match.start(), message, e.BAD_UNICODE_ESCAPE)
            if number not in _SURROGATES:
                return chr(number)
        elif escape != "u":
            return _SIMPLE.get(escape, match[0])
        at = start + 1 + match.start()
        message = f"Invalid unicode escape '\\{escape}'; write '\\\\u' for a backslash and a u"
        raise CypherError(text, at, message, e.BAD_UNICODE_ESCAPE)

    return _ESCAPE.sub(replace, body)


_NAME_GROUP, _OPERATOR_GROUP = _PATTERN.groupindex["name"], _PATTERN.groupindex["operator"]
_INTERPOLATED_GROUP = _PATTERN.groupindex["interpolated"]
_READERS = {
    _PATTERN.groupindex["number"]: _add_number,
    _PATTERN.groupindex["quoted"]: _add_quoted,
    _PATTERN.groupindex["string"]: _add_string,
    _PATTERN.groupindex["parameter"]: _add_parameter,
    _PATTERN.groupindex["typeset"]: _add_typographic,
    _PATTERN.groupindex["unreadable"]: _reject,
}

"""String functions (Neo4j Cypher manual, "String functions"; TCK expressions/string). Indexes count code points."""

import unicodedata
from typing import Any, NoReturn

from tests.support.reference.errors import fail
from tests.support.reference.kinds import is_integer, kind, truncate_float

__all__ = ["FUNCTIONS"]

#: As in Java, without the non-breaking spaces.
_WHITE_SPACE = "".join(
    set(filter(str.isspace, map(chr, range(0x3001)))) - set("\x85\xa0\u2007\u202f")
)


def _type_error(name: str, *values: Any) -> NoReturn:
    fail("TypeError", "InvalidArgumentValue", f"{name}({', '.join(map(kind, values))})")


def _string(name: str, value: Any) -> str:
    return value if isinstance(value, str) else _type_error(name, value)


def _length(name: str, value: Any) -> int:
    value = truncate_float(value)
    if not is_integer(value):
        _type_error(name, value)
    if value < 0:
        fail("ArgumentError", "NumberOutOfRange", f"{name}() of a negative length")
    return int(value)


def left(text: Any, length: Any) -> str:
    return _string("left", text)[: _length("left", length)]


def right(text: Any, length: Any) -> str:
    count = _length("right", length)
    return _string("right", text)[-count:] if count else ""


def substring(text: Any, start: Any, length: Any = ...) -> str:
    begin = _length("substring", start)
    end = None if length is ... else begin + _length("substring", length)
    return _string("substring", text)[begin:end]


def replace(text: Any, search: Any, replacement: Any) -> str:
    return _string("replace", text).replace(
        _string("replace", search), _string("replace", replacement)
    )


def split(text: Any, delimiters: Any) -> list[str] | None:
    """Accepts one delimiter or a list. An empty delimiter splits between all characters."""
    _string("split", text)
    if not text:
        return [""]
    separators = delimiters if isinstance(delimiters, list) else [delimiters]
    if len(
        [_string("split", delimiter) for delimiter in separators if delimiter is not None]
    ) < len(separators):
        return None
    parts, begin, offset = [], 0, 0
    while offset < len(text):
        separator = next(
            (
                delimiter
                for delimiter in separators
                if delimiter and text.startswith(delimiter, offset)
            ),
            None,
        )
        if separator is None:
            offset += 1
        else:
            parts.append(text[begin:offset])
            begin = offset = offset + len(separator)
    parts.append(text[begin:])
    return list("".join(parts)) if "" in separators else parts


def _trimmer(name: str, *, leading: bool, trailing: bool) -> Any:
    def trim(text: Any, characters: Any = _WHITE_SPACE) -> str:
        _string(name, text)
        chars = _string(name, characters)
        result: str = text
        if leading:
            result = result.lstrip(chars)
        return result.rstrip(chars) if trailing else result

    return trim


def _lower(text: Any) -> str:
    return _string("toLower", text).lower()


def _upper(text: Any) -> str:
    return _string("toUpper", text).upper()


def _char_length(text: Any) -> int:
    return len(_string("char_length", text))


def _normalize(text: Any, form: Any = "NFC") -> str:
    if form not in ("NFC", "NFD", "NFKC", "NFKD"):
        fail("ArgumentError", "InvalidArgumentValue", f"normalize(_, {form})")
    return unicodedata.normalize(form, _string("normalize", text))


def _is_normalized(text: Any, form: Any = "NFC") -> bool | None:
    return _normalize(text, form) == text if isinstance(text, str) else None


#: All of these propagate null.
FUNCTIONS = {
    "left": left,
    "right": right,
    "substring": substring,
    "replace": replace,
    "split": split,
    "ltrim": _trimmer("ltrim", leading=True, trailing=False),
    "rtrim": _trimmer("rtrim", leading=False, trailing=True),
    "btrim": _trimmer("btrim", leading=True, trailing=True),
    "trim": lambda text: _string("trim", text).strip(_WHITE_SPACE),
    "tolower": _lower,
    "lower": _lower,
    "toupper": _upper,
    "upper": _upper,
    "normalize": _normalize,
    "is normalized": _is_normalized,
    "char_length": _char_length,
    "character_length": _char_length,
}

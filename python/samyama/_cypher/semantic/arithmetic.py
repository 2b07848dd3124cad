"""The types of the operators ``+ - * / % ^``.

For each operator this module says which operands it accepts and which type the result has. The
executor computes the values.
"""

from samyama._cypher.semantic.types import (
    ANY,
    FLOAT,
    LIST,
    NUMBER,
    STRING,
    Type,
    is_compatible,
    of,
)

__all__ = ["operands", "result"]

_TEMPORAL = of("DATE", "LOCAL_TIME", "ZONED_TIME", "LOCAL_DATETIME", "ZONED_DATETIME")
_DURATION = of("DURATION")
_VECTOR = of("VECTOR")
_SCALABLE = of("INTEGER", "FLOAT", "DURATION")
_ADDABLE = of("INTEGER", "FLOAT", "STRING", "BOOLEAN", "LIST", "DURATION", *sorted(_TEMPORAL.names))
_CONCATENABLE = of("INTEGER", "FLOAT", "STRING", "LIST")

#: The accepted types of the left and the right operand.
_OPERANDS: dict[str, tuple[Type, Type]] = {
    "-": (of("INTEGER", "FLOAT", "DURATION", *sorted(_TEMPORAL.names)), _SCALABLE),
    "*": (_SCALABLE, _SCALABLE),
    "/": (_SCALABLE, NUMBER),
    "%": (NUMBER, NUMBER),
    "^": (NUMBER, NUMBER),
}


def operands(operator: str, left: Type, right: Type) -> tuple[Type, Type]:
    """Returns the types that the operator accepts on both sides. For ``+`` they depend on the other operand."""
    if operator != "+":
        return _OPERANDS[operator]
    if is_compatible(left, LIST) or is_compatible(right, LIST):
        return ANY, ANY
    if left.names <= NUMBER.names or right.names <= NUMBER.names:
        with_number = of("INTEGER", "FLOAT", "STRING")
        return with_number, with_number
    # A string can be concatenated with any value that has a string form. If both types are known already,
    # fewer types are accepted, as in Neo4j.
    if {left.names, right.names} == {STRING.names, _VECTOR.names}:
        return left, right
    return (
        _CONCATENABLE if right.names == STRING.names else _ADDABLE,
        _CONCATENABLE if left.names == STRING.names else _ADDABLE,
    )


def result(operator: str, left: Type, right: Type) -> Type:
    """Returns the type of the result."""
    if operator == "^":
        return FLOAT
    numbers = left.names <= NUMBER.names and right.names <= NUMBER.names
    if numbers and left.names == right.names:
        return left
    if numbers:
        return FLOAT if FLOAT.names in (left.names, right.names) else NUMBER
    if operator != "+":
        return ANY
    if left.names == LIST.names or right.names == LIST.names:
        return LIST
    if left.names == STRING.names or right.names == STRING.names:
        return STRING if not (is_compatible(left, LIST) or is_compatible(right, LIST)) else ANY
    if left.names <= _TEMPORAL.names and right.names == _DURATION.names:
        return left
    return ANY

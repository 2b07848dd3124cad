"""Static types and scopes (openCypher 9, chapter 2; TCK, errors at compile time).

There are few types, because only definite errors may be rejected. ``any`` (parameters, properties, map entries,
mixed lists) is always accepted.
"""

from dataclasses import dataclass

from tests.support.reference.errors import fail_static

__all__ = ["ANY", "Scope", "Type", "element_of", "is_compatible", "list_of"]


@dataclass(frozen=True)
class Type:
    name: str
    inner: Type | None = None


ANY = Type("any")
Scope = dict[str, Type]


def list_of(inner: Type) -> Type:
    return Type("list", inner)


def element_of(kind: Type) -> Type:
    return (kind.inner or ANY) if kind.name == "list" else ANY


def is_compatible(kind: Type, *names: str) -> bool:
    """Return whether the type is compatible with one of these. Null is compatible with all."""
    if kind.name in ("any", "null"):
        return True
    if kind.name == "number":
        return bool({"number", "integer", "float"} & set(names))
    return kind.name in names or (kind.name in ("integer", "float") and "number" in names)


def look_up(scope: Scope, name: str) -> Type:
    if name not in scope:
        fail_static("UndefinedVariable", name)
    return scope[name]


def declare(scope: Scope, name: str, kind: Type) -> None:
    """Declare a variable that must not be in scope yet."""
    if name in scope:
        fail_static("VariableAlreadyBound", name)
    scope[name] = kind

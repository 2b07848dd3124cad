"""Finds the imports between the top-level modules of a Rust crate, and the cycles among them.

A top-level module is a file or a folder directly below ``src``. Every path that begins with ``crate::``, ``super::`` or
``self::`` counts, inside a ``use`` declaration or not. A name that ``lib.rs`` exports counts for the module that
it comes from. Tests and comments do not count.
"""

import re
from collections.abc import Iterator

Files = dict[str, str]

_USE = re.compile(r"^\s*(?:pub(?:\([^)]*\))? )?use ([^;]+);", re.MULTILINE)
_PATH = re.compile(r"\b(?:crate|super|self)(?:::\w+)+")
_INLINE_TESTS = re.compile(r"^#\[cfg\((?:all\()?test\b.*\n(?:#\[.*\n)*mod \w+ \{", re.MULTILINE)


def is_test(path: str) -> bool:
    """Returns whether a Rust file contains only tests.

    >>> is_test("crates/raft/src/log/crash_tests.rs"), is_test("crates/raft/src/log/group.rs")
    (True, False)
    """
    return path.endswith("tests.rs") or "/tests/" in path or "/examples/" in path


def without_tests(text: str) -> str:
    """Returns a Rust file without the module of tests at its end."""
    return _INLINE_TESTS.split(text, maxsplit=1)[0]


def use_paths(tree: str) -> Iterator[str]:
    """Yields the paths of a ``use`` declaration.

    >>> list(use_paths("crate::a::{b, c::{d, e as f}}"))
    ['crate::a::b', 'crate::a::c::d', 'crate::a::c::e as f']
    """
    stem, brace, rest = tree.strip().partition("{")
    if not brace:
        yield stem
        return
    depth, begin = 0, 0
    for i, char in enumerate(rest):
        if depth == 0 and char in ",}":
            if rest[begin:i].strip():
                yield from (stem + path for path in use_paths(rest[begin:i]))
            begin = i + 1
        depth += (char == "{") - (char == "}")


def _mentioned_paths(text: str) -> Iterator[str]:
    code = re.sub(r"//.*|pub\(in [^)]*\)", "", without_tests(text))
    for tree in _USE.findall(code):
        yield from use_paths(tree)
    yield from _PATH.findall(_USE.sub("", code))


def _first_name(module: list[str], path: str) -> str | None:
    """Returns the first name of a path, relative to the crate root.

    Returns None for a path into another crate.
    """
    names = path.partition(" as ")[0].split("::")
    if names[0] not in ("crate", "super", "self"):
        return None
    while names and names[0] in ("crate", "super", "self"):
        module = {"crate": [], "super": module[:-1], "self": module}[names.pop(0)]
    return next(iter(module + names), None)


def imports(files: Files, crate: str) -> dict[str, dict[str, list[str]]]:
    """Returns for each top-level module the others that it imports, each with its locations as ``file: path``."""
    source = f"crates/{crate}/src/"
    contents = {
        path.removeprefix(source): text
        for path, text in files.items()
        if path.startswith(source) and path.endswith(".rs") and not is_test(path)
    }
    exported = {
        re.split("::| as ", path)[-1]: re.sub("^(self|crate)::", "", path).split("::")[0]
        for path in _mentioned_paths(contents.pop("lib.rs", ""))
    }
    modules = {file: file.removesuffix(".rs").removesuffix("/mod").split("/") for file in contents}
    result: dict[str, dict[str, list[str]]] = {module[0]: {} for module in modules.values()}
    for file, module in modules.items():
        for path in _mentioned_paths(contents[file]):
            name = _first_name(module, path) or ""
            target = name if name in result else exported.get(name, "")
            if target in result and target != module[0]:
                result[module[0]].setdefault(target, []).append(f"{file}: {path}")
    return result


def cycles(files: Files, crate: str) -> list[list[str]]:
    """Returns the groups of top-level modules that import each other, directly or through others.

    The largest is first.
    """
    edges = imports(files, crate)

    def reachable(start: str) -> set[str]:
        reached: set[str] = set()
        pending = [start]
        while pending:
            new = edges[pending.pop()].keys() - reached
            reached |= new
            pending += new
        return reached

    reach = {module: reachable(module) for module in edges}
    groups = {
        frozenset(other for other in reach[source] if source in reach[other]) for source in edges
    }
    return sorted((sorted(group) for group in groups if group), key=len, reverse=True)

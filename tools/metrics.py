"""Code structure metrics for ``tools/structure.py``.

Each function takes a mapping from path to text, so it works on any commit. The metrics are text-based estimates,
meant to show trends.
"""

import ast
import re
from collections import Counter
from collections.abc import Iterator

from tools import modules

Files = dict[str, str]

#: The simulator, the benchmarks and the library for tests are not part of the product.
NOT_PRODUCT = (
    "crates/sim/",
    "crates/bolt/src/load/",
    "python/samyama/testing/",
)


def product(files: Files) -> Files:
    """Returns the source files of the product, without their tests."""
    return {
        path: modules.without_tests(text)
        for path, text in files.items()
        if path.startswith(("crates/", "python/"))
        and not (path.startswith(NOT_PRODUCT) or modules.is_test(path))
    }


def lines_of(files: Files, folder: str) -> int:
    """Returns the number of lines of code in a file or directory. Blank lines do not count."""
    return sum(
        sum(1 for line in text.splitlines() if line.strip())
        for path, text in files.items()
        if path.startswith((f"{folder}/", f"{folder}.")) and path.endswith((".py", ".rs"))
    )


# Names and comments.

_RUST_TYPE = re.compile(r"^(?:pub(?:\([^)]*\))? )?(?:struct|enum|union|trait|type) (\w+)", re.M)
_PYTHON_TYPE = re.compile(r"^class (\w+)", re.M)


def shared_names(files: Files, suffix: str) -> Counter[str]:
    """Returns the names that three or more types have, with the number of these types.

    Call it for each language, because a Rust type and its Python counterpart should have the same name.
    """
    pattern = _RUST_TYPE if suffix == ".rs" else _PYTHON_TYPE
    names = Counter(
        name
        for path, text in files.items()
        if path.endswith(suffix)
        for name in pattern.findall(text)
    )
    return Counter({name: count for name, count in names.items() if count >= 3})


_FRAGMENT_START = re.compile(
    r"(What|Of|It|Its|By|Who|Nobody|There|None|True|False|Whether|As|Where|How|To)\b"
)
_NOUN_START = re.compile(r"(A|An|The|One|All|Every|Each|No|In|On|From|For|With|Those)\b")
_VERB = re.compile(
    r"\b(is|are|was|were|be|been|has|have|had|can|cannot|could|may|might|must|will|would|do|does|did"
    r"|\w+s|\w+ed)\b"
)


def is_fragment(comment: str) -> bool:
    """Returns whether a doc comment seems to begin with a fragment instead of a sentence.

    It does if its first word is in `_FRAGMENT_START`. It also does if it begins with an article, a preposition or the
    like, and its first sentence has no word that may be a verb: a form of "be", "have" or "do", a modal verb, or any
    word that ends in "s" or "ed".

    >>> is_fragment("Of which it is none."), is_fragment("The next frame."), is_fragment("The writer opens.")
    (True, True, False)
    """
    first_sentence = re.split(r"[.:;](?:\s|$)", comment, maxsplit=1)[0]
    if _FRAGMENT_START.match(comment):
        return True
    return bool(_NOUN_START.match(comment)) and not _VERB.search(first_sentence)


def doc_comments(files: Files) -> Iterator[str]:
    """Yields the doc comments of Rust and the docstrings of Python."""
    kinds = ast.Module | ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef
    for path, text in files.items():
        if path.endswith(".rs"):
            for block in re.findall(r"(?:^[ \t]*//[/!](?!/).*\n)+", text, re.M):
                yield " ".join(line.strip()[3:].strip() for line in block.splitlines()).strip()
        elif path.endswith(".py"):
            for node in ast.walk(ast.parse(text)):
                if isinstance(node, kinds) and (comment := ast.get_docstring(node)):
                    yield comment


# Repeated code.

REPEATED_LINES_MIN = 6


def duplicate_locations(files: Files) -> list[str]:
    """Returns the locations, as ``path:line``, that duplicate six or more earlier lines.

    Lines are compared without comments and surrounding space. Lines without a letter or digit and imports are skipped.
    """
    seen: dict[tuple[str, ...], tuple[str, int]] = {}
    locations = []
    for path, text in sorted(files.items()):
        if not path.endswith((".py", ".rs")):
            continue
        lines = [
            (number, line)
            for number, raw in enumerate(text.splitlines(), 1)
            if re.search(r"\w", line := re.sub(r"(//|# ).*", "", raw).strip())
            and not re.match(r"(pub )?use |import |from ", line)
        ]
        repeated_until = 0
        for i in range(len(lines) - REPEATED_LINES_MIN + 1):
            window = tuple(line for _, line in lines[i : i + REPEATED_LINES_MIN])
            earlier = seen.setdefault(window, (path, i))
            if earlier[0] != path or i - earlier[1] >= REPEATED_LINES_MIN:
                if i >= repeated_until:
                    locations.append(f"{path}:{lines[i][0]}")
                repeated_until = i + REPEATED_LINES_MIN
    return locations


def report(files: Files) -> Iterator[tuple[str, str]]:
    """Yields the name and the value of each metric."""
    for crate in sorted({path.split("/")[1] for path in files if path.startswith("crates/")}):
        if sizes := [len(cycle) for cycle in modules.cycles(files, crate)]:
            yield f"import cycles in crates/{crate}", f"{len(sizes)}, of {sizes} top-level modules"
    for language, suffix in (("Rust", ".rs"), ("Python", ".py")):
        names = shared_names(product(files), suffix)
        most_common = ", ".join(f"{name} {count}" for name, count in names.most_common(4))
        yield (
            f"names of three or more types in the product, {language}",
            f"{len(names)} ({most_common})",
        )
    comments = list(doc_comments(files))
    fragments = sum(map(is_fragment, comments))
    yield (
        "doc comments that begin with a fragment",
        f"{100 * fragments / max(1, len(comments)):.1f} % ({fragments} of {len(comments)})",
    )
    locations = duplicate_locations(files)
    rust = sum(".rs:" in location for location in locations)
    yield (
        f"places that repeat {REPEATED_LINES_MIN} or more lines",
        f"{len(locations)} ({rust} in Rust, {len(locations) - rust} in Python)",
    )

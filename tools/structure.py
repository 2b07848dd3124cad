"""Prints the structure of the code: crates with their dependencies, the longest files and functions, and some metrics.

``python -m tools.structure`` describes the files of this checkout, ``python -m tools.structure --at COMMIT`` those of a
commit. The output is for reading; ``tests/unit/repository`` has the rules.
"""

import argparse
import ast
import re
import subprocess
import tomllib
from collections.abc import Iterator
from pathlib import Path

from tools.metrics import lines_of, product, report

ROOT = Path(__file__).resolve().parent.parent
RUST_FUNCTION = re.compile(
    r"^(\s*)(?:pub(?:\([^)]*\))?\s+)?(?:const\s+)?(?:async\s+)?(?:unsafe\s+)?fn\s+(\w+)"
)


def _git(*arguments: str) -> str:
    return subprocess.run(
        ["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=True
    ).stdout


def tracked_files(*suffixes: str) -> list[Path]:
    """Returns the files that git tracks or would add, by suffix."""
    listing = _git("ls-files", "--cached", "--others", "--exclude-standard")
    return sorted(
        ROOT / name
        for name in set(listing.splitlines())
        if name.endswith(suffixes) and (ROOT / name).is_file()
    )


def read_files(commit: str | None = None) -> dict[str, str]:
    """Returns the text of all source files and manifests by path, from the checkout or from a commit."""
    suffixes = (".py", ".pyi", ".rs", "Cargo.toml")
    if commit is None:
        return {str(p.relative_to(ROOT)): p.read_text("utf-8") for p in tracked_files(*suffixes)}
    names = _git("ls-tree", "-r", "--name-only", commit).splitlines()
    return {name: _git("show", f"{commit}:{name}") for name in names if name.endswith(suffixes)}


def code_lines(text: str) -> int:
    """Returns the number of lines that are not blank."""
    return sum(1 for line in text.splitlines() if line.strip())


def python_share(files: dict[str, str] | None = None) -> tuple[int, int]:
    """Returns the non-blank lines of Python and of Rust in the product."""
    lines = {name: code_lines(text) for name, text in product(files or read_files()).items()}
    python = sum(count for name, count in lines.items() if name.endswith((".py", ".pyi")))
    return python, sum(count for name, count in lines.items() if name.endswith(".rs"))


def crate_dependencies(files: dict[str, str] | None = None) -> dict[str, list[str]]:
    """Returns each crate's workspace dependencies. Dependencies of tests do not count."""
    edges = {}
    for name, text in sorted((files or read_files()).items()):
        if re.fullmatch(r"crates/\w+/Cargo.toml", name):
            dependencies = tomllib.loads(text).get("dependencies", {})
            ours = [d.removeprefix("samyama-") for d in dependencies if d.startswith("samyama-")]
            edges[name.split("/")[1]] = sorted(ours)
    return edges


def functions(files: dict[str, str]) -> Iterator[tuple[int, str]]:
    """Yields the length and location of every function. A Rust function ends at a brace with its own indentation."""
    for name, text in files.items():
        if name.endswith(".py"):
            for node in ast.walk(ast.parse(text)):
                if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
                    length = (node.end_lineno or node.lineno) - node.lineno + 1
                    yield length, f"{name}:{node.lineno} {node.name}"
        if name.endswith(".rs"):
            lines = text.splitlines()
            for number, line in enumerate(lines):
                match = RUST_FUNCTION.match(line)
                if match and not line.rstrip().endswith(";"):
                    closing = match[1] + "}"
                    ends = (i for i in range(number, len(lines)) if lines[i].rstrip() == closing)
                    if (end := next(ends, None)) is not None:
                        yield end - number + 1, f"{name}:{number + 1} {match[2]}"


def main() -> None:

    parser = argparse.ArgumentParser(description="Print the structure of the code.")
    parser.add_argument("--at", metavar="COMMIT", help="describe this commit, not the checkout")
    files = read_files(parser.parse_args().at)

    python, rust = python_share(files)
    share = 100 * python / max(1, python + rust)
    print(f"The product has {python} lines of Python and {rust} of Rust: {share:.1f} % Python.")
    print("Blank lines, tests, the simulator and benchmarks are not counted.\n")
    print("Crates, their lines with tests, their top-level files, and the crates that they use:")
    for crate, ours in crate_dependencies(files).items():
        top = sum(name.rpartition("/")[0] == f"crates/{crate}/src" for name in files)
        lines = lines_of(files, f"crates/{crate}")
        print(f"  {crate:<11}{lines:>7}{top:>4}   {', '.join(ours) or '-'}")
    print("\nPython packages:")
    for package in sorted(n for n in files if re.match(r"python/samyama/.*__init__\.py", n)):
        directory = package.removesuffix("/__init__.py")
        lines = sum(code_lines(t) for n, t in files.items() if n.rpartition("/")[0] == directory)
        print(f"  {directory.removeprefix('python/'):<34}{lines:>7}")
    longest = sorted(((code_lines(text), name) for name, text in files.items()), reverse=True)
    print("\nLongest files:", *(f"  {lines:>6}  {name}" for lines, name in longest[:10]), sep="\n")
    longest = sorted(functions(files), reverse=True)
    print(
        "\nLongest functions:", *(f"  {n:>6}  {location}" for n, location in longest[:10]), sep="\n"
    )
    print("\nStructure metrics (see tools/metrics.py):")
    for name, value in report(files):
        print(f"  {name:<56}{value}")


if __name__ == "__main__":
    main()

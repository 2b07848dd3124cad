"""Collects the licence texts of the crates that the engine links, for the wheel."""

import json
import subprocess
from collections import defaultdict
from operator import itemgetter
from pathlib import Path

__all__ = ["collect"]

ROOT = Path(__file__).resolve().parents[1]
OUTPUT = ROOT / "python/samyama/THIRD_PARTY_LICENSES.txt"
NAMES = ("licen", "copying", "copyright", "notice", "unlicense")

type Crate = dict[str, str]


def _cargo(arguments: str) -> str:
    return subprocess.check_output(["cargo", *arguments.split(), "--locked"], cwd=ROOT, text=True)


def _own_texts(crate: Crate) -> list[str]:
    return [
        file.read_text("utf-8", "replace").strip()
        for file in sorted(Path(crate["manifest_path"]).parent.rglob("*"))
        if file.name.lower().startswith(NAMES) and file.suffix != ".rs" and file.is_file()
    ]


def _missing_texts(crate: Crate, crates: list[Crate]) -> list[str]:
    """Return the texts for a crate that was published without any."""
    if "Apache-2.0" in crate["license"]:
        return [(ROOT / "LICENSE").read_text("utf-8").strip()]
    origin = itemgetter("repository", "license")
    siblings = (other for other in crates if crate["repository"] and origin(other) == origin(crate))
    texts = [text for sibling in siblings for text in _own_texts(sibling)]
    assert texts, f"{crate['name']} has no licence text"
    return texts


def collect() -> str:
    """Return each distinct text, after the crates that have it. This includes vendored C libraries."""
    tree = _cargo(
        "tree -p samyama-py --all-features --target all -e normal,no-proc-macro --prefix none"
    )
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}
    packages = json.loads(_cargo("metadata --all-features --format-version 1"))["packages"]
    crates = [c for c in packages if c["source"] and (c["name"], f"v{c['version']}") in linked]
    crates_by_text = defaultdict(list)
    for crate in crates:
        texts = _own_texts(crate) or _missing_texts(crate, crates)
        for text in dict.fromkeys(texts):
            crates_by_text[text].append(f"{crate['name']} {crate['version']} ({crate['license']})")
    sections = (
        "\n".join(["=" * 80, *names, "", text, ""]) for text, names in crates_by_text.items()
    )
    return "\n".join(["The engine of Samyama contains the following Rust crates.\n", *sections])


if __name__ == "__main__":
    OUTPUT.write_text(collect(), "utf-8")

"""Collects the licence texts of the crates that the engine links, for the wheel."""

import json
import subprocess
from collections import defaultdict
from pathlib import Path

__all__ = ["collect"]

ROOT = Path(__file__).resolve().parents[1]
OUTPUT = ROOT / "python/samyama/THIRD_PARTY_LICENSES.txt"
NAMES = ("licen", "copying", "copyright", "notice", "unlicense")


def _cargo(arguments: str) -> str:
    return subprocess.check_output(["cargo", *arguments.split(), "--locked"], cwd=ROOT, text=True)


def collect() -> str:
    """Return each distinct text, after the crates that have it. This includes vendored C libraries."""
    tree = _cargo(
        "tree -p samyama-py --all-features --target all -e normal,no-proc-macro --prefix none"
    )
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}
    crates_by_text = defaultdict(list)
    for crate in json.loads(_cargo("metadata --all-features --format-version 1"))["packages"]:
        if crate["source"] is None or (crate["name"], f"v{crate['version']}") not in linked:
            continue
        files = sorted(Path(crate["manifest_path"]).parent.rglob("*"))
        texts = [
            file.read_text("utf-8", "replace").strip()
            for file in files
            if file.name.lower().startswith(NAMES) and file.suffix != ".rs" and file.is_file()
        ]
        if not texts:
            assert "Apache-2.0" in crate["license"], f"{crate['name']} has no licence text"
            texts = [(ROOT / "LICENSE").read_text("utf-8").strip()]
        for text in dict.fromkeys(texts):
            crates_by_text[text].append(f"{crate['name']} {crate['version']} ({crate['license']})")
    sections = (
        "\n".join(["=" * 80, *crates, "", text, ""]) for text, crates in crates_by_text.items()
    )
    return "\n".join(["The engine of Samyama contains the following Rust crates.\n", *sections])


if __name__ == "__main__":
    OUTPUT.write_text(collect(), "utf-8")

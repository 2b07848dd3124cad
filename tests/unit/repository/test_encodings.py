"""An encoding must not change without a new cluster version (``docs/architecture/versions.md``).

This covers the derived encodings and the tags. ``crates/replica/src/encoding_tests.rs`` covers the handwritten ones.
"""

import re
from collections.abc import Iterator
from pathlib import Path

from tests.support.paths import ROOT

RECORDED = Path(__file__).with_name("encodings")
DERIVED = re.compile(
    r"^#\[derive\([^)]*BorshSerialize[^)]*\)\]\n(?:#.*\n)*(?:pub\S* )?(\w+ .*;$|(?s:.*?)^\})", re.M
)
CONSTANT = re.compile(
    r"^(?:pub\S* )?const (\w+): (?:u8|u16|&\[u8; \d\]|Revisions|ClusterVersion) = (.*);", re.M
)
#: The crates and modules whose bytes another release reads.
SOURCES = (
    "bytes",
    "raft",
    "replica",
    "graph/src/codec",
    "session/src/history",
    "session/src/forward",
)


def encodings() -> Iterator[str]:
    for file in sorted(ROOT.glob("crates/*/src/**/*.rs")):
        if "tests" in file.stem or "tests" in file.parent.name:
            continue
        text = re.sub(r"(?m)^ *//.*\n", "", file.read_text("utf-8"))
        for definition in DERIVED.findall(text):
            yield " ".join(re.sub(r"pub(\(\w+\))? ", "", definition).split())
        if any(file.is_relative_to(ROOT / "crates" / source) for source in SOURCES):
            yield from (f"{name} = {value}" for name, value in CONSTANT.findall(text))


def test_the_encodings_are_those_of_the_newest_cluster_version(update: bool) -> None:
    """``--update`` records a new version. After a mere renaming, edit the file by hand."""
    current = sorted(encodings())
    [version] = [line.split()[-1] for line in current if line.startswith("NEWEST_VERSION")]
    file = RECORDED / f"{version}.txt"
    if update and not file.exists():
        file.write_text("\n".join([*current, ""]), "utf-8")
    assert current == file.read_text("utf-8").splitlines()

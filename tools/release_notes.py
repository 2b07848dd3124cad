"""Prints the section of ``CHANGELOG.md`` for a tag. It fails if the tag does not match the package version."""

import argparse
import re
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]


def release_notes(tag: str, version: str, changelog: str) -> str:
    """Returns the text below the version's heading.

    Raises:
        ValueError: The tag names another version, or the changelog has no section for it.
    """
    if tag != f"v{version}":
        raise ValueError(f"the tag is {tag}, but pyproject.toml has the version {version}")
    for section in changelog.split("\n## "):
        heading, _, notes = section.partition("\n")
        if re.fullmatch(rf"{re.escape(version)} - \d{{4}}-\d\d-\d\d", heading) and notes.strip():
            return notes.strip()
    raise ValueError(f"CHANGELOG.md has no notes under '## {version} - YYYY-MM-DD'")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tag", help="for example v0.1.0")
    version = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["version"]
    changelog = (ROOT / "CHANGELOG.md").read_text("utf-8")
    try:
        print(release_notes(parser.parse_args().tag, version, changelog))
    except ValueError as error:
        parser.error(str(error))


if __name__ == "__main__":
    main()

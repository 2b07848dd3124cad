"""The workflows run only on GitHub, so these tests check what they expect of the repository."""

import re
import tomllib

import pytest
import yaml
from tests.support.paths import ROOT
from tools.release_notes import release_notes

WORKFLOWS = ROOT / ".github/workflows"
CHANGELOG = """# Changelog
## Unreleased
- c
## 0.2.0 - 2027-02-01
### Fixed
- b
## 0.1.0 - 2027-01-01
- a
"""


def test_the_notes_are_the_section_of_the_version() -> None:
    assert release_notes("v0.2.0", "0.2.0", CHANGELOG) == "### Fixed\n- b"


@pytest.mark.parametrize(("tag", "reason"), [("v0.2.0", "the tag is"), ("v0.3.0", "no notes")])
def test_a_release_that_is_not_prepared_is_rejected(tag: str, reason: str) -> None:
    with pytest.raises(ValueError, match=reason):
        release_notes(tag, "0.3.0", CHANGELOG)


def test_the_release_is_built_with_the_pinned_maturin() -> None:
    release = yaml.safe_load((WORKFLOWS / "release.yml").read_text("utf-8"))
    pinned = f'"maturin=={release["env"]["MATURIN_VERSION"]}"'
    assert pinned in (ROOT / "pyproject.toml").read_text("utf-8")


def test_the_lock_file_has_every_pin() -> None:
    groups = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["dependency-groups"]
    pins = {
        re.sub(r"\[.*\]|;.*", "", line)
        for group in groups.values()
        for line in group
        if "==" in line
    }
    assert pins <= set((ROOT / "constraints.txt").read_text("utf-8").split()), "run `make lock`"

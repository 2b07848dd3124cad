"""Every rule has exactly one golden script, whose plans are up to date."""

from pathlib import Path

import pytest
from tests.embedded.planner.scripts import HERE, run, scripts
from tests.support import markdown

from samyama._cypher.planner import rules


@pytest.mark.parametrize("path", scripts(), ids=lambda path: path.stem)
def test_script(path: Path, update: bool) -> None:
    markdown.compare(path, run(path), update)


@pytest.mark.parametrize("path", scripts(), ids=lambda path: path.stem)
def test_a_script_shows_where_its_rule_applies_and_where_not(path: Path) -> None:
    text = path.read_text("utf-8")
    assert "```before\n" in text, "no example where the rule applies"
    assert "```same\n" in text, "no example where the rule does not apply"


def test_every_rule_has_a_file_and_a_script() -> None:
    modules = {path.stem for path in Path(rules.__file__).parent.glob("*.py")} - {"__init__"}
    assert modules == set(rules.RULES), "one rule per file, named after it"
    assert {path.stem for path in HERE.glob("*.md")} == set(rules.RULES), "one script per rule"

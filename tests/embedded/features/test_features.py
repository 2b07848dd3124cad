"""Runs the feature scripts, and keeps the table in docs/cypher/features.md in sync with them."""

import pytest
from tests.embedded.features.scripts import Script, feature_table, load_all
from tests.support import markdown
from tests.support.paths import ROOT

SCRIPTS = load_all()


@pytest.mark.parametrize("script", SCRIPTS, ids=lambda script: script.path.stem)
def test_script(script: Script, update: bool) -> None:
    markdown.compare(script.path, script.run(), update)


def test_the_table_of_features_is_current(update: bool) -> None:
    markdown.compare(ROOT / "docs/cypher/features.md", feature_table(), update)


def test_every_script_has_an_example() -> None:
    empty = [script.path.name for script in SCRIPTS if script.text.count("```cypher") == 0]
    assert not empty, f"scripts without a query: {empty}"

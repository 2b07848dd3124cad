"""Pages that are written for GitHub keep their meaning on the site. `make site` builds the site itself."""

import pytest
from tests.support.paths import ROOT
from tools.build_site import translate_blocks, translate_links


def links(text: str, source_url: str = "") -> str:
    return translate_links(text, ROOT / "docs/index.md", {ROOT / "tests/README.md"}, source_url)


def test_a_link_to_a_folder_leads_to_its_page() -> None:
    assert links("[the\ntests](../tests/#top)") == "[the\ntests](../tests/README.md#top)"


def test_a_link_to_a_source_file_leads_to_the_repository_if_there_is_one() -> None:
    link = "[`make`](../Makefile#L3)"
    assert links(link, "https://example.org/v1") == "[`make`](https://example.org/v1/Makefile#L3)"
    assert links(link) == "`make`"


def test_a_dead_link_is_rejected_but_code_is_ignored() -> None:
    with pytest.raises(FileNotFoundError, match=r"links to missing\.rs"):
        links("[it](missing.rs)")
    text = "`[r](b)` [it](https://example.org)\n```\n`a` [r](b)\n```\n"
    assert links(text) == text


@pytest.mark.parametrize(
    ("original", "translated"),
    [
        ("Text:\n- a\n  - b\n    c\n", "Text:\n\n- a\n    - b\n        c\n"),
        ("1. a\n\n   b\n2. c\n", "1. a\n\n    b\n\n2. c\n"),
        ("```yaml file=a.yml\n- a\n  b\n```\n", '```yaml title="a.yml"\n- a\n  b\n```\n'),
        ("| `a\\|b` \\| c |\n| --- |\n", "| `a|b` \\| c |\n| --- |\n"),
    ],
)
def test_blocks_are_translated(original: str, translated: str) -> None:
    assert translate_blocks(original) == translated

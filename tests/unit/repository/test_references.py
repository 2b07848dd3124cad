"""Generated pages are up to date, and list exactly the public API."""

import importlib
import importlib.util

import pytest
from tests.support.paths import ROOT
from tools import reference_pages

PAGES = reference_pages.pages()


@pytest.mark.parametrize("path", PAGES)
def test_the_page_is_up_to_date(path: str, update: bool) -> None:
    text = PAGES[path]()
    if update:
        (ROOT / path).parent.mkdir(parents=True, exist_ok=True)
        (ROOT / path).write_text(text, "utf-8")
    assert (ROOT / path).exists(), "run: python tools/reference_pages.py"
    assert (ROOT / path).read_text("utf-8") == text, "run: python tools/reference_pages.py"


@pytest.mark.parametrize("name", reference_pages.PUBLIC_MODULES)
def test_all_lists_the_public_names(name: str) -> None:
    module = importlib.import_module(name)
    assert sorted(module.__all__, key=lambda n: (n[0] == "_", n.lower())) == sorted(
        set(module.__all__), key=lambda n: (n[0] == "_", n.lower())
    ), "duplicate name"
    for member in module.__all__:
        value = getattr(module, member)
        assert member.startswith("__") or value.__doc__, f"{name}.{member} has no docstring"
    defined = {
        member
        for member, value in vars(module).items()
        if not member.startswith("_")
        and getattr(value, "__module__", "").startswith("samyama")
        and callable(value)
    }
    assert defined <= set(module.__all__), "a name can be imported and is not in __all__"

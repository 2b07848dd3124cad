"""Prepares the docstrings for the site. ``mkdocs.yml`` passes this extension to Griffe, the parser of mkdocstrings."""

import re
from typing import Any

import griffe


class SiteDocstrings(griffe.Extension):
    def on_instance(self, *, obj: griffe.Object, **_: Any) -> None:
        """Removes the markup of Sphinx that Markdown would print: roles, and the second colon before a block."""
        if obj.docstring:
            text = re.sub(
                r":(?:attr|class|data|exc|func|meth|mod):`[.~]*", "`", obj.docstring.value
            )
            obj.docstring.value = text.replace("::\n\n", ":\n\n")

    def on_class_members(self, *, cls: griffe.Class, **_: Any) -> None:
        """Hides the constructor of a class whose docstring says that another class creates its instances."""
        if cls.docstring and "Created by" in cls.docstring.value:
            cls.members.pop("__init__", None)

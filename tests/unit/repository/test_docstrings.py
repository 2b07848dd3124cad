"""Every public docstring gives the arguments, the result, the exceptions and an example, in Google's style.

``test_examples.py`` runs the examples. Of the exceptions, this file sees only those that a function raises directly.
"""

import dataclasses
import importlib
import inspect
import re
from collections.abc import Iterator
from typing import Any

import pytest
from tools.reference_pages import PUBLIC_MODULES

import samyama
import samyama.testing

#: Users get these objects from other objects, so the constructors are not public.
NOT_CONSTRUCTED = {
    samyama.AsyncResult,
    samyama.AsyncSession,
    samyama.AsyncTransaction,
    samyama.Client,
    samyama.GraphArrays,
    samyama.ProcedureContext,
    samyama.Record,
    samyama.Result,
    samyama.Session,
    samyama.Transaction,
    samyama.testing.Node,
}


def section(text: str, title: str) -> str:
    match = re.search(rf"^{title}:\n((?:    .*\n?|\n)+)", text, re.MULTILINE)
    return match[1] if match else ""


def entries(text: str, title: str) -> set[str]:
    return set(re.findall(r"^    \**(\w+): \S", section(text, title), re.MULTILINE))


def arguments(value: Any) -> set[str]:
    return set(inspect.signature(value).parameters) - {"self", "cls", "_"}


def function_gaps(function: Any, class_examples: str = "") -> Iterator[str]:
    name, text = function.__qualname__, inspect.getdoc(function) or ""
    if not text:
        yield f"{name}: the docstring is missing"
    if mismatches := arguments(function) ^ entries(text, "Args"):
        yield f"{name}: Args and the signature differ in {sorted(mismatches)}"
    has_result = inspect.signature(function).return_annotation not in (None, "None")
    if has_result and not (text.startswith("Return ") or section(text, "Returns")):
        yield f"{name}: Returns is missing"
    raised = set(re.findall(r"^ +raise ([A-Z]\w+)", inspect.getsource(function), re.MULTILINE))
    if missing := raised - entries(text, "Raises"):
        yield f"{name}: Raises lacks {sorted(missing)}"
    if not re.search(rf"\b{function.__name__}\(", section(text, "Examples") + class_examples):
        yield f"{name}: no example calls it"


def class_gaps(kind: type) -> Iterator[str]:
    name, text = kind.__name__, inspect.cleandoc(kind.__doc__ or "")
    examples = section(text, "Examples")
    if not text:
        yield f"{name}: the docstring is missing"
    if ">>>" not in examples and not issubclass(kind, Exception):
        yield f"{name}: Examples is missing"
    is_record = dataclasses.is_dataclass(kind) or issubclass(kind, tuple)
    has_constructor = getattr(vars(kind).get("__init__"), "__module__", "") == kind.__module__
    if (is_record or has_constructor) and kind not in NOT_CONSTRUCTED:
        described = entries(text, "Args") | entries(text, "Attributes")
        if missing := arguments(kind) - described:
            yield f"{name}: Args or Attributes lacks {sorted(missing)}"
    for key, member in vars(kind).items():
        inherits_text = not member.__doc__ and any(hasattr(base, key) for base in kind.__bases__)
        if key.startswith("_") or inherits_text:
            continue
        if isinstance(member, property) and not member.__doc__:
            yield f"{name}.{key}: the docstring is missing"
        elif inspect.isfunction(function := getattr(member, "__func__", member)):
            yield from function_gaps(function, examples)


@pytest.mark.parametrize("name", PUBLIC_MODULES)
def test_public_docstrings_are_complete(name: str) -> None:
    module = importlib.import_module(name)
    gaps: list[str] = []
    for value in (getattr(module, member) for member in module.__all__):
        if inspect.isclass(value):
            gaps += class_gaps(value)
        elif inspect.isfunction(value):
            gaps += function_gaps(value)
    assert not gaps, "\n".join(gaps)


def test_each_docstring_omission_is_detected() -> None:
    def halve(number: int) -> int:
        """Halve a number.

        Args:
            n: The former name of the argument.
        """
        if number % 2:
            raise ValueError(number)
        return number // 2

    assert [gap.partition(": ")[2] for gap in function_gaps(halve)] == [
        "Args and the signature differ in ['n', 'number']",
        "Returns is missing",
        "Raises lacks ['ValueError']",
        "no example calls it",
    ]

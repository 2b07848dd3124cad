"""Runs the examples in docstrings.

An example may use ``db``, an empty database, and ``cluster``, three nodes that all examples share.
"""

import doctest
import importlib
import pkgutil
import re
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from tools.reference_pages import PUBLIC_MODULES

import samyama
from samyama.testing import Cluster

pytestmark = pytest.mark.cluster

#: The first one starts the program. The others need libraries that only long targets install.
NOT_IMPORTED = {"samyama.__main__", "samyama.tables.spark"}
NEEDS_CLUSTER = ("samyama.testing.", "samyama.tables.", "samyama._client.client.")
MODULES = [
    "samyama",
    *(
        module.name
        for module in pkgutil.walk_packages(samyama.__path__, "samyama.")
        if module.name not in NOT_IMPORTED
    ),
]


def _examples() -> list[doctest.DocTest]:
    finder = doctest.DocTestFinder(exclude_empty=True)
    tests = [test for name in MODULES for test in finder.find(importlib.import_module(name))]
    return [test for test in tests if test.examples]


def _names_for(example: doctest.DocTest) -> dict[str, Any]:
    """The example of a public name sees only public names, as its reader does."""
    for module in map(importlib.import_module, PUBLIC_MODULES):
        public = {name: getattr(module, name) for name in module.__all__}
        owners = tuple(
            f"{member.__module__}.{member.__name__}."
            for member in public.values()
            if callable(member)
        )
        if f"{example.name}.".startswith(owners):
            return {"samyama": samyama} | ({} if module is samyama else public)
    return example.globs


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(3, links=True) as shared:
        yield shared


@pytest.fixture
def names(example: doctest.DocTest, request: pytest.FixtureRequest) -> Iterator[dict[str, Any]]:
    namespace = _names_for(example)
    source = "".join(step.source for step in example.examples)
    with ExitStack() as stack:
        if re.search(r"\bdb\.", source) and " as db" not in source:
            namespace["db"] = stack.enter_context(samyama.open())
        if example.name.startswith(NEEDS_CLUSTER) and re.search(r"\bcluster\b", source):
            namespace["cluster"] = cluster = request.getfixturevalue("cluster")
            # In reverse order: the next example gets a healthy cluster.
            stack.callback(cluster.wait_converged)
            stack.callback(cluster.start)
            stack.callback(cluster.heal)
        yield namespace


@pytest.mark.parametrize("example", _examples(), ids=lambda test: test.name)
def test_docstring_example(
    example: doctest.DocTest, names: dict[str, Any], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    example.globs = names
    runner = doctest.DocTestRunner(optionflags=doctest.ELLIPSIS, verbose=False)
    output: list[str] = []
    runner.run(example, out=output.append)
    assert runner.summarize(verbose=False).failed == 0, "".join(output)


def test_there_are_examples() -> None:
    names = {test.name for test in _examples()}
    assert {"samyama._client.database.open", "samyama._client.record.Record"} <= names

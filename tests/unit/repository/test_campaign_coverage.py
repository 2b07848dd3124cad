"""Every command, kind of statement and setting is in the campaign, or is exempt with a reason.

Coverage is derived from the source of the campaign's operations, so it cannot be overstated.
"""

import ast as python
import inspect
from collections.abc import Iterator
from contextlib import suppress
from fnmatch import fnmatch

import click
from tests.long.campaign import exempt, settings
from tests.long.campaign.registry import FOLDER

from samyama._cli import main
from samyama._cypher import CypherError, ast
from samyama._cypher.parser import parse
from samyama._cypher.tree import walk


def sources() -> Iterator[python.AST]:
    for path in [*FOLDER.glob("*.py"), FOLDER.parent / "generators.py", FOLDER.parent / "check.py"]:
        yield from python.walk(python.parse(path.read_text("utf-8")))


def assert_covered(
    description: str, available: set[str], used: set[str], reasons: dict[str, str]
) -> None:
    missing = available - used
    unexplained = sorted(n for n in missing if not any(fnmatch(n, p) for p in reasons))
    assert not unexplained, (
        f"{description} that the campaign lacks: {unexplained}. tests/long/campaign/README.md says how to add them"
    )
    obsolete = [p for p in reasons if not any(fnmatch(n, p) for n in missing)]
    assert not obsolete, f"tests/long/campaign/exempt.py need not list {obsolete}"
    assert all(reasons.values()), "every exemption has a reason"


def commands(group: click.Group, prefix: str = "") -> Iterator[str]:
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        if isinstance(command, click.Group):
            yield from commands(command, f"{prefix}{name} ")
        else:
            yield prefix + name


def test_every_command() -> None:
    used = {
        node.args[0].value
        for node in sources()
        if isinstance(node, python.Call) and python.unparse(node.func) == "run.command"
    }
    assert_covered("Commands", set(commands(main)), used, exempt.COMMANDS)


def statements() -> Iterator[ast.Statement]:
    """Yield all strings that are Cypher. In an f-string, each field stands for a query."""
    for node in sources():
        parts = node.values if isinstance(node, python.JoinedStr) else [node]
        text = "".join(
            str(getattr(part, "value", "")) if isinstance(part, python.Constant) else "RETURN 1"
            for part in parts
        )
        if isinstance(node, python.Constant | python.JoinedStr):
            with suppress(CypherError):
                yield parse(text)


def test_every_kind_of_statement() -> None:
    classes = [kind for _, kind in inspect.getmembers(ast, inspect.isclass)]
    kinds = {kind for kind in classes if issubclass(kind, ast.Clause | ast.Command)}
    # A base class counts as used together with any of its subclasses.
    used = {
        kind
        for statement in statements()
        for node in walk(statement)
        for kind in type(node).__mro__
    }
    assert_covered(
        "Clauses and commands",
        {kind.__name__ for kind in kinds},
        {kind.__name__ for kind in used},
        exempt.STATEMENTS,
    )


def test_every_setting() -> None:
    used = {*settings.RANDOMIZED, *settings.FILES}
    assert_covered("Settings", set(settings.schema()), used, exempt.SETTINGS)

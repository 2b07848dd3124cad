"""Golden tests of semantic analysis.

A script is a Markdown page with pairs of fenced blocks: `cypher` (one query) and either `error` (the TCK
classification, the GQL status, the message) or `variables` (the inferred types of a valid query). `--update`
regenerates the second blocks; review the diff.
"""

from pathlib import Path

import pytest
from tests.support import markdown
from tests.support.markdown import Block

from samyama._cypher.errors import CypherError
from samyama._cypher.parser import parse
from samyama._cypher.semantic import analyse
from samyama._engine.procedures import built_in

HERE = Path(__file__).parent
SCRIPTS = sorted(HERE.glob("*.md"))


def outcome_block(query: str) -> Block:
    try:
        statement = parse(query)
        types = analyse(query, statement, built_in(), {}).types
    except CypherError as error:
        header = f"{error.error_type} at {error.phase}: {error.detail} ({error.gql_status})"
        return Block("error", f"{header}\n{error.message}\n")
    lines = [f"{name.replace(chr(0), '#')} :: {kind}" for name, kind in types.items()]
    return Block("variables", "\n".join(lines) + "\n")


def run(block: Block) -> list[Block]:
    """Return a query with its current result."""
    return [block, outcome_block(block.text.rstrip())] if block.language == "cypher" else [block]


@pytest.mark.parametrize("path", SCRIPTS, ids=lambda path: path.stem)
def test_script(path: Path, update: bool) -> None:
    markdown.compare(path, markdown.with_results(path, ["error", "variables"], run), update)


def test_the_scripts_have_enough_examples() -> None:
    errors = sum(path.read_text("utf-8").count("```error") for path in SCRIPTS)
    assert errors >= 100, "too few invalid queries"

"""Evaluates expressions in both databases, using the same Bolt client."""

from collections.abc import Mapping, Sequence
from typing import Any

from tests.embedded.against_neo4j.values import ENTITIES
from tests.embedded.against_neo4j.wire import text_of

from samyama.testing.bolt import BoltConnection, BoltFailure

__all__ = ["Combination", "Runner", "clear_graph", "error_text", "prepare"]

#: A value for each placeholder of an expression.
Combination = tuple[str, ...]

#: Batch size for combinations that are expected to succeed.
BATCH_ROWS_MAX = 400
_ENTITIES = "MATCH p = (n:From {k: 1})-[r:LINK {k: 2}]->(:To)"
_LETTERS = "abcd"


def error_text(failure: BoltFailure) -> str:
    """The last part of the code: ``error TypeError``."""
    return f"error {failure.code.rpartition('.')[2]}"


def clear_graph(address: str) -> None:
    """Delete the whole graph."""
    with BoltConnection(address, timeout_s=120) as connection:
        connection.run("MATCH (n) DETACH DELETE n")


def prepare(address: str) -> None:
    """Replace the graph with the entities that are used as test values."""
    clear_graph(address)
    with BoltConnection(address, timeout_s=120) as connection:
        connection.run("CREATE (:From {k: 1})-[:LINK {k: 2}]->(:To)")


class Runner:
    """A connection to one of the two databases, which has been prepared."""

    def __init__(self, address: str) -> None:
        self.connection = BoltConnection(address, timeout_s=120)
        self._parameters: dict[str, Any] = {}

    def results(
        self, expr: str, combinations: Sequence[Combination], expected: Mapping[Combination, str]
    ) -> dict[Combination, str]:
        """Evaluate an expression for each combination. A failure gives ``error`` and its code.

        An error aborts the whole statement, so expected failures run individually, and the rest in batches.
        """
        evaluated: dict[Combination, str] = {}
        batchable = []
        for combination in combinations:
            if expected.get(combination, "error").startswith("error"):
                evaluated |= self._run_query(expr, [combination])
            else:
                batchable.append(combination)
        for first in range(0, len(batchable), BATCH_ROWS_MAX):
            evaluated |= self._run_query(expr, batchable[first : first + BATCH_ROWS_MAX])
        return evaluated

    def _run_query(self, expr: str, combinations: Sequence[Combination]) -> dict[Combination, str]:
        """Evaluate a batch in one statement, and bisect on failure."""
        text, parameters = self._statement(expr, combinations)
        try:
            rows = self.connection.run(text, parameters).rows
        except BoltFailure as failure:
            if len(combinations) == 1:
                return {combinations[0]: error_text(failure)}
            half = len(combinations) // 2
            return self._run_query(expr, combinations[:half]) | self._run_query(
                expr, combinations[half:]
            )
        return {
            combination: text_of(row[0])
            for combination, row in zip(combinations, rows, strict=True)
        }

    def _statement(
        self, expr: str, combinations: Sequence[Combination]
    ) -> tuple[str, dict[str, Any]]:
        """The values come out of a list of mixed types, so that no type is known before the statement runs."""
        values = list(dict.fromkeys(value for combination in combinations for value in combination))
        sent = [1, "a", *(self._parameter(value) for value in values if value not in ENTITIES)]
        positions = {value: i for i, value in enumerate(ENTITIES)}
        for value in values:
            positions.setdefault(value, len(positions) + 2)
        arguments = [_LETTERS[i] for i in range(len(combinations[0]))]
        aliases = ", ".join(f"v[row[{i}]] AS {letter}" for i, letter in enumerate(arguments))
        for letter in arguments:
            expr = expr.replace(f"${letter}", letter)
        evaluation = expr if expr.startswith("CREATE") else f"RETURN {expr}"
        aliases = aliases or "row"
        text = f"{_ENTITIES} WITH [n, r, p] + $v AS v UNWIND $rows AS row WITH {aliases} {evaluation} AS answer"
        rows = [[positions[value] for value in combination] for combination in combinations]
        return text, {"v": sent, "rows": rows}

    def _parameter(self, text: str) -> Any:
        """Evaluate a value in this database, for use as a parameter."""
        if text not in self._parameters:
            self._parameters[text] = self.connection.run(f"RETURN {text}").value
        return self._parameters[text]

"""Runs a schedule: the statements of several transactions in a fixed order, like PostgreSQL's isolation tester.

Each line is ``name: statement``, optionally followed by ``-> expectation``. A name that begins with ``auto`` has no
explicit transaction. The statement ``...`` resumes the one that waits. An expectation is ``waits``, ``ends``
(perhaps after a wait), the values of the first column, or ``!`` and a part of an error. ``terminate a`` ends ``a``.
"""

from concurrent.futures import Future, ThreadPoolExecutor

import samyama
from samyama._engine.config.schema import Limits, Settings
from samyama.errors import SamyamaError
from samyama.testing import wait_until

__all__ = ["play"]

_SETUP = "CREATE (:T {id: 1, v: 10}), (:T {id: 2, v: 20}), (:T {id: 3, v: 30})"
_SHORTHANDS = {f"@{name}": f"MATCH ({name}:T {{id: {id}}})" for id, name in enumerate("xyz", 1)}
_FIND_BY_NAME = "SHOW TRANSACTIONS YIELD transactionId, metaData WHERE metaData.name = $name RETURN transactionId"
_BLOCKED = "SHOW TRANSACTIONS YIELD metaData, status WHERE status STARTS WITH 'Blocked by' RETURN metaData.name"


class _Client:
    def __init__(self, database: samyama.Database, name: str, isolation: str | None) -> None:
        self._database, self._name = database, name
        self._metadata = {"name": name} | ({"samyama.isolation": isolation} if isolation else {})
        self._transaction: samyama.Transaction | None = None
        self.running: Future[str] = Future()

    def run(self, text: str) -> str:
        try:
            if text.startswith("terminate "):
                ids = self._database.execute(_FIND_BY_NAME, {"name": text.split()[1]}).value()
                return str(
                    self._database.execute("TERMINATE TRANSACTIONS $ids", {"ids": ids}).value()
                )
            if self._name.startswith("auto"):
                return str(self._database.execute(samyama.Query(text, self._metadata)).value())
            self._transaction = self._transaction or self._database.session().begin_transaction(
                self._metadata
            )
            if text not in ("commit", "rollback"):
                return str(self._transaction.run(text).value())
            getattr(self._transaction, text)()
        except SamyamaError as error:
            return f"!{error.code}: {error.message}"
        return "[]"

    def outcome(self) -> str | None:
        if self.running.done():
            return self.running.result()
        return "waits" if self._name in self._database.execute(_BLOCKED).value() else None


def play(schedule: str, isolation: str | None = None, **limits: int) -> None:
    """Run a schedule on the nodes ``@x``, ``@y`` and ``@z``, whose property ``v`` is 10, 20 and 30."""
    settings = Settings(limits=Limits(**{"idle_in_transaction_timeout_ms": 0} | limits))
    clients: dict[str, _Client] = {}
    for short, pattern in _SHORTHANDS.items():
        schedule = schedule.replace(short, pattern)
    with ThreadPoolExecutor(8) as threads, samyama.open(settings=settings) as database:
        database.execute(_SETUP).consume()
        for line in schedule.strip().splitlines():
            name, _, rest = line.strip().partition(": ")
            text, _, expected = rest.partition(" -> ")
            client = clients.setdefault(name, _Client(database, name, isolation))
            if text != "...":
                client.running = threads.submit(client.run, text)
            must_end = expected.startswith(("!", "ends")) or (text == "..." and expected != "waits")
            actual = client.running.result(60) if must_end else wait_until(line, client.outcome)
            if expected.startswith("!"):
                assert expected[1:] in actual, (line, actual)
            elif expected in ("", "ends"):
                assert actual.startswith("["), (line, actual)
            else:
                assert actual == expected, (line, actual)

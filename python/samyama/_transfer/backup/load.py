"""Loads the records of a backup into an empty database, in transactions of many records.

Constraints are created first, so that records which violate one are refused. Other indexes are
created last, because filling them once is faster. Nodes get new ids; a table maps the old ids to
the new ones until all relationships are loaded.

Loading is not atomic. If it is interrupted, the database holds a part of the records and must be
emptied before the next try.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from typing import Any, TypeVar

from samyama._client.convert.literals import quote_name
from samyama._client.retry import DEFAULT_RETRY
from samyama._client.session import Session, Transaction
from samyama._transfer.backup.file import Contents
from samyama._transfer.backup.values import decode
from samyama._transfer.backup.visibility import sees_everything
from samyama.errors import ClientError

__all__ = ["NotEmpty", "load_graph"]

#: Largest size of one transaction: large enough that the cost of a commit hardly matters, and small
#: enough for one entry of the log.
ROWS_MAX = 2_000
CHARACTERS_MAX = 4_000_000

T = TypeVar("T")


class NotEmpty(Exception):
    """The target is not empty. A backup can only be loaded into an empty database."""


def load_graph(
    session: Session,
    records: Iterable[dict[str, Any]],
    progress: Callable[[Contents], None] = lambda _: None,
) -> Contents:
    """Load all records, as :meth:`BackupFile.read` has checked them, and return their numbers.

    ``progress`` is called after each commit. A step that fails with a transient error, as in an election, is repeated.

    Raises:
        NotEmpty: there are nodes, indexes or constraints already.
        ValueError: the user does not see all of the database, its name has come to stand for another one,
            or a record cannot be loaded although the file is undamaged.
        SamyamaError: the database refuses a record, for example because it violates a constraint.
    """
    loader = DEFAULT_RETRY.call(lambda: _Loader(session, progress))
    DEFAULT_RETRY.call(lambda: require_empty(session))
    for record in records:
        loader.take(record)
    loader.finish()
    return loader.loaded


def _require_no_nodes(runner: Session | Transaction) -> None:
    if nodes := runner.run("MATCH (n) RETURN count(n) AS n").single(strict=True)[0]:
        raise NotEmpty(f"there are {nodes} nodes in it")


def require_empty(session: Session) -> None:
    """Raise NotEmpty if the database of the session has nodes, indexes or constraints."""
    _require_no_nodes(session)
    if not _sees_everything(session):
        raise ValueError(
            "the privileges of this user hide a part of the database, so it may not be empty"
        )
    rules = [
        *session.run("SHOW CONSTRAINTS YIELD name RETURN name").value(),
        *session.run("SHOW INDEXES YIELD name, type WHERE type <> 'LOOKUP' RETURN name").value(),
    ]
    if rules:
        raise NotEmpty(
            f"it has indexes or constraints: {', '.join(dict.fromkeys(map(str, rules)))}"
        )


def _sees_everything(session: Session) -> bool:
    try:
        return bool(session.run("CALL samyama.seesEverything()").single(strict=True)[0])
    except ClientError as error:
        if not error.code.endswith(".ProcedureNotFound"):
            raise
    # The server is a Neo4j.
    name = session.run("CALL db.info() YIELD name RETURN name").single(strict=True)[0]
    return sees_everything(lambda command: session.run(command).data(), name)


def _database_id(runner: Session | Transaction) -> str:
    return str(runner.run("CALL db.info() YIELD id RETURN id").single(strict=True)[0])


class _Loader:
    def __init__(self, session: Session, progress: Callable[[Contents], None]) -> None:
        self._session = session
        self._database_id = _database_id(session)
        self._progress = progress
        self.loaded = Contents()
        self._indexes: list[str] = []
        #: Maps the ids in the backup to those in the database.
        self._ids: dict[int, int] = {}
        self._batch: list[dict[str, Any]] = []
        self._characters = 0

    def take(self, record: dict[str, Any]) -> None:
        if "constraint" in record:
            self._define(str(record["constraint"]))
        elif "index" in record:
            self._indexes.append(str(record["index"]))
        else:
            if self._batch and ("n" in record) != ("n" in self._batch[0]):
                self._flush()
            self._batch.append(record)
            self._characters += len(str(record["p"]))
            if len(self._batch) >= ROWS_MAX or self._characters >= CHARACTERS_MAX:
                self._flush()

    def finish(self) -> None:
        self._flush()
        for statement in self._indexes:
            self._define(statement)
        DEFAULT_RETRY.call(lambda: self._check_database(self._session))

    def _check_database(self, runner: Session | Transaction) -> None:
        """Each transaction looks its database up by name, which an administrator can give to another one."""
        if _database_id(runner) != self._database_id:
            raise ValueError(
                "the name of the database stands for another one than at the beginning, so the rest is not loaded"
            )

    def _define(self, statement: str) -> None:
        def checked() -> None:
            self._check_database(self._session)
            self._session.run(statement).consume()

        DEFAULT_RETRY.call(checked)
        self.loaded.schema += 1
        self._progress(self.loaded)

    def _write(self, work: Callable[[Transaction], T]) -> T:
        def checked(transaction: Transaction) -> T:
            self._check_database(transaction)
            if not self.loaded.nodes:
                # Transactions are serializable, so only one of two restores commits its first nodes.
                _require_no_nodes(transaction)
            return work(transaction)

        return self._session.execute_write(checked)

    def _flush(self) -> None:
        batch, self._batch, self._characters = self._batch, [], 0
        if not batch:
            return
        if "n" in batch[0]:
            ids = self._write(lambda transaction: _create_nodes(transaction, batch))
            self._ids.update(zip((record["n"] for record in batch), ids, strict=True))
            self.loaded.nodes += len(batch)
        else:
            self._write(lambda transaction: _create_relationships(transaction, batch, self._ids))
            self.loaded.relationships += len(batch)
        self._progress(self.loaded)


def _create_nodes(transaction: Transaction, batch: list[dict[str, Any]]) -> list[int]:
    """Create nodes and return their ids in the same order.

    Labels cannot be parameters, so this runs one statement for each set of labels.
    """
    ids: list[int] = [0] * len(batch)
    for labels, places in _grouped(tuple(record["l"]) for record in batch):
        pattern = "".join(f":{quote_name(label)}" for label in labels)
        query = f"UNWIND $rows AS row CREATE (n{pattern}) SET n = row RETURN id(n) AS id"
        rows = [_properties(batch[place]) for place in places]
        for place, id in zip(places, transaction.run(query, rows=rows).value(), strict=True):
            ids[place] = id
    return ids


def _create_relationships(
    transaction: Transaction, batch: list[dict[str, Any]], ids: dict[int, int]
) -> None:
    for type, places in _grouped(record["t"] for record in batch):
        query = (
            "UNWIND $rows AS row MATCH (s) WHERE id(s) = row[0] MATCH (e) WHERE id(e) = row[1]"
            f" CREATE (s)-[r:{quote_name(type)}]->(e) SET r = row[2] RETURN count(r) AS created"
        )
        rows = [
            [
                _known(ids, batch[place], "s"),
                _known(ids, batch[place], "e"),
                _properties(batch[place]),
            ]
            for place in places
        ]
        created = transaction.run(query, rows=rows).single(strict=True)["created"]
        if created != len(rows):
            raise ValueError(f"{created} of {len(rows)} relationships of type {type} were created")


def _known(ids: dict[int, int], record: dict[str, Any], end: str) -> int:
    try:
        return ids[record[end]]
    except KeyError:
        raise ValueError(
            f"relationship {record['r']} has an end, {record[end]}, that is no node of the backup"
        ) from None


def _grouped(keys: Iterable[Any]) -> Iterator[tuple[Any, list[int]]]:
    """Yield each distinct key with the positions at which it occurs, in order of first occurrence."""
    groups: defaultdict[Any, list[int]] = defaultdict(list)
    for place, key in enumerate(keys):
        groups[key].append(place)
    yield from groups.items()


def _properties(record: dict[str, Any]) -> dict[str, Any]:
    return {key: decode(value) for key, value in record["p"].items()}

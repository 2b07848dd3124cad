"""Makes commands conditional on the state of a database. Its name alone may have been reused since it was read."""

from samyama._client.session import Transaction
from samyama._engine.admin.cluster import DatabaseNode
from samyama.errors import Rejected

__all__ = ["require_unchanged"]

_STATE = """
    SHOW DATABASE $name YIELD databaseID, creationTime, lastStartTime, lastStopTime, access
    RETURN DISTINCT databaseID, datetime(creationTime).epochMillis, datetime(lastStartTime).epochMillis,
      datetime(lastStopTime).epochMillis, access = 'read-only'"""


def require_unchanged(transaction: Transaction, database: DatabaseNode) -> None:
    """Raise Rejected if a database was replaced, started, stopped or given another access mode.

    A change after this call makes the transaction's commit fail.
    """
    changed = (
        (None, database.changed_millis) if database.stopped else (database.changed_millis, None)
    )
    expected = [database.uuid, database.created_millis, *changed, database.read_only]
    if transaction.run(_STATE, name=database.name).values() != [expected]:
        raise Rejected(
            f"`{database.name}` was left as it is: another client has changed it, or you lack ACCESS to it"
        )

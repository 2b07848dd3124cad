"""Follows the change feed of a database (``docs/architecture/tools.md``).

- ``change`` is one row, and ``feed`` the iterator. It works with an embedded database, and with Neo4j's driver.
- ``first_copy`` reads the graph that fits a cursor.
- ``lines`` and ``kafka`` are the sinks of ``samyama changes``, and ``debezium`` is the form of Kafka's messages.
"""

from samyama.changes.change import Change
from samyama.changes.feed import ChangeFeed

__all__ = ["Change", "ChangeFeed"]

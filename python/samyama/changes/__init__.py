"""Change data capture: iterate over a database's changes with :class:`ChangeFeed`.

``lines`` and ``kafka`` are the sinks of ``samyama changes``, and ``debezium`` formats the Kafka messages.
"""

from samyama.changes.change import Change
from samyama.changes.feed import ChangeFeed

__all__ = ["Change", "ChangeFeed"]

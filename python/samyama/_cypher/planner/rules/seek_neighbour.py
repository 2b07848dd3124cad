"""Find the node at the far end of a relationship by an index, instead of testing all neighbours.

``MERGE (hub)<-[:LIKES]-(f:Fan {id: i})`` then takes the same time however many fans the hub has. The count store
gives only the mean degree, so the rule prefers the seek whenever it cannot cost much.

The rule does not apply

- unless the index finds about one node. A nearly empty index gives no reliable estimate, unless it is unique.
- if many rows with few neighbours would all seek the same value, because a filter is faster then.
"""

from samyama._cypher import plan as p
from samyama._cypher.planner.access import Access
from samyama._cypher.planner.estimates import DEFAULT_LIST_LENGTH, Estimates
from samyama._cypher.planner.slots import slots_read

__all__ = ["is_cheaper"]

#: A seek costs as much as testing this many neighbours.
SEEK_COST = 20.0
FOUND_MAX = 2.0
NODES_MIN = 100


def is_cheaper(access: Access, rows: float, fan_out: float, estimates: Estimates) -> bool:
    """Returns whether to use the access for each of ``rows``, which have ``fan_out`` neighbours on average."""
    if not 0 <= access.cost <= FOUND_MAX:
        return False
    match access.build(p.Argument()):
        case p.NodeIndexSeek(equal=values, label=label, keys=keys) if len(values) == len(keys):
            indexes = (
                index
                for index in estimates.catalog.indexes
                if (index.label, index.keys) == (label, keys)
            )
            if not any(index.unique or index.entries >= NODES_MIN for index in indexes):
                return False
        case p.NodeByIdSeek(ids=ids) if access.single:
            values = [ids]
        case _:
            return False
    return rows <= DEFAULT_LIST_LENGTH or fan_out > SEEK_COST or bool(slots_read(values))

"""Look up a relationship directly between two bound nodes, as when closing a cycle.

Without the rule, the plan follows the relationships to all neighbours and drops those that are not
the other node. With it, the operator knows where it must end. A single step then begins at the node
with fewer relationships, and a search stops when it reaches the other node. The rows are the same,
because the filter that is removed required exactly this.

The rule does not apply to a node that was not bound before, because there is nothing to compare
with.
"""

import msgspec

from samyama._cypher import plan as p

__all__ = ["apply"]


def apply(found: p.Filter) -> p.Operator | None:
    """Returns the operator that ends at the bound node, or None if the rule does not apply.

    ``found`` is a filter that compares the end of the step with the bound node.
    """
    match found:
        case p.Filter(
            input=(p.Expand() | p.VarLengthExpand()) as hop,
            predicate=p.Comparison(
                operands=[p.Slot(slot=end), p.Slot(slot=bound)], operators=["="]
            ),
        ) if hop.to == end and not hop.into:
            return msgspec.structs.replace(hop, to=bound, into=True)
        case _:
            return None

"""All checks by name."""

from tests.embedded.differential.checks import CHECKS as DIFFERENTIAL
from tests.embedded.metamorphic.check import Check
from tests.embedded.metamorphic.relations.components import Components
from tests.embedded.metamorphic.relations.comprehension import Comprehension
from tests.embedded.metamorphic.relations.directions import Directions
from tests.embedded.metamorphic.relations.distinct import Distinct
from tests.embedded.metamorphic.relations.equivalent_writes import EquivalentWrites
from tests.embedded.metamorphic.relations.expressions import Expressions
from tests.embedded.metamorphic.relations.indexed import Indexed
from tests.embedded.metamorphic.relations.inserted_clauses import InsertedClauses
from tests.embedded.metamorphic.relations.lengths import Lengths
from tests.embedded.metamorphic.relations.nodes import Nodes
from tests.embedded.metamorphic.relations.optional import Optional
from tests.embedded.metamorphic.relations.partition import Partition
from tests.embedded.metamorphic.relations.path_modes import PathModes
from tests.embedded.metamorphic.relations.permuted_parts import PermutedParts
from tests.embedded.metamorphic.relations.plan_cache import PlanCache
from tests.embedded.metamorphic.relations.replanned import Replanned
from tests.embedded.metamorphic.relations.restricted import Restricted
from tests.embedded.metamorphic.relations.restricted_calls import RestrictedCalls
from tests.embedded.metamorphic.relations.restricted_nodes import RestrictedNodes
from tests.embedded.metamorphic.relations.reversed_paths import ReversedPaths
from tests.embedded.metamorphic.relations.runtimes import Runtimes
from tests.embedded.metamorphic.relations.shuffled_graph import ShuffledGraph
from tests.embedded.metamorphic.relations.split_match import SplitMatch
from tests.embedded.metamorphic.relations.subqueries import Subqueries
from tests.embedded.metamorphic.relations.windows import Windows
from tests.embedded.metamorphic.relations.wrapped_query import WrappedQuery

__all__ = ["CHECKS"]

RELATIONS: tuple[Check, ...] = (
    Components(),
    Comprehension(),
    Directions(),
    Distinct(),
    Expressions(),
    Indexed(),
    InsertedClauses(),
    Lengths(),
    Nodes(),
    Optional(),
    Partition(),
    PathModes(),
    PermutedParts(),
    PlanCache(),
    Replanned(),
    Restricted(),
    RestrictedCalls(),
    RestrictedNodes(),
    ReversedPaths(),
    Runtimes(),
    ShuffledGraph(),
    SplitMatch(),
    Subqueries(),
    Windows(),
    WrappedQuery(),
    EquivalentWrites(),
)
CHECKS: dict[str, Check] = {check.name: check for check in (*DIFFERENTIAL, *RELATIONS)}

"""All checks by name."""

from __future__ import annotations

from tests.language.differential.checks import CHECKS as DIFFERENTIAL
from tests.language.metamorphic.check import Check
from tests.language.metamorphic.relations.components import Components
from tests.language.metamorphic.relations.comprehension import Comprehension
from tests.language.metamorphic.relations.directions import Directions
from tests.language.metamorphic.relations.distinct import Distinct
from tests.language.metamorphic.relations.expressions import Expressions
from tests.language.metamorphic.relations.indexed import Indexed
from tests.language.metamorphic.relations.inserted_clauses import InsertedClauses
from tests.language.metamorphic.relations.lengths import Lengths
from tests.language.metamorphic.relations.nodes import Nodes
from tests.language.metamorphic.relations.optional import Optional
from tests.language.metamorphic.relations.partition import Partition
from tests.language.metamorphic.relations.path_modes import PathModes
from tests.language.metamorphic.relations.permuted_parts import PermutedParts
from tests.language.metamorphic.relations.plan_cache import PlanCache
from tests.language.metamorphic.relations.replanned import Replanned
from tests.language.metamorphic.relations.restricted import Restricted
from tests.language.metamorphic.relations.restricted_calls import RestrictedCalls
from tests.language.metamorphic.relations.restricted_nodes import RestrictedNodes
from tests.language.metamorphic.relations.reversed_paths import ReversedPaths
from tests.language.metamorphic.relations.runtimes import Runtimes
from tests.language.metamorphic.relations.shuffled_graph import ShuffledGraph
from tests.language.metamorphic.relations.split_match import SplitMatch
from tests.language.metamorphic.relations.subqueries import Subqueries
from tests.language.metamorphic.relations.windows import Windows
from tests.language.metamorphic.relations.wrapped_query import WrappedQuery
from tests.language.metamorphic.relations.write_twins import WriteTwins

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
    WriteTwins(),
)
CHECKS: dict[str, Check] = {check.name: check for check in (*DIFFERENTIAL, *RELATIONS)}

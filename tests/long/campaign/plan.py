"""The plan generated from a seed: cluster size, settings and steps.

A seed draws only a few kinds of operations, and omits some operations of each. The remaining ones then
interact often, which finds more bugs than drawing from all of them (Groce et al., "Swarm Testing", 2012).
"""

from collections import defaultdict
from collections.abc import Collection
from dataclasses import dataclass
from random import Random
from typing import Any

from tests.long.campaign.registry import Operation, operations
from tests.long.campaign.settings import draw_settings

__all__ = ["STEPS", "Plan", "draw_plan"]

STEPS = 40
SIZES = (1, 1, 1, 3, 3, 3, 3, 3, 3, 5)
#: The probability that a run includes each kind. Writes provide data to lose, and moving data is risky.
DEFAULT_PROBABILITY = 0.25
PROBABILITIES = {"writes": 1.0, "databases": 0.6}
#: The fraction of a kind's operations that a run uses.
SHARE = 0.8


@dataclass(frozen=True)
class Plan:
    seed: int
    nodes: int
    #: Only settings that differ from their defaults.
    settings: dict[str, Any]
    #: The name of each operation, with the seed of its choices.
    steps: list[tuple[str, int]]


def draw_plan(seed: int, steps: int = STEPS, always: Collection[str] = ()) -> Plan:
    """Return the plan of a seed. It stays the same as long as the operations and the drawn settings do.

    ``always`` lists the kinds that every plan includes.
    """
    random = Random(seed)
    nodes, settings = random.choice(SIZES), draw_settings(random)
    kinds: dict[str, list[Operation]] = defaultdict(list)
    for operation in operations().values():
        kinds[operation.kind].append(operation)
    sampled = [
        kind
        for kind in kinds
        if random.random() < PROBABILITIES.get(kind, DEFAULT_PROBABILITY) or kind in always
    ]
    used = [
        [operation for operation in kinds[kind] if random.random() < SHARE] or kinds[kind]
        for kind in sampled
    ]
    # Some runs consist mostly of one kind.
    shares = [random.choice([1, 1, 5]) for _ in sampled]
    # The first steps make some databases with data, so that the others have something to work with.
    names = ["create_database"] * random.randint(1, 3) + ["fill_every_database"]
    while len(names) < steps:
        [kind] = random.choices(used, shares)
        names.append(random.choices(kind, [operation.weight for operation in kind])[0].name)
    return Plan(seed, nodes, settings, [(name, random.getrandbits(32)) for name in names])

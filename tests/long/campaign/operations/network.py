"""Network faults between nodes. In a run with these operations, the connections go through proxies."""

from tests.long.campaign.operations.faults import inject
from tests.long.campaign.registry import operation
from tests.long.campaign.run import Run, Skip

from samyama.testing.faults import FAULT_FACTORIES


def _inject(run: Run, kind: str) -> None:
    fault = run.pick(FAULT_FACTORIES[kind])()
    # In a ring of three nodes, each reaches all others.
    if not run.cluster.has_links or len(run.cluster.nodes) < (5 if fault.name == "ring" else 3):
        raise Skip
    inject(run, fault)


@operation()
def partition(run: Run) -> None:
    _inject(run, "partitions")


@operation()
def disturb_links(run: Run) -> None:
    _inject(run, "links")

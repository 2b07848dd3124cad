"""Verifies the replicas of a stopped database, which no node scrubs."""

from samyama._base.directory import scratch_directory
from samyama._client.admin import Admin, Member
from samyama._client.login import Login
from samyama._ops.cluster.state import ClusterState
from samyama._ops.cluster.verification import SCRUB_TIMEOUT_S
from samyama._transfer.backup.cluster.download import Download, NoReplica
from samyama._transfer.pipeline import Progress

__all__ = ["verify_stopped"]


def verify_stopped(
    state: ClusterState, login: Login, name: str, progress: Progress
) -> dict[int, list[str]]:
    """Load each replica from its files. Returns the problems by node id."""
    problems = {}
    replicas = [
        (status, entry.group)
        for status in state.statuses
        for entry in status.placements
        if (entry.name, entry.state) == (name, "stopped")
    ]
    with scratch_directory() as directory:
        for status, group in replicas:
            member = Member(status.id, True, status.bolt, Admin(state.addresses[status.id], login))
            download = Download(name, group, directory / "graph", SCRUB_TIMEOUT_S, progress)
            try:
                download.run([member], retries=False)
            except NoReplica as error:
                problems[status.id] = [error.message]
    return problems

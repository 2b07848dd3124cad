"""Finalizes a rolling upgrade."""

from collections.abc import Sequence

from samyama._base.cluster_version import CLUSTER_VERSION_MAX
from samyama._client.admin import Admin
from samyama._client.login import Login
from samyama._client.retry import Poll
from samyama._ops.cluster.state import fetch_state
from samyama.errors import Rejected, Unavailable, Unreachable

__all__ = ["finalize"]


def finalize(addresses: Sequence[str], login: Login, timeout_s: float) -> int:
    """Raise the cluster version, wait until every member has stored it, and return it.

    Raises: Rejected: a member is down or too old. TimeoutError: the outcome is unknown, and a retry is safe.
    """
    version, obstacle = None, "system has no leader"
    for _ in Poll(timeout_s):
        state = fetch_state(addresses, login)
        if version is not None:
            current = {status.id for status in state.statuses if status.cluster_version >= version}
            if not (behind := [node.http for node in state.responses if node.id not in current]):
                return version
            obstacle = f"version {version} is committed, but not yet active on {', '.join(behind)}"
        elif state.leader is not None:
            try:
                version = Admin(state.addresses[state.leader.id], login).finalize_upgrade(timeout_s)
            except (Unavailable, Unreachable) as error:
                obstacle = str(error)
            if version is not None and version < CLUSTER_VERSION_MAX:
                raise Rejected(
                    f"the cluster has version {version}, and no running member supports {CLUSTER_VERSION_MAX}, the"
                    " version of this release: upgrade and start every node first"
                )
            if version is not None and version == state.version:
                # It was active before. A member that is down stores it when it returns.
                return version
    raise TimeoutError(
        f"the upgrade may have been finalized: do not roll back, but run the command again. Last error: {obstacle}"
    )

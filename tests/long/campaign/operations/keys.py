"""Writes with idempotency keys, which take effect once however often they are sent."""

import time

from tests.long.campaign.generators import draw_write
from tests.long.campaign.registry import operation
from tests.long.campaign.run import Run, Skip

from samyama.testing.bolt import BoltConnection

#: A key is retained for 60 s. The margin allows for forwarding to the leader.
RETRY_WINDOW_S = 40
FULL = "NoThreadsAvailable"


def _key(run: Run) -> dict[str, str]:
    return {"samyama.idempotency_key": f"key {run.model.number()}"}


@operation(4)
def write_with_a_key(run: Run) -> None:
    """The client sends the write again if its outcome is unknown."""
    database = run.pick(run.model.writable())
    write = draw_write(run, database, ("", {"db": database.name}), is_large=run.magnitude(1, 9) > 6)
    write.extra["tx_metadata"] = _key(run)
    started = time.monotonic()
    status = run.write(write, expected=FULL).status
    if status == "unknown":
        run.recover()
        within_retention = time.monotonic() - started < RETRY_WINDOW_S
        status = run.write(write, expected=FULL).status if within_retention else status
        write.record(status if status == "acknowledged" else "unknown")
    if status == "acknowledged":
        run.model.keyed.append((write, started))


@operation(3)
def repeat_a_key(run: Run) -> None:
    """Nothing changes, whatever has happened since the key was used."""
    recent = [w for w, started in run.model.keyed if time.monotonic() - started < RETRY_WINDOW_S]
    write = run.pick(entry for entry in recent if entry.database in run.model.writable())
    action = run.statement(write.query, write.parameters, **write.extra)
    if run.send(action).status != "acknowledged":
        raise Skip


@operation(0.3)
def use_many_keys(run: Run) -> None:
    """Their results are large enough to fill the key table. New keys must then be rejected."""
    name = run.pick(run.model.writable()).name
    payload, keys = (
        "x" * run.pick([100, 60_000]),
        [_key(run) for _ in range(run.pick([50, 1_300]))],
    )

    def use_all(connection: BoltConnection) -> None:
        query = "CREATE (n:Temporary) DELETE n RETURN $payload"
        while keys:
            connection.run(query, {"payload": payload}, db=name, tx_metadata=keys.pop())

    run.send(use_all, expected=FULL)

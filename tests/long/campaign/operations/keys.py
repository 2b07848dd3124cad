"""Writes with idempotency keys, which take effect once however often they are sent."""

from __future__ import annotations

import time

from tests.long.campaign.drawing import draw_write
from tests.long.campaign.registry import operation
from tests.long.campaign.run import Run, Skip

from samyama.testing.bolt import BoltConnection

#: A key is kept for 60 s. The rest is left for the way to the leader.
REPEAT_WITHIN_S = 40
FULL = "NoThreadsAvailable"


def _key(run: Run) -> dict[str, str]:
    return {"samyama.idempotency_key": f"key {run.model.number()}"}


@operation(4)
def write_with_a_key(run: Run) -> None:
    """The client sends the write again if its outcome is unknown."""
    database = run.pick(run.model.writable())
    write = draw_write(run, database, ("", {"db": database.name}), is_large=run.magnitude(1, 9) > 6)
    write.extra["tx_metadata"] = _key(run)
    began = time.monotonic()
    told = run.write(write, expected=FULL).told
    if told == "unknown":
        run.recover()
        is_in_time = time.monotonic() - began < REPEAT_WITHIN_S
        told = run.write(write, expected=FULL).told if is_in_time else told
        write.note(told if told == "acknowledged" else "unknown")
    if told == "acknowledged":
        run.model.keyed.append((write, began))


@operation(3)
def repeat_a_key(run: Run) -> None:
    """Nothing changes, whatever has happened since the key was used."""
    young = [w for w, began in run.model.keyed if time.monotonic() - began < REPEAT_WITHIN_S]
    write = run.pick(one for one in young if one.database in run.model.writable())
    action = run.statement(write.query, write.parameters, **write.extra)
    if run.send(action).told != "acknowledged":
        raise Skip


@operation(0.3)
def use_many_keys(run: Run) -> None:
    """Their answers are so large that the space for keys may run out. Then new keys must be refused."""
    name = run.pick(run.model.writable()).name
    answer, keys = "x" * run.pick([100, 60_000]), [_key(run) for _ in range(run.pick([50, 1_300]))]

    def use_all(connection: BoltConnection) -> None:
        query = "CREATE (n:Passing) DELETE n RETURN $answer"
        while keys:
            connection.run(query, {"answer": answer}, db=name, tx_metadata=keys.pop())

    run.send(use_all, expected=FULL)

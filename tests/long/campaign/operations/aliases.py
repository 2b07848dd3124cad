"""Aliases and composite databases. Once they exist, all other operations also name databases through them."""

from tests.long.campaign.check import check_rows
from tests.long.campaign.generators import draw_use, draw_write
from tests.long.campaign.model import CONTENT
from tests.long.campaign.registry import operation
from tests.long.campaign.run import Finding, Run, Skip

from samyama.testing.bolt.connection import PULL, RUN, BoltConnection


def _create_alias(run: Run, name: str) -> None:
    target = run.pick(run.model.databases)
    run.administer("CREATE ALIAS $name IF NOT EXISTS FOR DATABASE $to", name=name, to=target)
    run.model.aliases[name] = target


def _composite(run: Run) -> str:
    """Return a composite database, which is created if there is none."""
    if not run.model.composites:
        create_composite(run)
    return run.pick(run.model.composites)


@operation()
def create_alias(run: Run) -> None:
    _create_alias(run, f"alias{run.model.number()}")


@operation()
def move_alias(run: Run) -> None:
    """A lagging node may still use the old target, so all nodes catch up before the next step."""
    name, target = run.pick(run.model.aliases), run.pick(run.model.databases)
    run.administer("ALTER ALIAS $name SET DATABASE TARGET $to", name=name, to=target)
    run.model.aliases[name] = target
    run.recover()


@operation()
def move_alias_during_a_write(run: Run) -> None:
    """The write takes effect once, in the database that the alias pointed to when the node admitted it."""
    database, target = run.pick(run.model.writable()), run.pick(run.model.databases)
    name, is_explicit = f"alias{run.model.number()}", run.random.random() < 0.7
    write = draw_write(run, database, draw_use(run, name))

    def point_to(destination: str) -> None:
        run.administer("CREATE OR REPLACE ALIAS $name FOR DATABASE $to", name=name, to=destination)
        run.model.aliases[name] = destination

    def action(connection: BoltConnection) -> None:
        point_to(database.name)
        if is_explicit:
            connection.begin(**write.extra)
        connection.send((RUN, write.query, write.parameters, {} if is_explicit else write.extra))
        connection.summary()
        point_to(target)
        connection.send((PULL, {"n": -1}))
        connection.summary()
        if is_explicit:
            connection.commit()

    # During a fault, nodes would miss alias changes.
    run.recover()
    write.record(run.send(action).status)
    run.recover()


@operation(0.5)
def drop_alias(run: Run) -> None:
    name = run.pick(run.model.aliases)
    run.administer("DROP ALIAS $name IF EXISTS FOR DATABASE", name=name)
    del run.model.aliases[name]


@operation()
def create_composite(run: Run) -> None:
    name = f"composite{run.model.number()}"
    run.administer("CREATE COMPOSITE DATABASE $name IF NOT EXISTS", name=name)
    run.model.composites.append(name)
    for _ in range(run.random.randint(1, 3)):
        _create_alias(run, f"{name}.alias{run.model.number()}")


@operation(0.3)
def drop_composite(run: Run) -> None:
    name = run.pick(run.model.composites)
    run.administer("DROP COMPOSITE DATABASE $name IF EXISTS CASCADE ALIASES", name=name)
    for alias in run.model.constituents(name):
        del run.model.aliases[alias]
    run.model.composites.remove(name)


@operation()
def read_all_constituents(run: Run) -> None:
    composite = _composite(run)
    constituents = run.model.constituents(composite)
    if run.ongoing or any(database.is_stopped for database in constituents.values()):
        raise Skip
    query = (
        f"UNWIND graph.names() AS name CALL (name) {{ USE graph.byName(name) {CONTENT} }}"
        " RETURN name, batch, nodes, characters, version, relationships"
    )
    rows = run.read(query, db=composite)
    for name, database in constituents.items():
        check_rows(database, [row for alias, *row in rows if alias == name], f"as {name}")


@operation()
def write_and_read_a_constituent(run: Run) -> None:
    """One statement sees in its second subquery what its first one has written."""
    composite = _composite(run)
    writable, constituents = run.model.writable(), run.model.constituents(composite)
    name, database = run.pick(p for p in constituents.items() if p[1] in writable)
    write = draw_write(run, database, (f"USE {name} ", {"db": composite}))
    write.query = (
        f"CALL () {{ {write.query} }}"
        f" CALL () {{ USE {name} MATCH (n:Item {{batch: $batch}}) RETURN count(n) AS nodes }} RETURN nodes"
    )
    outcome = run.write(write)
    if outcome.status == "acknowledged" and outcome.value != [
        [write.after.nodes if write.after else 0]
    ]:
        raise Finding("wrong content", f"{name} shows {outcome.value} after {write.after}")

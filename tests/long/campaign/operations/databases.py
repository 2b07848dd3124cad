"""Commands that create, change, stop and drop databases."""

from collections.abc import Iterable
from contextlib import suppress

from tests.long.campaign.check import check_all
from tests.long.campaign.generators import draw_batch, draw_write, new_batch
from tests.long.campaign.model import DEFAULT, Database
from tests.long.campaign.registry import operation
from tests.long.campaign.run import Finding, Run

from samyama.testing import classify_error
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost
from samyama.testing.bolt.connection import PULL, RUN


def _pick(run: Run, databases: Iterable[Database]) -> Database:
    """Prefer the oldest database, so that one database goes through many changes."""
    listed = list(databases)
    return run.pick(listed[:1] * 2 * len(listed) + listed)


def _draw_topology(run: Run) -> dict[str, int]:
    members = len(run.cluster.nodes)
    primaries = run.pick([1, members, run.random.randint(1, members)])
    secondaries = run.pick([0, run.random.randint(0, members - primaries)])
    return {"primaries": primaries, "secondaries": secondaries}


def _wait(run: Run) -> str:
    """Return the command's suffix. Without WAIT, the next steps run while the database is still changing."""
    return run.pick(["", "" if run.has_fault else " WAIT"])


@operation()
def create_database(run: Run) -> None:
    """The default name is used again once it is free. No write to the database that had it may be in progress."""
    database = Database(f"db{run.model.number()}" if run.model.resolve(DEFAULT) else DEFAULT)
    if database.name == DEFAULT:
        run.recover()
    if run.pick([False, True]):
        run.administer("CREATE DATABASE $name IF NOT EXISTS" + _wait(run), name=database.name)
    else:
        topology = _draw_topology(run)
        query = "CREATE DATABASE $name IF NOT EXISTS TOPOLOGY $primaries PRIMARIES $secondaries SECONDARIES"
        run.administer(query + _wait(run), name=database.name, **topology)
        database.topology = (topology["primaries"], topology["secondaries"])
    run.model.databases[database.name] = database


@operation(0.3)
def replace_database(run: Run) -> None:
    """The name now refers to an empty database. No write to the old one may be in progress."""
    name = run.pick(name for name in run.model.databases if name not in run.model.aliases.values())
    run.recover()
    run.administer("CREATE OR REPLACE DATABASE $name WAIT", name=name)
    run.model.databases[name] = Database(name)


@operation(0.5)
def drop_database(run: Run) -> None:
    _drop(run, run.pick(run.model.databases), _wait(run))


def _drop(run: Run, name: str, wait: str) -> None:
    run.administer("DROP DATABASE $name IF EXISTS CASCADE ALIASES" + wait, name=name)
    del run.model.databases[name]
    run.model.aliases = {
        alias: target for alias, target in run.model.aliases.items() if target != name
    }


@operation(0.5)
def drop_database_during_a_write(run: Run) -> None:
    """An alias gets the name of the dropped database. The model expects that the write is not in its target."""
    database = run.pick(run.model.writable())
    name, write = database.name, new_batch(run, database, draw_batch(run, database), ("", {}))
    target = run.pick(other for other in run.model.databases if other != name)

    def action(connection: BoltConnection) -> None:
        connection.begin(db=name)
        connection.run(write.query, write.parameters)
        _drop(run, name, " WAIT")
        run.administer("CREATE OR REPLACE ALIAS $name FOR DATABASE $to", name=name, to=target)
        run.model.aliases[name] = target
        with suppress(BoltFailure, ConnectionLost):
            connection.commit()

    run.recover()
    run.send(action)


@operation()
def stop_database_during_a_write(run: Run) -> None:
    """The transaction is committed after the database has been started again."""
    database = run.pick(run.model.writable())
    write = new_batch(run, database, draw_batch(run, database), ("", {}))

    def action(connection: BoltConnection) -> str:
        connection.begin(db=database.name)
        connection.run(write.query, write.parameters)
        run.administer("STOP DATABASE $name WAIT", name=database.name)
        database.is_stopped = True
        run.administer("START DATABASE $name WAIT", name=database.name)
        database.is_stopped = False
        try:
            connection.commit()
        except (BoltFailure, ConnectionLost) as error:
            return classify_error(error)[0]
        return "acknowledged"

    run.recover()
    write.record(run.send(action).value or "rejected")


@operation(0.5)
def stop_database_during_a_read(run: Run) -> None:
    """The read must fail, because it would keep the graph in memory."""
    database = run.pick(run.model.started())

    def action(connection: BoltConnection) -> None:
        connection.begin(db=database.name, mode="r")
        connection.send((RUN, "CALL apoc.util.sleep(3600000)", {}, {}), (PULL, {"n": -1}))
        connection.summary()
        run.administer("STOP DATABASE $name WAIT", name=database.name)
        database.is_stopped = True
        try:
            connection.summary([])
        except ConnectionLost as error:
            raise Finding("hang", f"a read outlived its database: {error}") from error
        except BoltFailure as failure:
            run.trace(str(failure))

    run.recover()
    run.send(action)


@operation(5)
def change_topology(run: Run) -> None:
    """The next steps run either during or after the replica moves."""
    database, topology = _pick(run, run.model.databases.values()), _draw_topology(run)
    query = "ALTER DATABASE $name SET TOPOLOGY $primaries PRIMARIES $secondaries SECONDARIES"
    run.administer(query + _wait(run), name=database.name, **topology)
    database.topology = (topology["primaries"], topology["secondaries"])
    if run.pick([False, True]):
        check_all(run)


@operation(1.5)
def stop_database(run: Run) -> None:
    database = _pick(run, run.model.started())
    run.administer("STOP DATABASE $name" + _wait(run), name=database.name)
    database.is_stopped = True


@operation(1.5)
def start_database(run: Run) -> None:
    database = run.pick(run.model.stopped())
    run.administer("START DATABASE $name" + _wait(run), name=database.name)
    database.is_stopped = False


@operation(0.5)
def report_memory(run: Run) -> None:
    """The report visits every graph while the other steps change, load and free them."""
    run.administer("CALL samyama.memory()")


@operation()
def change_access(run: Run) -> None:
    database = run.pick(run.model.databases.values())
    if database.is_read_only:
        run.administer("ALTER DATABASE $name SET ACCESS READ WRITE", name=database.name)
    else:
        run.administer("ALTER DATABASE $name SET ACCESS READ ONLY", name=database.name)
    database.is_read_only = not database.is_read_only


@operation()
def write_where_it_is_rejected(run: Run) -> None:
    database = run.pick(db for db in run.model.databases.values() if db not in run.model.writable())
    run.recover()
    write = draw_write(run, database)
    error = "DatabaseUnavailable" if database.is_stopped else "WriteOnReadOnlyAccessDatabase"
    run.expect_failure(error, run.statement(write.query, write.parameters, **write.extra))
    write.record("rejected")


@operation()
def use_the_graph_of_system(run: Run) -> None:
    """Its nodes are the users and the databases. Not even an administrator may read or change them directly."""
    run.recover()
    for query in ("MATCH (n) RETURN n", "MATCH (n) DETACH DELETE n", "CREATE (:User {name: 'x'})"):
        run.expect_failure("SemanticError", run.statement(query, db="system"))

"""Commands that export and import databases, or inspect a node's files."""

from collections.abc import Callable

import pyarrow as pa
from tests.long.campaign.generators import draw_batch
from tests.long.campaign.model import DEFAULT, Database
from tests.long.campaign.operations.backups import as_backed_up
from tests.long.campaign.operations.faults import stopped
from tests.long.campaign.registry import operation
from tests.long.campaign.run import Run, Skip

from samyama.tables import import_tables

#: These commands handle each node in Python, so they are only used on small databases.
NODES_MAX = 5_000
CHARACTERS_MAX = 4 << 20


def _is_small(database: Database) -> bool:
    nodes, characters = database.size()
    return nodes <= NODES_MAX and characters <= CHARACTERS_MAX


def keep_or_drop(run: Run, database: Database, is_complete: bool) -> None:
    if not is_complete:
        run.recover()
        run.administer("DROP DATABASE $name IF EXISTS", name=database.name)
        raise Skip
    run.model.databases[database.name] = database
    if not run.has_fault:
        run.wait_caught_up()


def _copy(
    run: Run, save: Callable[..., bool], load: Callable[..., bool], *, creates_target: bool = True
) -> None:
    """Copy a database through a file. The copy may or may not include concurrent writes."""
    source = run.pick(filter(_is_small, run.model.started()))
    copy, before = Database(f"db{run.model.number()}"), source.batches.copy()
    if run.has_fault:
        run.recover()
    if not save(source.name, f"{copy.name}.file"):
        raise Skip
    saved = as_backed_up(source, before)
    copy.batches, copy.schema = saved.batches, saved.schema
    if creates_target:
        run.administer("CREATE DATABASE $name IF NOT EXISTS WAIT", name=copy.name)
    keep_or_drop(run, copy, load(copy.name, f"{copy.name}.file"))


@operation()
def back_up_and_restore(run: Run) -> None:
    uri = run.pick(run.cluster).neo4j_uri
    _copy(
        run,
        lambda name, file: run.command(
            "backup create", uri, "--logical", "--database", name, "--to", file
        ),
        lambda name, file: run.command(
            "restore",
            file,
            "--to",
            uri,
            "--database",
            name,
            unless="Nothing was restored: an existing",
        ),
        creates_target=run.pick([False, True]),
    )


@operation(0.5)
def dump_and_load(run: Run) -> None:
    uri = run.pick(run.cluster).neo4j_uri
    _copy(
        run,
        lambda name, file: run.command("dump", uri, "--database", name, "--to", file),
        lambda name, file: run.command("shell", uri, "--database", name, "--file", file),
    )


def import_batch(run: Run, database: Database, *, is_large: bool) -> bool:
    """Create the database from CSV files."""
    if run.has_fault:
        run.recover()
    number = run.model.number()
    batch = draw_batch(run, database, is_large=is_large)
    database.batches[number] = {batch}
    text, ids = "x" * batch.characters, range(batch.nodes)
    header = ":ID,batch:int,number:int,version:int,title,at:point,text"
    rows = "".join(f'{i},{number},{i},0,batch{number},"{{x:{number},y:{i}}}",{text}\n' for i in ids)
    (run.directory / "n.csv").write_text(f"{header}\n{rows}")
    (run.directory / "r.csv").write_text(":START_ID,:END_ID\n" + "".join(f"{i},{i}\n" for i in ids))
    files = ["--nodes", "Item=n.csv", "--relationships", "OF=r.csv"]
    # A CSV row is limited to 4 MiB.
    return run.command(
        "import",
        *[*files, "--to", run.cluster.uri, "--database", database.name],
        may_reject=batch.characters > 4_000_000,
    )


@operation()
def import_files(run: Run) -> None:
    database = Database(f"db{run.model.number()}")
    keep_or_drop(run, database, import_batch(run, database, is_large=run.pick([False, True])))


@operation(0.5)
def import_tables_and_restore(run: Run) -> None:
    """Tables become an embedded database, whose backup is restored into the cluster."""
    if run.has_fault:
        run.recover()
    database, number = Database(f"db{run.model.number()}"), run.model.number()
    batch = draw_batch(run, database, is_large=False)
    database.batches[number] = {batch}
    ids, text = range(batch.nodes), "x" * batch.characters
    same = {"batch": number, "version": 0, "title": f"batch{number}", "text": text}
    items = [same | {":ID": i, "number": i, "at:point": f"{{x:{number},y:{i}}}"} for i in ids]
    loops = pa.table({":START_ID": ids, ":END_ID": ids})
    path, file = run.directory / f"{database.name}.tables", f"{database.name}.file"
    run.trace(f"import_tables of {batch} as {database.name}")
    import_tables(path, {"Item": pa.Table.from_pylist(items)}, {"OF": loops})
    target = ("--to", run.cluster.uri, "--database", database.name)
    is_saved = run.command("backup create", "--path", path, "--to", file)
    keep_or_drop(run, database, is_saved and run.command("restore", file, *target))


@operation(0.5)
def migrate(run: Run) -> None:
    """The source is not in the model, so that no client in the background writes to it."""
    source, copy = (Database(f"db{run.model.number()}") for _ in range(2))
    uri, is_done = run.cluster.uri, import_batch(run, source, is_large=False)
    origin = [uri, "--source-database", source.name]
    sides = [*origin, "--to", uri, "--database", copy.name]
    # An election changes the bookmark, which the command mistakes for a write.
    is_done = (
        is_done
        and run.command("migrate check", *origin, "--skip-roles")
        and run.command("migrate copy", *sides, "--skip-roles", unless="has changed")
        and run.command("migrate compare", *sides, unless="has changed")
    )
    run.administer("DROP DATABASE $name IF EXISTS", name=source.name)
    copy.batches = source.batches
    keep_or_drop(run, copy, is_done)


@operation(0.5)
def inspect_a_node(run: Run) -> None:
    """The second implementation of the formats, in Python, accepts the files that a node has written."""
    if not all(map(_is_small, run.model.databases.values())):
        raise Skip
    with stopped(run) as node:
        data = node.directory / "data"
        run.command("log verify", data)
        snapshots = sorted(data.rglob("snap-" + "?" * 16 + "-" + "?" * 16))
        database = DEFAULT if DEFAULT in run.model.databases else "system"
        run.pick(
            [
                lambda: run.command("log graph", data, "--database", database),
                lambda: run.command("log show", data, "--database", database),
                lambda: run.command("config check", "--config", node.config_file),
                lambda: run.command("config show", "--config", node.config_file),
                *[lambda: run.command("snapshot show", snapshots[-1])] * bool(snapshots),
            ]
        )()
        for store in ("files", run.settings.get("storage.log", "files")):
            run.command("log move", data, "--to", store)

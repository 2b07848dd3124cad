"""Cluster backups, with and without faults, and restores from them."""

from contextlib import closing
from dataclasses import replace

from tests.long.campaign.check import check_all
from tests.long.campaign.model import ADMIN, Batch, Database, Model
from tests.long.campaign.registry import operation
from tests.long.campaign.run import Run, Skip

from samyama.testing import Cluster


def as_backed_up(database: Database, earlier: dict[int, set[Batch | None]]) -> Database:
    """Return what a backup may have that has just ended, and began when the batches were ``earlier``."""
    later = database.batches.copy()
    batches = {number: later[number] | earlier.get(number, {None}) for number in later}
    return replace(database, batches=batches, schema=dict(database.schema))


def _back_up(run: Run) -> tuple[str, dict[Database, Database]]:
    """Return the directory of a new backup, and the expected state of each database.

    It has all writes that were acknowledged before it began, and may have those that were in progress.
    """
    name, uri = f"backup{run.model.number()}", run.pick(run.cluster).neo4j_uri
    before = {database: database.batches.copy() for database in run.model.databases.values()}
    timeout_s = 2 if run.has_fault else int(run.timeout_s)
    if not run.command("backup create", uri, "--to", name, "--timeout-s", timeout_s):
        raise Skip
    saved = {database: as_backed_up(database, earlier) for database, earlier in before.items()}
    run.recover()
    run.command("backup verify", name)
    return name, saved


@operation(2)
def restore_under_a_new_name(run: Run) -> None:
    source = run.pick(run.model.databases.values())
    directory, saved = _back_up(run)
    copy = replace(saved[source], name=f"db{run.model.number()}", is_stopped=False)
    if copy.topology:
        primaries = min(copy.topology[0], len(run.cluster.nodes))
        copy.topology = (primaries, min(copy.topology[1], len(run.cluster.nodes) - primaries))
    arguments = ["--to", run.cluster.uri, "--database", source.name, "--as", copy.name]
    if not run.command("restore", directory, *arguments, "--timeout-s", int(run.timeout_s)):
        run.administer("DROP DATABASE $name IF EXISTS", name=copy.name)
        raise Skip
    run.model.databases[copy.name] = copy
    for assigned in run.model.roles.values():
        assigned += [
            replace(item, target=copy)
            for item in assigned
            if item.is_denied and item.target is source
        ]
    run.wait_caught_up()


@operation()
def restore_a_new_cluster(run: Run) -> None:
    """A cluster of another size matches the model as of the backup."""
    directory, saved = _back_up(run)
    model = Model(
        databases={database.name: copy for database, copy in saved.items()},
        aliases=run.model.aliases,
        composites=run.model.composites,
        users=run.model.users,
        roles={
            role: [
                replace(privilege, target=saved[privilege.target])
                if isinstance(privilege.target, Database)
                else privilege
                for privilege in run.model.privileges([role])
            ]
            for role in run.model.roles
        },
    )
    settings = {"security": {"authentication": run.settings.get("security.authentication", "off")}}
    cluster = Cluster(
        run.pick([1, 1, 3]), settings=settings, directory=run.directory / f"{directory}-restored"
    )
    for node in cluster:
        node.environment["SAMYAMA_INITIAL_PASSWORD"] = ADMIN.password
    with closing(cluster):
        cluster.start(run.timeout_s)
        restored = Run(cluster, {}, run.directory, run.timeout_s, model, trace=run.trace)
        restored.wait_caught_up()
        if not restored.command("restore", directory, "--to", cluster.uri):
            raise Skip
        check_all(restored)
        for database in model.stopped():
            restored.administer("START DATABASE $name", name=database.name)
            database.is_stopped = False
        check_all(restored)

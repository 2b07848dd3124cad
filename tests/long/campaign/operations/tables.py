"""Databases as tables: exports, partitioned reads, and retried partition writes."""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

import pyarrow as pa
from tests.long.campaign.check import check_rows
from tests.long.campaign.generators import CREATE, draw_batch, new_batch
from tests.long.campaign.model import ADMIN, Database
from tests.long.campaign.operations.files import keep_or_drop
from tests.long.campaign.registry import operation
from tests.long.campaign.run import FAULT_TIMEOUT_S, Finding, Run, Skip

from samyama import SamyamaError
from samyama.tables import Server, TableReader, TableWriter

#: These limit how long a request waits on a node without a quorum.
WAIT_SETTINGS = ("reads.timeout_ms", "limits.commit_timeout_ms")
WAIT_MS_MAX = 10_000


@contextmanager
def server_for(run: Run, database: Database) -> Iterator[Server]:
    """Yield the address of a database. An error in the block is a finding, unless a fault or a limit explains it."""
    if not any(node.alive for node in run.cluster):
        raise Skip
    # This client waits as long as the node does, and a fault does not end before the step.
    if run.has_fault and any(run.settings.get(name, 0) > WAIT_MS_MAX for name in WAIT_SETTINGS):
        raise Skip
    retry_s = FAULT_TIMEOUT_S if run.has_fault else run.timeout_s
    try:
        yield Server(run.cluster.uri, database.name, ADMIN.name, ADMIN.password, retry_s=retry_s)
    except (SamyamaError, OSError, ValueError) as error:
        run.trace(repr(error))
        code_name = getattr(error, "code", "").rpartition(".")[2]
        if run.has_fault or code_name in ("HistoryNotRetained", *run.allowed_rejections()):
            raise Skip from None
        raise Finding(f"unexpected {code_name or type(error).__name__}", str(error)) from None


def _allowed_states(before: Database, database: Database) -> Database:
    """Return the states that a read may see, given the background writes since ``before``."""
    after = database.batches.copy()
    batches = {n: states | before.batches.get(n, {None}) for n, states in after.items()}
    return replace(database, batches=batches)


@operation()
def export_and_import(run: Run) -> None:
    source, name = run.pick(run.model.started()), f"db{run.model.number()}"
    before = replace(source, batches=source.batches.copy())
    if run.has_fault:
        run.recover()
    uri = run.pick(run.cluster).neo4j_uri
    if not run.command("export", uri, "--database", source.name, "--to", name):
        raise Skip
    copy = Database(
        name, batches=_allowed_states(before, source).batches, schema=dict(source.schema)
    )
    keep_or_drop(run, copy, run.command("import", "--from", name, "--to", uri, "--database", name))


@operation(2)
def read_in_partitions(run: Run) -> None:
    """The nodes and the relationships of all partitions together are one state that the model allows."""
    database, count = run.pick(run.model.started()), run.magnitude(1, 16)
    before = replace(database, batches=database.batches.copy())
    run.trace(f"{count} partitions of {database.name}")

    def rows(reader: TableReader, *names: str) -> list[dict[str, object]]:
        narrow = reader.select([name for name in names if name in reader.schema.names])
        return pa.concat_tables(map(narrow.read, narrow.partitions(count))).to_pylist()

    with server_for(run, database) as server:
        items = TableReader(server, label="Item")
        nodes = rows(items, ":ID", "batch", "text", "version")
        relationships = rows(TableReader(server, type="OF", as_of=items.as_of), ":START_ID")
    degrees = Counter(row[":START_ID"] for row in relationships)
    counts: Counter[tuple[object, int, object]] = Counter()
    loops = counts.copy()
    for node in nodes:
        state = node["batch"], len(str(node["text"])), node["version"]
        counts[state] += 1
        loops[state] += degrees[node[":ID"]]
    result = [[state[0], counts[state], *state[1:], loops[state]] for state in counts]
    check_rows(_allowed_states(before, database), result, "in partitions")


@operation(2)
def write_a_partition_twice(run: Run) -> None:
    """Each row creates a batch of the model. The first attempt stops midway."""
    database = run.pick(run.model.writable())
    writes = [
        new_batch(run, database, draw_batch(run, database), ("", {}))
        for _ in range(run.magnitude(1, 12))
    ]
    rows = [pa.RecordBatch.from_pylist([write.parameters]) for write in writes]
    statement = f"UNWIND $rows AS row {CREATE.replace('$', 'row.')}"
    batch_rows, stop = run.magnitude(1, 4), run.random.randint(0, len(rows))
    run.trace(f"batches {[write.batch for write in writes]} into {database.name}, as a partition")

    with server_for(run, database) as server:
        writer = TableWriter(server, statement, batch_rows=batch_rows)
        writer.write(0, rows[:stop])
        writer.write(0, rows)
    for write in writes:
        write.record("acknowledged")

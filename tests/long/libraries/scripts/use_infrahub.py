"""Infrahub's first start on an empty database, its first use over HTTP, its migrations, and a second start.

The real API server runs, with Redis as its cache and NATS as its message bus. Workflows run in the server's process.
There is no task worker, no Git repository and no web page.
"""

import asyncio
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import httpx
import neo4j
from steps import step, unordered

TOKEN = "06438eb2-8019-4776-878c-0941b1f1d1ec"
PROGRAMS = Path(sys.executable).parent
START_TIMEOUT_S = 1200
#: These are not plain lists of statements, but use ``CALL { } IN TRANSACTIONS``.
BATCHED_MIGRATIONS = ("m041", "m049", "m050", "m052", "m053", "m054")
TAGS = "{ BuiltinTag { count edges { node { name { value } description { value } } } } }"
QUERIES = {
    "branches": "{ Branch { name is_default status } }",
    "accounts": """{ CoreAccount { edges { node { name { value }
        member_of_groups { edges { node { display_label } } } } } } }""",
    "roles": """{ CoreAccountRole { edges { node { name { value }
        permissions { count edges { node { identifier { value } } } } } } } }""",
    "menu": "{ CoreMenuItem { count edges { node { name { value } children { count } } } } }",
    "namespaces": "{ IpamNamespace { edges { node { name { value } default { value } } } } }",
}
#: The name of a step, the branch, and the mutation. The tags of the branch are read after each.
CHANGES = (
    ("create a tag", "main", 'BuiltinTagCreate(data: {name: {value: "red"}})'),
    ("create another tag", "main", 'BuiltinTagCreate(data: {name: {value: "blue"}})'),
    ("create a branch", "main", 'BranchCreate(data: {name: "work", sync_with_git: false})'),
    ("update in the branch", "work", 'BuiltinTagUpdate(data: {hfid: ["red"], description: {value: "warm"}})'),
    ("delete in the branch", "work", 'BuiltinTagDelete(data: {hfid: ["blue"]})'),
    ("compute the difference", "main", 'DiffUpdate(data: {branch: "work"}, wait_until_completion: true)'),
    ("merge the branch", "main", 'BranchMerge(data: {name: "work"})'),
    ("delete the branch", "main", 'BranchDelete(data: {name: "work"})'),
)  # fmt: skip


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


@contextmanager
def run_server(port: int, *command: str) -> Iterator[None]:
    """Run a program, and wait until it accepts connections."""
    process = subprocess.Popen(command)
    try:
        deadline = time.monotonic() + START_TIMEOUT_S
        while True:
            assert process.poll() is None, f"{command[0]} exited; see output.txt"
            assert time.monotonic() < deadline, f"{command[0]} does not listen"
            with socket.socket() as probe:
                if probe.connect_ex(("127.0.0.1", port)) == 0:
                    break
            time.sleep(0.2)
        yield
    finally:
        # After this signal the API server also stops the Prefect server that it started.
        process.send_signal(signal.SIGINT)
        process.wait(START_TIMEOUT_S)


@contextmanager
def api_server(port: int) -> Iterator[httpx.Client]:
    command = (str(PROGRAMS / "uvicorn"), "infrahub.server:app", "--port", str(port))
    options = {"headers": {"X-INFRAHUB-KEY": TOKEN}, "timeout": 600}
    with (
        run_server(port, *command),
        httpx.Client(base_url=f"http://127.0.0.1:{port}", **options) as client,
    ):
        yield client


def graphql(client: httpx.Client, query: str, branch: str = "main") -> object:
    response = client.post(f"/graphql/{branch}", json={"query": query}).raise_for_status().json()
    assert not response.get("errors"), response["errors"]
    return unordered(response["data"])


def count_entities() -> list[Any]:
    """The numbers of nodes by labels and of relationships by type, and the indexes."""
    queries = (
        "MATCH (n) UNWIND labels(n) AS label RETURN label, count(*) ORDER BY label",
        "MATCH ()-[r]->() RETURN type(r) AS type, count(*) ORDER BY type",
        "SHOW INDEXES YIELD name, type, properties WHERE type <> 'LOOKUP' RETURN * ORDER BY name",
    )
    login = (os.environ["NEO4J_USER"], os.environ["NEO4J_PASSWORD"])
    with neo4j.GraphDatabase.driver(os.environ["NEO4J_URI"], auth=login) as driver:
        return [driver.execute_query(query).records for query in queries]


def first_start(port: int) -> None:
    with api_server(port) as client:
        with step("the graph after the first start") as report:
            report(count_entities())
        with step("the core schema") as report:
            summary = client.get("/api/schema/summary").raise_for_status().json()
            report([sorted(summary["nodes"]), sorted(summary["generics"])])
        for name, query in QUERIES.items():
            with step(f"read the {name}") as report:
                report(graphql(client, query))
        for name, branch, mutation in CHANGES:
            with step(name) as report:
                report(graphql(client, f"mutation {{ {mutation} {{ ok }} }}", branch))
                report(graphql(client, TAGS, branch))


async def migrate() -> None:
    """Apply the migrations that are written in Cypher. A first start applies none, because a new graph needs none."""
    # Infrahub reads some settings when it is imported, so this waits until they are in the environment.
    from infrahub import config
    from infrahub.core.initialization import initialize_registry
    from infrahub.core.migrations.graph import MIGRATIONS
    from infrahub.core.migrations.shared import GraphMigration, MigrationInput
    from infrahub.database import InfrahubDatabase, get_db

    config.load_and_exit()
    database = InfrahubDatabase(driver=await get_db())
    await initialize_registry(db=database)
    for kind in MIGRATIONS:
        name = kind.__module__.rpartition(".")[2]
        if issubclass(kind, GraphMigration) or name.startswith(BATCHED_MIGRATIONS):
            with step(f"migration {name}"):
                migration = kind.init()
                result = await migration.execute(migration_input=MigrationInput(db=database))
                assert result.success, result.errors
                result = await migration.validate_migration(db=database)
                assert result.success, result.errors
    await database.close()


def main() -> None:
    cache, broker, api = free_port(), free_port(), free_port()
    Path("storage").mkdir()
    os.environ.update(
        INFRAHUB_CACHE_PORT=str(cache),
        INFRAHUB_BROKER_DRIVER="nats",
        INFRAHUB_BROKER_PORT=str(broker),
        INFRAHUB_WORKFLOW_DRIVER="local",
        INFRAHUB_INTERNAL_ADDRESS=f"http://127.0.0.1:{api}",
        INFRAHUB_INITIAL_ADMIN_TOKEN=TOKEN,
        INFRAHUB_API_TOKEN=TOKEN,
        INFRAHUB_STORAGE_LOCAL_PATH=str(Path("storage").resolve()),
        PREFECT_HOME=str(Path("prefect").resolve()),
        PREFECT_SERVER_EPHEMERAL_STARTUP_TIMEOUT_SECONDS=str(START_TIMEOUT_S),
        # The parameters of a merge exceed Prefect's default limit.
        PREFECT_SERVER_API_MAX_PARAMETER_SIZE="0",
    )
    with (
        run_server(cache, "redis-server", "--bind", "127.0.0.1", "--port", str(cache)),
        run_server(broker, "nats-server", "-a", "127.0.0.1", "-p", str(broker), "-js", "-sd", "."),
    ):
        first_start(api)
        with step("the second start") as report, api_server(api) as client:
            report(graphql(client, TAGS))
        asyncio.run(migrate())
        with step("the graph after the migrations") as report:
            report(count_entities())


if __name__ == "__main__":
    main()

"""Neo4j's MCP server, called over its standard input as an assistant calls it."""

import asyncio
import json
import os
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from mcp import ClientSession, StdioServerParameters
from mcp.client.stdio import stdio_client
from steps import step, unordered

WRITES = (
    "CREATE CONSTRAINT person FOR (p:Person) REQUIRE p.name IS UNIQUE",
    "CREATE INDEX title FOR (m:Movie) ON (m.title)",
    "CREATE (:Person:Actor {name: $name, born: date('1964-09-02'), height: 1.86})"
    "-[:ACTED_IN {roles: ['Neo']}]->(m:Movie {title: 'The Matrix', year: 1999, seen: true})"
    "<-[:DIRECTED]-(:Person {name: 'Lana', home: point({latitude: 41.9, longitude: -87.6})}) "
    "RETURN m.title",
    "MATCH (a:Actor), (b:Person {name: 'Lana'}) MERGE (a)-[k:KNOWS {since: 1997}]->(b) RETURN k.since",
)
READS = (
    "MATCH (p:Person)-[r]->(m:Movie) RETURN p.name, type(r), m {.*} ORDER BY p.name",
    "MATCH (p:Person {name: $name}) RETURN properties(p), COUNT { (p)--() } AS degree",
    "SHOW INDEXES YIELD name, type WHERE type = 'RANGE' RETURN name ORDER BY name",
    "CALL db.labels() YIELD label RETURN label ORDER BY label",
)
#: The read tool distinguishes these from reads by their plan type.
NOT_READS = (
    "CREATE (:Intruder)",
    "MATCH (p:Person) SET p.name = p.name + '!' RETURN p.name",
    "DROP INDEX title",
    "CALL apoc.create.node(['Intruder'], {})",
    "CREATE USER intruder SET PASSWORD 'intruder'",
    "SHOW USERS",
)


@asynccontextmanager
async def connect(read_only: bool) -> AsyncIterator[ClientSession]:
    variables = {name: value for name, value in os.environ.items() if name.startswith("NEO4J_MCP_")}
    server = StdioServerParameters(
        command=str(Path(sys.executable).with_name("neo4j-mcp-server")),
        env=variables | {"NEO4J_MCP_READ_ONLY": str(read_only).lower()},
    )
    async with stdio_client(server) as streams, ClientSession(*streams) as session:
        await session.initialize()
        yield session


async def tools_of(session: ClientSession) -> list[str]:
    """The Neo4j of the comparison has no GDS, so only Samyama has the tool that lists it."""
    names = (tool.name for tool in (await session.list_tools()).tools)
    return sorted(name for name in names if name != "list-gds-procedures")


async def call(session: ClientSession, tool: str, query: str = "", rejected: bool = False) -> str:
    arguments = {"query": query, "params": {"name": "Keanu"}} if query else {}
    result = await session.call_tool(tool, arguments)
    text: str = result.content[0].text
    assert bool(result.is_error) == rejected, text
    return text


async def main() -> None:
    async with connect(read_only=False) as session:
        with step("the tools") as report:
            report(await tools_of(session))
        with step("the schema of an empty graph") as report:
            report(await call(session, "get-schema"))
        for tool, queries in (("write-cypher", WRITES), ("read-cypher", READS)):
            for query in queries:
                with step(f"{tool}: {query}") as report:
                    report(json.loads(await call(session, tool, query)))
        for query in NOT_READS:
            with step(f"read-cypher rejects: {query}") as report:
                report(await call(session, "read-cypher", query, rejected=True))
        with step("a constraint is violated") as report:
            text = await call(session, "write-cypher", "CREATE (:Person {name: $name})", True)
            report("ConstraintValidationFailed" in text)
    async with connect(read_only=True) as session:
        with step("the tools of a server that only reads") as report:
            report(await tools_of(session))
        with step("the schema") as report:
            report(unordered(json.loads(await call(session, "get-schema"))))


if __name__ == "__main__":
    asyncio.run(main())

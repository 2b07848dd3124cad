"""The rows of the privilege matrix: an example of each command, procedure and HTTP route, with its privileges.

The privileges are taken from Neo4j's operations manual, and for what Neo4j lacks from our own documents. They are
not read from the product's tables. ``<a|b>`` in a privilege says that it is needed on the object a, and is of no use
on b.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Literal

from tests.cluster.security.tenants import PASSWORD

from samyama._engine.procedures import built_in

#: A precomputed hash saves time.
HASHED = "SET ENCRYPTED PASSWORD '$argon2id$v=19$m=19456,t=2,p=1$c2FsdHNhbHQ$aGFzaGhhc2g'"

Kind = Literal["read", "write", "commits", "schema", "show", "administration", "http"]


@dataclass(frozen=True)
class Row:
    """A statement counts as rejected if it is forbidden, or if it has columns and no rows."""

    #: Its key in the product's table.
    name: str
    kind: Kind
    text: str
    needs: tuple[str, ...]
    #: The statement that restores the state afterwards.
    undo: str


_ADMINISTRATION = f"""
CREATE USER | ... made {HASHED} | CREATE USER | DROP USER made
CREATE OR REPLACE USER | ... spare {HASHED} | CREATE USER; DROP USER
SET PASSWORD | ALTER USER spare SET PASSWORD CHANGE REQUIRED | SET PASSWORD
SET STATUS | ALTER USER spare ... SUSPENDED | SET USER STATUS
SET HOME DATABASE | ALTER USER spare ... mine | SET USER HOME DATABASE
DROP USER | ... spare | DROP USER | CREATE USER spare {HASHED}
RENAME USER | ... spare TO made | RENAME USER | RENAME USER made TO spare
ALTER CURRENT USER | ... SET PASSWORD FROM '{PASSWORD}' TO 'another one' | | ALTER USER tested \
SET PASSWORD '{PASSWORD}' CHANGE NOT REQUIRED
CREATE ROLE | ... made | CREATE ROLE | DROP ROLE made
CREATE OR REPLACE ROLE | ... spare | CREATE ROLE; DROP ROLE
DROP ROLE | ... spare | DROP ROLE | CREATE ROLE spare
RENAME ROLE | ... spare TO made | RENAME ROLE | RENAME ROLE made TO spare
GRANT ROLE | ... spare TO spare | ASSIGN ROLE
REVOKE ROLE | ... spare FROM spare | REMOVE ROLE
GRANT | ... ACCESS ON DATABASE mine TO spare | ASSIGN PRIVILEGE
DENY | ... ACCESS ON DATABASE mine TO spare | ASSIGN PRIVILEGE
REVOKE | ... ACCESS ON DATABASE mine FROM spare | REMOVE PRIVILEGE
CREATE DATABASE | ... made | CREATE DATABASE | DROP DATABASE made
CREATE OR REPLACE DATABASE | ... spare | CREATE DATABASE; DROP DATABASE
CREATE COMPOSITE DATABASE | ... made | CREATE COMPOSITE DATABASE | DROP DATABASE made
CREATE OR REPLACE COMPOSITE DATABASE | ... empty | CREATE COMPOSITE DATABASE; DROP COMPOSITE DATABASE
SET ACCESS | ALTER DATABASE spare ... READ WRITE | SET DATABASE ACCESS
SET TOPOLOGY | ALTER DATABASE spare ... 3 PRIMARIES | ALTER DATABASE
SET OPTION | ALTER DATABASE spare ... txLogEnrichment 'OFF' | ALTER DATABASE
DROP DATABASE | ... spare | DROP DATABASE | CREATE DATABASE spare
DROP COMPOSITE DATABASE | ... empty | DROP COMPOSITE DATABASE | CREATE COMPOSITE DATABASE empty
START DATABASE | ... theirs | START ON DATABASE <theirs|mine>
STOP DATABASE | ... theirs WAIT | STOP ON DATABASE <theirs|mine> | START DATABASE theirs WAIT
CREATE ALIAS | ... made FOR DATABASE mine | CREATE ALIAS | DROP ALIAS made FOR DATABASE
CREATE OR REPLACE ALIAS | ... link FOR DATABASE mine | CREATE ALIAS; DROP ALIAS
ALTER ALIAS | ... link SET DATABASE TARGET theirs | ALTER ALIAS
DROP ALIAS | ... link FOR DATABASE | DROP ALIAS | CREATE ALIAS link FOR DATABASE mine
"""

_DB = "ON DATABASE <mine|theirs>"
_GRAPH = "ON GRAPH <mine|theirs>"
#: The user `victim` has a transaction in a different database from the tested session.
_VICTIM_SCOPE = "(<victim|Victim>) ON DATABASE <theirs|mine>"
_IS_VICTIM = "YIELD username WHERE username = 'victim'"
_CONNECTIONS = "TRANSACTION MANAGEMENT (<victim|Victim>) ON DATABASE <*|mine>"
_SETTING = "YIELD name WHERE name = 'listen.bolt' | SHOW SETTING <listen.b*|listen.http>"
_INDEX = "CREATE INDEX spare_index FOR (n:Spare) ON (n.a)"
_CONSTRAINT = "CREATE CONSTRAINT spare_constraint FOR (n:Spare) REQUIRE n.b IS UNIQUE"
_VECTORS = "OPTIONS {indexConfig: {`vector.dimensions`: 2, `vector.similarity_function`: 'cosine'}}"

#: What the examples expect, besides the databases `mine` and `theirs`. It runs in `mine`.
SETUP = (
    f"CREATE USER spare {HASHED}",
    "CREATE ROLE spare",
    "CREATE DATABASE spare",
    "CREATE COMPOSITE DATABASE empty",
    "CREATE ALIAS link FOR DATABASE mine",
    "ALTER DATABASE mine SET OPTION txLogEnrichment 'DIFF'",
    "CREATE (n:N {k: 1, v: [1.0, 0.0]})-[:R]->(n)",
    _INDEX,
    _CONSTRAINT,
    "CREATE FULLTEXT INDEX node_texts FOR (n:N) ON EACH [n.k]",
    "CREATE FULLTEXT INDEX relationship_texts FOR ()-[r:R]-() ON EACH [r.k]",
    f"CREATE VECTOR INDEX node_vectors FOR (n:N) ON (n.v) {_VECTORS}",
    f"CREATE VECTOR INDEX relationship_vectors FOR ()-[r:R]-() ON (r.v) {_VECTORS}",
)

_SCHEMA = f"""
CREATE INDEX | ... made FOR (n:Spare) ON (n.k) | CREATE INDEX {_DB} | DROP INDEX made
DROP INDEX | ... spare_index | DROP INDEX {_DB} | {_INDEX}
CREATE CONSTRAINT | ... made FOR (n:Spare) REQUIRE n.k IS UNIQUE | CREATE CONSTRAINT {_DB} | DROP CONSTRAINT made
DROP CONSTRAINT | ... spare_constraint | DROP CONSTRAINT {_DB} | {_CONSTRAINT}
"""

_READS = f"""
LOAD CSV | ... FROM 'file:///one' AS row RETURN 1 AS found | LOAD ON ALL DATA
MATCH | ... (:N {{k: 1}}) RETURN 1 AS found | ACCESS {_DB}; TRAVERSE {_GRAPH} NODES <N|M>; READ {{<k|v>}} {_GRAPH}
apoc.coll.max | RETURN ...([1]) AS found | EXECUTE FUNCTION <apoc.coll.max|apoc.coll.min>
"""
_WRITES = f"CREATE | ... () RETURN 1 AS found | ACCESS {_DB}; WRITE {_GRAPH}"

_SHOW_COMMANDS = f"""
INDEX | SHOW INDEXES | SHOW INDEX {_DB}
CONSTRAINT | SHOW CONSTRAINTS | SHOW CONSTRAINT {_DB}
FUNCTION | SHOW FUNCTIONS YIELD name
PROCEDURE | SHOW PROCEDURES YIELD name
TRANSACTION | SHOW TRANSACTIONS {_IS_VICTIM} | SHOW TRANSACTION {_VICTIM_SCOPE}
TERMINATED | TERMINATE TRANSACTION '$id' YIELD message WHERE message = 'Transaction terminated.' \
| TERMINATE TRANSACTION {_VICTIM_SCOPE}
SETTING | SHOW SETTINGS {_SETTING}
DATABASE | SHOW DATABASE theirs | ACCESS ON DATABASE <theirs|spare>
ALIAS | SHOW ALIASES FOR DATABASE | SHOW ALIAS
SERVER | SHOW SERVERS | SHOW SERVERS
USER | SHOW USERS | SHOW USER
CURRENT USER | SHOW CURRENT USER
USER WITH AUTH | SHOW USERS WITH AUTH | SHOW USER
ROLE | SHOW ROLES | SHOW ROLE
ROLE WITH USER | SHOW ROLES WITH USERS | SHOW ROLE; SHOW USER
PRIVILEGE | SHOW PRIVILEGES | SHOW PRIVILEGE
ROLE PRIVILEGE | SHOW ROLE admin PRIVILEGES | SHOW PRIVILEGE
USER PRIVILEGE | SHOW USER neo4j PRIVILEGES | SHOW PRIVILEGE; SHOW USER
OWN PRIVILEGE | SHOW USER PRIVILEGES
PRIVILEGE COMMAND | SHOW PRIVILEGES AS COMMANDS | SHOW PRIVILEGE
ROLE PRIVILEGE COMMAND | SHOW ROLE admin PRIVILEGES AS COMMANDS | SHOW PRIVILEGE
USER PRIVILEGE COMMAND | SHOW USER neo4j PRIVILEGES AS COMMANDS | SHOW PRIVILEGE; SHOW USER
OWN PRIVILEGE COMMAND | SHOW USER PRIVILEGES AS COMMANDS
"""

_SHOW_SCHEMA = f"SHOW INDEX {_DB}; SHOW CONSTRAINT {_DB}"
#: Each procedure also needs EXECUTE. `$node` and `$relationship` stand for some that exist.
_PROCEDURES = f"""
apoc.algo.allSimplePaths | ($node, $node, '', 1)
apoc.algo.cover | ([$node])
apoc.algo.dijkstra | ($node, $node, '', 'w')
apoc.atomic.add | ($node, 'k', 0)
apoc.atomic.subtract | ($node, 'k', 0)
apoc.case | ([true, 'RETURN 1'])
apoc.coll.partition | ([1], 1)
apoc.coll.split | ([1], 2)
apoc.coll.zipToRows | ([1], [2])
apoc.convert.setJsonProperty | ($node, 'v', 1)
apoc.create.addLabels | ($node, ['N'])
apoc.create.node | (['Spare'], {{}})
apoc.create.nodes | (['Spare'], [])
apoc.create.relationship | ($node, 'R', {{}}, $node)
apoc.create.removeLabels | ($node, ['Absent'])
apoc.create.removeProperties | ($node, ['absent'])
apoc.create.removeRelProperties | ($relationship, ['absent'])
apoc.create.setLabels | ([], [])
apoc.create.setProperties | ($node, ['v'], [[1.0, 0.0]])
apoc.create.setProperty | ($node, 'v', [1.0, 0.0])
apoc.create.setRelProperties | ($relationship, ['v'], [[1.0, 0.0]])
apoc.create.setRelProperty | ($relationship, 'v', [1.0, 0.0])
apoc.create.vNode | ([], {{}})
apoc.create.vNodes | ([], [{{}}])
apoc.create.vRelationship | ($node, 'R', {{}}, $node)
apoc.cypher.doIt | ('RETURN 1', {{}})
apoc.cypher.run | ('RETURN 1', {{}})
apoc.cypher.runWrite | ('RETURN 1', {{}})
apoc.do.case | ([true, 'RETURN 1'])
apoc.do.when | (true, 'RETURN 1', '')
apoc.export.csv.all | (null, {{stream: true}})
apoc.export.csv.data | ([$node], [], null, {{stream: true}})
apoc.export.csv.graph | ({{nodes: [], relationships: []}}, null, {{stream: true}})
apoc.export.csv.query | ('RETURN 1', null, {{stream: true}})
apoc.export.cypher.all | (null, {{stream: true}}) | {_SHOW_SCHEMA}
apoc.export.cypher.data | ([$node], [], null, {{stream: true}}) | {_SHOW_SCHEMA}
apoc.export.cypher.graph | ({{nodes: [], relationships: []}}, null, {{stream: true}}) | {_SHOW_SCHEMA}
apoc.export.cypher.query | ('RETURN 1', null, {{stream: true}}) | {_SHOW_SCHEMA}
apoc.export.cypher.schema | (null, {{stream: true}}) | {_SHOW_SCHEMA}
apoc.export.graphml.all | (null, {{stream: true}})
apoc.export.graphml.data | ([$node], [], null, {{stream: true}})
apoc.export.graphml.graph | ({{nodes: [], relationships: []}}, null, {{stream: true}})
apoc.export.graphml.query | ('RETURN 1', null, {{stream: true}})
apoc.export.json.all | (null, {{stream: true}})
apoc.export.json.data | ([$node], [], null, {{stream: true}})
apoc.export.json.graph | ({{nodes: [], relationships: []}}, null, {{stream: true}})
apoc.export.json.query | ('RETURN 1', null, {{stream: true}})
apoc.help | ('help')
apoc.import.csv | ([], [], {{}}) | LOAD ON ALL DATA
apoc.import.graphml | ('file:///empty.graphml', {{}}) | LOAD ON ALL DATA
apoc.import.json | ('file:///empty.json') | LOAD ON ALL DATA
apoc.load.json | ('file:///one') | LOAD ON ALL DATA
apoc.merge.node | (['N'], {{k: 1}})
apoc.merge.relationship | ($node, 'R', {{}}, {{}}, $node)
apoc.meta.data | ()
apoc.meta.graph | ()
apoc.meta.nodeTypeProperties | ()
apoc.meta.relTypeProperties | ()
apoc.meta.schema | ()
apoc.meta.stats | ()
apoc.meta.subGraph | ({{}})
apoc.neighbors.athop | ($node)
apoc.neighbors.tohop | ($node)
apoc.neighbors.tohop.count | ($node)
apoc.lock.all | ([$node], [$relationship])
apoc.lock.nodes | ([$node])
apoc.lock.rels | ([$relationship])
apoc.nodes.delete | ([], 1)
apoc.nodes.get | ($node)
apoc.nodes.link | ([$node], 'R')
apoc.nodes.rels | ($relationship)
apoc.path.expand | ($node, '', '', 0, 1)
apoc.path.expandConfig | ($node, {{maxLevel: 1}})
apoc.path.spanningTree | ($node, {{}})
apoc.path.subgraphAll | ($node, {{}})
apoc.path.subgraphNodes | ($node, {{}})
apoc.periodic.commit | ('RETURN 0 LIMIT 1')
apoc.periodic.iterate | ('RETURN 1 AS i', 'CREATE ()')
apoc.refactor.cloneNodes | ([])
apoc.refactor.extractNode | ([], [], 'R', 'R')
apoc.refactor.from | (null, $node)
apoc.refactor.invert | (null)
apoc.refactor.mergeNodes | ([$node])
apoc.refactor.normalizeAsBoolean | ($node, 'absent', [], [])
apoc.refactor.setType | (null, 'R')
apoc.refactor.to | (null, $node)
apoc.schema.assert | ({{}}, {{}}, false) | INDEX MANAGEMENT {_DB}; CONSTRAINT MANAGEMENT {_DB}
apoc.schema.nodes | () | SHOW INDEX {_DB}; SHOW CONSTRAINT {_DB}
apoc.schema.properties.distinct | ('N', 'k')
apoc.schema.properties.distinctCount | ('N', 'k')
apoc.schema.relationships | () | SHOW INDEX {_DB}; SHOW CONSTRAINT {_DB}
apoc.util.sleep | (0)
apoc.util.validate | (false, '', [])
apoc.when | (true, 'RETURN 1')
db.awaitIndex | ('spare_index')
db.awaitIndexes | ()
db.cdc.current | ()
db.cdc.earliest | ()
db.cdc.query | () | EXECUTE ADMIN PROCEDURES
db.create.setNodeVectorProperty | ($node, 'v', [1.0, 0.0])
db.create.setRelationshipVectorProperty | ($relationship, 'v', [1.0, 0.0])
db.index.fulltext.awaitEventuallyConsistentIndexRefresh | ()
db.index.fulltext.listAvailableAnalyzers | ()
db.index.fulltext.queryNodes | ('node_texts', 'word')
db.index.fulltext.queryRelationships | ('relationship_texts', 'word')
db.index.vector.createNodeIndex | ('made', 'Spare', 'v', 2, 'cosine') | CREATE INDEX {_DB} | DROP INDEX made
db.index.vector.queryNodes | ('node_vectors', 1, [1.0, 0.0])
db.index.vector.queryRelationships | ('relationship_vectors', 1, [1.0, 0.0])
db.info | ()
db.labels | ()
db.ping | ()
db.propertyKeys | ()
db.relationshipTypes | ()
db.resampleIndex | ('spare_index')
db.resampleOutdatedIndexes | ()
db.schema.nodeTypeProperties | ()
db.schema.relTypeProperties | ()
db.schema.visualization | ()
dbms.clientConfig | ()
dbms.components | ()
dbms.info | ()
dbms.listConfig | () {_SETTING}
dbms.listConnections | () {_IS_VICTIM} | {_CONNECTIONS}
dbms.queryJmx | ('*')
dbms.showCurrentUser | ()
samyama.archive | () | SHOW SERVERS
samyama.cluster | ()
samyama.connections | () {_IS_VICTIM} | {_CONNECTIONS}
gds.degree.stream | ({{}})
gds.graph.exists | ('g')
gds.listProgress | ()
samyama.elections | () | SHOW SERVERS
samyama.flushTimes | () | SHOW SERVERS
samyama.history.changes | (1) | EXECUTE ADMIN PROCEDURES
samyama.history.range | ()
samyama.history.transactions | () | EXECUTE ADMIN PROCEDURES
samyama.memory | () | SHOW SERVERS
samyama.node | () | SHOW SERVERS
samyama.personalizedPageRank | ([])
samyama.replication | () | SHOW SERVERS
samyama.seesEverything | ()
samyama.settings | () {_SETTING}
samyama.slowStatements | () {_IS_VICTIM} | SHOW TRANSACTION {_VICTIM_SCOPE}
samyama.version | ()
tx.getMetaData | ()
tx.setMetaData | ({{}})
"""

#: The requests for changes pass the privilege check, and then fail without an effect.
_ROUTES = """
GET / | ...
GET /console | ...
GET /console/ | ...
GET /console/{*file} | GET /console/settings.json
GET /metrics | ...
GET /health/live | ...
GET /health/ready | ...
GET /db/{database}/cluster/available | GET /db/neo4j/cluster/available
GET /db/{database}/cluster/writable | GET /db/neo4j/cluster/writable
GET /db/{database}/cluster/read-only | GET /db/neo4j/cluster/read-only
GET /db/{database}/cluster/status | GET /db/neo4j/cluster/status | SHOW SERVERS
GET /status | ... | SHOW SERVERS
GET /fingerprints | ... | SHOW SERVERS
GET /log/{index} | GET /log/1 | SHOW SERVERS
POST /leadership/transfer | ...?database=missing | SERVER MANAGEMENT
POST /leadership/transfer/ | ...?database=missing | SERVER MANAGEMENT
POST /leadership/transfer/{id} | POST /leadership/transfer/99 | SERVER MANAGEMENT
POST /members/{step} | POST /members/remove | SERVER MANAGEMENT
POST /seed | ... | SERVER MANAGEMENT
POST /backup/{*database} | POST /backup/missing/9 | BACKUP
POST /archive | ... | BACKUP
POST /history/{*database} | POST /history/missing/9/0 | BACKUP
POST /rebuild/{database} | POST /rebuild/missing | SERVER MANAGEMENT
POST /scrub | POST /scrub?database=missing | SERVER MANAGEMENT
POST /upgrade/finalize | ... | SERVER MANAGEMENT
POST /failpoints/{name} | POST /failpoints/missing | SERVER MANAGEMENT
"""


def _rows(kind: Kind, table: str) -> Iterator[Row]:
    """Read lines of a name, an example, privileges, and what undoes it. In the example, ``...`` repeats the name."""
    for line in table.strip().splitlines():
        name, text, needs, undo = [*map(str.strip, line.split(" |")), "", ""][:4]
        full = (
            privilege if " ON " in privilege else f"{privilege} ON DBMS"
            for privilege in needs.split("; ")
            if privilege
        )
        yield Row(name, kind, text.replace("...", name), tuple(full), undo)


def _call(row: Row) -> Row:
    procedure = built_in().find(row.name)
    assert procedure is not None, f"there is no procedure {row.name}"
    text = f"CALL {row.name}{row.text}"
    if "$" in text:
        text = "MATCH (n:N)-[r]->() " + text.replace("$node", "n").replace("$relationship", "r")
    if "YIELD" in text or not procedure.columns:
        text += " RETURN 1 AS found"
    else:
        text += f" YIELD {procedure.columns[0].name} RETURN count(*) AS found"
    kind: Kind = "commits" if procedure.commits else "write" if procedure.is_write else "read"
    execute = f"EXECUTE PROCEDURE <{row.name}|{row.name}?> ON DBMS"
    return Row(row.name, kind, text, (execute, *row.needs), row.undo)


ROWS = (
    *_rows("read", _READS),
    *_rows("write", _WRITES),
    *map(_call, _rows("read", _PROCEDURES)),
    *_rows("schema", _SCHEMA),
    *_rows("show", _SHOW_COMMANDS),
    *_rows("http", _ROUTES),
    *_rows("administration", _ADMINISTRATION),
)

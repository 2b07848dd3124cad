"""The table of all built-in procedures: the signature, description, body and mode of each.

A body is a query that uses the arguments and returns the columns; long ones stand in ``bodies``. A
procedure without a body is implemented in Rust, under the same name in
``crates/exec/src/operators/procedure_table.rs``. A test compares the two tables. SHOW PROCEDURES
and ``docs/cypher/procedures.md`` print this one.
"""

from __future__ import annotations

from collections.abc import Iterable

from samyama.cypher.procedures import bodies
from samyama.cypher.procedures.accounts import CURRENT_USER
from samyama.cypher.procedures.signature import Procedure, parse_signature

__all__ = ["ALL", "find"]


def _row(signature: str, about: str, body: str | None = None, mode: str = "READ") -> Procedure:
    return Procedure(*parse_signature(signature), about, body, mode)


def _any(columns: Iterable[str]) -> str:
    """Returns the columns of a signature, with the type ANY."""
    return "(" + ", ".join(f"{name} :: ANY" for name in columns) + ")"


ALL: tuple[Procedure, ...] = (
    _row(
        "apoc.create.addLabels(nodes :: ANY, labels :: LIST<STRING>) :: (node :: NODE)",
        "Add labels that are values.",
        mode="WRITE",
    ),
    _row(
        "apoc.create.vRelationship(from :: NODE, relType :: STRING, props :: MAP, to :: NODE) :: (rel :: RELATIONSHIP)",
        "A relationship that is only in the result, not in the graph.",
    ),
    _row(
        "apoc.cypher.run(statement :: STRING, params :: MAP) :: (value :: MAP)",
        "Run a query whose text is a value; each of its rows is a map. It may only read.",
    ),
    _row(
        "apoc.load.json(urlOrKeyOrBinary :: STRING, path = '' :: STRING, config = {} :: MAP) :: (value :: MAP)",
        "The documents of a JSON file, or the maps of the list in it. Files and addresses are those that LOAD CSV may read; a path is refused.",
    ),
    _row(
        "apoc.merge.node(labels :: LIST<STRING>, identProps :: MAP, onCreateProps = {} :: MAP, onMatchProps = {} :: MAP) :: (node :: NODE)",
        "MERGE of a node whose labels are values.",
        mode="WRITE",
    ),
    _row(
        "apoc.merge.relationship(startNode :: NODE, relType :: STRING, identProps :: MAP, onCreateProps :: MAP, endNode :: NODE, onMatchProps = {} :: MAP) :: (rel :: RELATIONSHIP)",
        "MERGE of a relationship whose type is a value.",
        mode="WRITE",
    ),
    _row(
        "apoc.meta.data(config = {} :: MAP) :: (label :: STRING, property :: STRING, count :: INTEGER, unique :: BOOLEAN, index :: BOOLEAN, existence :: BOOLEAN, type :: STRING, array :: BOOLEAN, sample :: LIST<ANY>, left :: INTEGER, right :: INTEGER, other :: LIST<STRING>, otherLabels :: LIST<STRING>, elementType :: STRING)",
        "Labels, types and properties with their types. Reads the whole graph; samples are not taken.",
        bodies.META_DATA,
    ),
    _row(
        "apoc.meta.graph(config = {} :: MAP) :: (nodes :: LIST<NODE>, relationships :: LIST<RELATIONSHIP>)",
        "The schema as a graph, with counts from the store; samples are not taken.",
    ),
    _row(
        "apoc.meta.nodeTypeProperties(config = {} :: MAP) :: (nodeType :: STRING, nodeLabels :: LIST<STRING>, propertyName :: STRING, propertyTypes :: LIST<STRING>, mandatory :: BOOLEAN, propertyObservations :: INTEGER, totalObservations :: INTEGER)",
        "The properties of nodes by their combination of labels, counted. Reads every node; samples are not taken.",
        bodies.META_NODE_TYPES,
    ),
    _row(
        "apoc.meta.relTypeProperties(config = {} :: MAP) :: (relType :: STRING, sourceNodeLabels :: LIST<STRING>, targetNodeLabels :: LIST<STRING>, propertyName :: STRING, propertyTypes :: LIST<STRING>, mandatory :: BOOLEAN, propertyObservations :: INTEGER, totalObservations :: INTEGER)",
        "The properties of relationships by type and the labels of both ends, counted. Reads every relationship; samples are not taken.",
        bodies.META_RELATIONSHIP_TYPES,
    ),
    _row(
        "apoc.meta.schema(config = {} :: MAP) :: (value :: MAP)",
        "The schema as one map. Reads the whole graph.",
        bodies.META_SCHEMA,
    ),
    _row(
        "apoc.meta.stats() :: (labelCount :: INTEGER, relTypeCount :: INTEGER, propertyKeyCount :: INTEGER, nodeCount :: INTEGER, relCount :: INTEGER, labels :: MAP, relTypes :: MAP, relTypesCount :: MAP, stats :: MAP)",
        "Counts, from the store.",
        bodies.META_STATS,
    ),
    _row(
        "apoc.meta.subGraph(config :: MAP) :: (nodes :: LIST<NODE>, relationships :: LIST<RELATIONSHIP>)",
        "The schema as a graph, as apoc.meta.graph gives it; filters in the map are refused.",
        bodies.META_SUBGRAPH,
    ),
    _row(
        "apoc.path.subgraphAll(startNode :: ANY, config :: MAP) :: (nodes :: LIST<NODE>, relationships :: LIST<RELATIONSHIP>)",
        "The same nodes as one list, with all relationships between them.",
    ),
    _row(
        "apoc.path.subgraphNodes(startNode :: ANY, config :: MAP) :: (node :: NODE)",
        "All nodes that are reached from a node or a list of them, the nearest first; `config`: `relationshipFilter`, `labelFilter`, `minLevel`, `maxLevel`, `limit`, `filterStartNode`.",
    ),
    _row(
        "apoc.periodic.iterate(cypherIterate :: STRING, cypherAction :: STRING, config = {} :: MAP) :: (batches :: INTEGER, total :: INTEGER, timeTaken :: INTEGER, committedOperations :: INTEGER, failedOperations :: INTEGER, failedBatches :: INTEGER, retries :: INTEGER, errorMessages :: MAP, batch :: MAP, operations :: MAP, wasTerminated :: BOOLEAN, failedParams :: MAP)",
        "Run the second query for each row of the first, a batch in a transaction. Stands first in its statement, outside of explicit transactions; both queries are string literals.",
        bodies.PERIODIC_ITERATE,
        mode="WRITE",
    ),
    _row(
        "apoc.refactor.mergeNodes(nodes :: LIST<NODE>, config = {} :: MAP) :: (node :: NODE)",
        "Merge nodes into the first of them, with labels, properties (`properties`: 'overwrite', 'discard' or 'combine') and relationships (`mergeRels`: those that become the same are one).",
        bodies.MERGE_NODES,
        mode="WRITE",
    ),
    _row(
        "apoc.schema.assert(indexes :: MAP, constraints :: MAP, dropExisting = true :: BOOLEAN) :: (label :: ANY, key :: STRING, keys :: LIST<STRING>, unique :: BOOLEAN, action :: STRING)",
        "Make these range indexes and uniqueness constraints of nodes, by label, and drop the others.",
        mode="SCHEMA",
    ),
    _row(
        "apoc.schema.nodes(config = {} :: MAP) :: (name :: STRING, label :: ANY, properties :: LIST<STRING>, status :: STRING, type :: STRING, failure :: STRING, populationProgress :: FLOAT, size :: INTEGER, valuesSelectivity :: FLOAT, userDescription :: STRING)",
        "Indexes and constraints of nodes.",
        bodies.SCHEMA_NODES,
    ),
    _row(
        "apoc.util.sleep(duration :: INTEGER) :: VOID",
        "Wait so many milliseconds. Time limits and the end of the transaction end it.",
    ),
    _row(
        "apoc.util.validate(predicate :: BOOLEAN, message :: STRING, params :: LIST<ANY>) :: VOID",
        "An error with that message if the predicate holds (or is null).",
    ),
    _row(
        "db.awaitIndex(indexName :: STRING, timeOutSeconds = 300 :: INTEGER) :: VOID",
        "Wait until vector searches have their full speed. All indexes answer at once.",
    ),
    _row(
        "db.awaitIndexes(timeOutSeconds = 300 :: INTEGER) :: VOID",
        "Wait until vector searches have their full speed. All indexes answer at once.",
    ),
    _row(
        "db.create.setNodeVectorProperty(node :: NODE, key :: STRING, vector :: LIST<FLOAT>) :: VOID",
        "Set a vector property, rounded to 32-bit floats.",
        mode="WRITE",
    ),
    _row(
        "db.create.setRelationshipVectorProperty(relationship :: RELATIONSHIP, key :: STRING, vector :: LIST<FLOAT>) :: VOID",
        "Set a vector property, rounded to 32-bit floats.",
        mode="WRITE",
    ),
    _row(
        "db.index.fulltext.awaitEventuallyConsistentIndexRefresh() :: VOID",
        "Full-text indexes are never behind: returns.",
        bodies.NOTHING,
    ),
    _row(
        "db.index.fulltext.listAvailableAnalyzers() :: (analyzer :: STRING, description :: STRING, stopwords :: LIST<STRING>)",
        "The analyzers of full-text indexes.",
    ),
    _row(
        "db.index.fulltext.queryNodes(indexName :: STRING, queryString :: STRING, options = {} :: MAP) :: (node :: NODE, score :: FLOAT)",
        "Nodes whose texts fit a full-text query, best first.",
    ),
    _row(
        "db.index.fulltext.queryRelationships(indexName :: STRING, queryString :: STRING, options = {} :: MAP) :: (relationship :: RELATIONSHIP, score :: FLOAT)",
        "Relationships whose texts fit a full-text query, best first.",
    ),
    _row(
        "db.index.vector.createNodeIndex(indexName :: STRING, label :: STRING, propertyKey :: STRING, vectorDimension :: INTEGER, vectorSimilarityFunction :: STRING) :: VOID",
        "Make a vector index on nodes; CREATE VECTOR INDEX says the same.",
        mode="WRITE",
    ),
    _row(
        "db.index.vector.queryNodes(indexName :: STRING, numberOfNearestNeighbours :: INTEGER, query :: LIST<FLOAT>, options = {} :: MAP) :: (node :: NODE, score :: FLOAT)",
        "The nodes with the nearest vectors, nearest first. Options: exact, candidates, filter, among.",
    ),
    _row(
        "db.index.vector.queryRelationships(indexName :: STRING, numberOfNearestNeighbours :: INTEGER, query :: LIST<FLOAT>, options = {} :: MAP) :: (relationship :: RELATIONSHIP, score :: FLOAT)",
        "The relationships with the nearest vectors, nearest first. Options: exact, candidates, filter, among.",
    ),
    _row(
        "db.info() :: (id :: STRING, name :: STRING, creationDate :: STRING)",
        "Information about the database.",
    ),
    _row("db.labels() :: (label :: STRING)", "List all labels in the database."),
    _row("db.ping() :: (success :: BOOLEAN)", "Whether the database answers.", mode="DBMS"),
    _row("db.propertyKeys() :: (propertyKey :: STRING)", "List all property keys in the database."),
    _row(
        "db.relationshipTypes() :: (relationshipType :: STRING)",
        "List all relationship types in the database.",
    ),
    _row(
        "db.resampleIndex(indexName :: STRING) :: VOID",
        "Statistics of indexes are exact: returns.",
        bodies.NOTHING,
    ),
    _row(
        "db.resampleOutdatedIndexes() :: VOID",
        "Statistics of indexes are exact: returns.",
        bodies.NOTHING,
    ),
    _row(
        "db.schema.nodeTypeProperties() :: (nodeType :: STRING, nodeLabels :: LIST<STRING>, propertyName :: STRING, propertyTypes :: LIST<STRING>, mandatory :: BOOLEAN)",
        "The properties of nodes by their combination of labels. Reads every node.",
        bodies.NODE_TYPE_PROPERTIES,
    ),
    _row(
        "db.schema.relTypeProperties() :: (relType :: STRING, propertyName :: STRING, propertyTypes :: LIST<STRING>, mandatory :: BOOLEAN)",
        "The properties of relationships by type. Reads every relationship.",
        bodies.REL_TYPE_PROPERTIES,
    ),
    _row(
        "db.schema.visualization() :: (nodes :: LIST<NODE>, relationships :: LIST<RELATIONSHIP>)",
        "A node for each label, and a relationship for each type between labels that have it.",
    ),
    _row(
        "dbms.clientConfig() :: (name :: STRING, description :: STRING, value :: STRING, dynamic :: BOOLEAN)",
        "Settings that clients ask for.",
        bodies.CLIENT_CONFIG,
        mode="DBMS",
    ),
    _row(
        "dbms.components() :: (name :: STRING, versions :: LIST<STRING>, edition :: STRING)",
        "The version of Neo4j whose syntax and protocol this server speaks; its own is samyama.version().",
        mode="DBMS",
    ),
    _row(
        "dbms.info() :: (id :: STRING, name :: STRING, creationDate :: STRING)",
        "Information about this installation.",
        bodies.DBMS_INFO,
    ),
    _row(
        "dbms.listConfig(searchString = '' :: STRING) :: (name :: STRING, description :: STRING, value :: STRING, dynamic :: BOOLEAN)",
        "The settings whose name holds the text.",
        bodies.LIST_CONFIG,
        mode="DBMS",
    ),
    _row(
        "dbms.listConnections() :: (connectionId :: STRING, connectTime :: STRING, connector :: STRING, username :: STRING, userAgent :: STRING, serverAddress :: STRING, clientAddress :: STRING)",
        "The connections of this node.",
        bodies.CONNECTIONS,
        mode="DBMS",
    ),
    _row(
        "dbms.queryJmx(query :: STRING) :: (name :: STRING, description :: STRING, attributes :: MAP)",
        "There are no JMX beans here: no rows. Metrics are at /metrics.",
        bodies.NO_BEANS,
        mode="DBMS",
    ),
    _row(
        "dbms.showCurrentUser() :: (username :: STRING, roles :: LIST<STRING>, flags :: LIST<STRING>)",
        "Who is logged in.",
        CURRENT_USER,
        mode="DBMS",
    ),
    _row(
        "samyama.aliases() :: (name :: STRING, composite :: STRING, database :: STRING, properties :: MAP)",
        "The aliases for databases.",
        mode="DBMS",
    ),
    _row(
        "samyama.cluster() :: (id :: INTEGER, bolt :: STRING, http :: STRING, role :: STRING, voter :: BOOLEAN)",
        "The members of the cluster.",
        mode="DBMS",
    ),
    _row(
        "samyama.connections() :: (connectionId :: STRING, connectMillis :: INTEGER, connector :: STRING, username :: STRING, userAgent :: STRING, clientAddress :: STRING)",
        "The connections of this node.",
        mode="DBMS",
    ),
    _row(
        "samyama.databases() :: (name :: STRING, type :: STRING, access :: STRING, aliases :: LIST<STRING>, address :: STRING, serverId :: INTEGER, role :: STRING, writer :: BOOLEAN, requestedStatus :: STRING, currentStatus :: STRING, statusMessage :: STRING, databaseId :: STRING, primaries :: INTEGER, secondaries :: INTEGER, createdMillis :: INTEGER, changedMillis :: INTEGER, lag :: INTEGER)",
        "The databases, with a row for each member that keeps one.",
        mode="DBMS",
    ),
    _row(
        "samyama.elections() :: (database :: STRING, term :: INTEGER, atMillis :: INTEGER, leader :: INTEGER, reason :: STRING)",
        "The newest changes of leadership that this node has noticed, oldest first. The reason is known to the node that won.",
        mode="DBMS",
    ),
    _row(
        "samyama.flushTimes() :: (upToMicros :: INTEGER, count :: INTEGER)",
        "How long this node's disk took to flush the log in the last five minutes. In the last row are all that took longer.",
        mode="DBMS",
    ),
    _row(
        "samyama.node() :: (id :: INTEGER, version :: STRING, startedMillis :: INTEGER, status :: STRING, problem :: STRING, change :: STRING, memoryUsed :: INTEGER, memoryLimit :: INTEGER, residentMemory :: INTEGER, diskFree :: INTEGER, diskTotal :: INTEGER, logBytes :: INTEGER, connections :: INTEGER, connectionsLimit :: INTEGER)",
        "How this node is, and how much of its limits it uses.",
        mode="DBMS",
    ),
    _row(
        "samyama.replication() :: (database :: STRING, serverId :: INTEGER, voter :: BOOLEAN, lagEntries :: INTEGER, lagMillis :: INTEGER, answeredMillis :: INTEGER)",
        "How far the members are behind, for each database that this node leads, and how long ago they last answered.",
        mode="DBMS",
    ),
    _row(
        "samyama.seesEverything() :: (everything :: BOOLEAN)",
        "Whether the user's privileges hide no node, relationship or property of this database.",
    ),
    _row(
        "samyama.settings() :: (name :: STRING, value :: STRING)",
        "The settings of this node.",
        mode="DBMS",
    ),
    _row(
        "samyama.show.constraints() :: " + _any(bodies.CONSTRAINT_COLUMNS),
        "What SHOW CONSTRAINTS shows.",
    ),
    _row("samyama.show.indexes() :: " + _any(bodies.INDEX_COLUMNS), "What SHOW INDEXES shows."),
    _row(
        "samyama.show.privileges() :: (access :: STRING, action :: STRING, resource :: STRING, graph :: STRING, segment :: STRING, role :: STRING)",
        "The privileges of all roles.",
    ),
    _row(
        "samyama.show.roles() :: (role :: STRING, members :: LIST<STRING>)",
        "All roles, with the users who have them.",
    ),
    _row(
        "samyama.show.users(onlyCurrent :: BOOLEAN) :: (user :: STRING, roles :: LIST<STRING>, passwordChangeRequired :: BOOLEAN, suspended :: BOOLEAN, home :: STRING)",
        "All users, or only the one who asks.",
    ),
    _row(
        "samyama.slowStatements() :: (atMillis :: INTEGER, elapsedMillis :: INTEGER, planMillis :: INTEGER, rows :: INTEGER, database :: STRING, username :: STRING, query :: STRING, error :: STRING)",
        "The newest statements on this node that took log.slow_query_ms or longer, newest first.",
        mode="DBMS",
    ),
    _row(
        "samyama.terminate(ids :: LIST<STRING>) :: (transactionId :: STRING, username :: STRING, message :: STRING)",
        "End transactions of this node.",
        mode="DBMS",
    ),
    _row(
        "samyama.transactions() :: (transactionId :: STRING, connectionId :: STRING, clientAddress :: STRING, username :: STRING, currentQuery :: STRING, currentQueryId :: STRING, startMillis :: INTEGER, status :: STRING, elapsedMillis :: INTEGER, metaData :: MAP)",
        "The transactions that are open on this node.",
        mode="DBMS",
    ),
    _row("samyama.version() :: (version :: STRING)", "The version of this server.", mode="DBMS"),
    _row(
        "tx.getMetaData() :: (metadata :: MAP)",
        "The metadata that the client gave to this transaction.",
        mode="DBMS",
    ),
    _row(
        "tx.setMetaData(data :: MAP) :: VOID",
        "Add to the metadata of this transaction; SHOW TRANSACTIONS shows them.",
        mode="DBMS",
    ),
)

_BY_NAME = {procedure.name.lower(): procedure for procedure in ALL}


def find(name: str) -> Procedure | None:
    return _BY_NAME.get(name.lower())

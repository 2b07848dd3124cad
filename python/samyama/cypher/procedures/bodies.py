"""The queries that implement procedures.

In a query the arguments of the procedure are variables, and RETURN names its columns. A name in
backticks such as `map from pairs` is an internal function of the executor.
"""

from __future__ import annotations

__all__: list[str] = []

INDEX_COLUMNS = (
    "id name state populationPercent type entityType labelsOrTypes properties indexProvider owningConstraint lastRead "
    "readCount trackedSince options failureMessage createStatement"
).split()
CONSTRAINT_COLUMNS = (
    "id name type entityType labelsOrTypes properties ownedIndex propertyType options createStatement"
).split()

#: The type of `value`, with the names that Neo4j's schema procedures use.
_OLD_TYPE = """CASE
  WHEN value IS :: LIST<ANY> THEN CASE split(split(split(valueType(value), '<')[1], '>')[0], ' NOT')[0]
    WHEN 'INTEGER' THEN 'LongArray' WHEN 'FLOAT' THEN 'DoubleArray' WHEN 'STRING' THEN 'StringArray'
    WHEN 'BOOLEAN' THEN 'BooleanArray' WHEN 'POINT' THEN 'PointArray' WHEN 'DATE' THEN 'DateArray'
    WHEN 'DURATION' THEN 'DurationArray' WHEN 'ZONED DATETIME' THEN 'DateTimeArray' ELSE 'AnyArray' END
  WHEN value IS :: INTEGER THEN 'Long' WHEN value IS :: FLOAT THEN 'Double' WHEN value IS :: STRING THEN 'String'
  WHEN value IS :: BOOLEAN THEN 'Boolean' WHEN value IS :: POINT THEN 'Point' WHEN value IS :: DATE THEN 'Date'
  WHEN value IS :: ZONED DATETIME THEN 'DateTime' WHEN value IS :: LOCAL DATETIME THEN 'LocalDateTime'
  WHEN value IS :: ZONED TIME THEN 'Time' WHEN value IS :: LOCAL TIME THEN 'LocalTime'
  WHEN value IS :: DURATION THEN 'Duration' ELSE 'ByteArray' END"""

#: The type of `value`, with the names that APOC uses.
_APOC_TYPE = """CASE
  WHEN value IS :: LIST<ANY> THEN 'LIST' WHEN value IS :: ZONED DATETIME THEN 'DATE_TIME'
  WHEN value IS :: LOCAL DATETIME THEN 'LOCAL_DATE_TIME' WHEN value IS :: ZONED TIME THEN 'TIME'
  WHEN value IS :: LOCAL TIME THEN 'LOCAL_TIME' ELSE replace(valueType(value), ' NOT NULL', '') END"""


def _grouped(pattern: str, entity: str, group: str) -> str:
    """Returns the part of a query that counts the properties of nodes or relationships, by group.

    Its rows have the columns ``group``, ``key``, ``kinds``, ``present`` and ``total``. ``present``
    is the number of entities of the group that have the property, and ``kinds`` holds the types of
    its values. A group without any property has one row, whose key is null.
    """
    return f"""
CALL () {{
  MATCH {pattern} WITH {group} AS one, count(*) AS total RETURN collect({{group: one, total: total}}) AS totals
}}
CALL () {{
  MATCH {pattern} UNWIND CASE WHEN size(keys({entity})) = 0 THEN [null] ELSE keys({entity}) END AS key
  WITH {group} AS group, key, {entity}[key] AS value
  WITH group, key, CASE WHEN key IS NULL THEN null ELSE {_OLD_TYPE} END AS kind
  RETURN group, key, count(*) AS present, collect(DISTINCT kind) AS kinds
}}
WITH *, [t IN totals WHERE t.group = group | t.total][0] AS total
WHERE key IS NOT NULL OR present = total
"""


_NODES = _grouped("(n)", "n", "apoc.coll.sort(labels(n))")
_NODE_TYPE = "reduce(text = '', label IN group | text + ':`' + label + '`')"
_TYPES = "CASE WHEN key IS NULL THEN null ELSE kinds END AS propertyTypes"

NODE_TYPE_PROPERTIES = f"""{_NODES}
RETURN {_NODE_TYPE} AS nodeType, group AS nodeLabels, key AS propertyName, {_TYPES},
  key IS NOT NULL AND total = present AS mandatory
ORDER BY nodeType, propertyName
"""

REL_TYPE_PROPERTIES = f"""{_grouped("()-[r]->()", "r", "type(r)")}
RETURN ':`' + group + '`' AS relType, key AS propertyName, {_TYPES}, key IS NOT NULL AND total = present AS mandatory
ORDER BY relType, propertyName
"""

#: The properties that a constraint requires. Only these are mandatory for APOC.
_REQUIRED = """
CALL () {
  CALL samyama.show.constraints() YIELD type AS rule, labelsOrTypes, properties
  WITH * WHERE rule CONTAINS 'EXISTENCE' OR rule CONTAINS 'KEY'
  RETURN collect({of: labelsOrTypes[0], keys: properties, isOfNodes: rule STARTS WITH 'NODE'}) AS rules
}
"""
_OBSERVED = "CASE WHEN key IS NULL THEN 0 ELSE present END AS propertyObservations, total AS totalObservations"

META_NODE_TYPES = f"""{_REQUIRED}{_NODES}
RETURN {_NODE_TYPE} AS nodeType, group AS nodeLabels, key AS propertyName, {_TYPES},
  any(rule IN rules WHERE rule.isOfNodes AND rule.of IN group AND key IN rule.keys) AS mandatory, {_OBSERVED}
ORDER BY nodeType, propertyName
"""

_ENDS = "[type(r), apoc.coll.sort(labels(a)), apoc.coll.sort(labels(b))]"

META_RELATIONSHIP_TYPES = f"""{_REQUIRED}{_grouped("(a)-[r]->(b)", "r", _ENDS)}
RETURN ':`' + group[0] + '`' AS relType, group[1] AS sourceNodeLabels, group[2] AS targetNodeLabels,
  key AS propertyName, {_TYPES},
  any(rule IN rules WHERE NOT rule.isOfNodes AND rule.of = group[0] AND key IN rule.keys) AS mandatory, {_OBSERVED}
ORDER BY relType, sourceNodeLabels, targetNodeLabels, propertyName
"""

#: If a property has values of several types, this returns the first one found, as APOC does.
#: Libraries expect a single type.
_META_ROWS = f"""
CALL () {{
  MATCH (n) UNWIND labels(n) AS label UNWIND keys(n) AS property
  WITH label, property, n[property] AS value
  WITH label, property, {_APOC_TYPE} AS kind
  WITH label, property, count(*) AS count, collect(DISTINCT kind) AS kinds
  RETURN label, property, count, kinds[0] AS type, [] AS other,
    'node' AS elementType, 0 AS left, 0 AS right
UNION ALL
  MATCH (a)-[r]->(b) UNWIND labels(a) AS label
  WITH label, type(r) AS property, count(*) AS count, collect(DISTINCT labels(b)) AS ends
  RETURN label, property, count, 'RELATIONSHIP' AS type,
    reduce(all = [], end IN ends | all + [one IN end WHERE NOT one IN all]) AS other,
    'node' AS elementType, 1 AS left, 1 AS right
UNION ALL
  MATCH ()-[r]->() UNWIND keys(r) AS property
  WITH type(r) AS label, property, r[property] AS value
  WITH label, property, {_APOC_TYPE} AS kind
  WITH label, property, count(*) AS count, collect(DISTINCT kind) AS kinds
  RETURN label, property, count, kinds[0] AS type, [] AS other,
    'relationship' AS elementType, 0 AS left, 0 AS right
UNION ALL
  MATCH (a)-[r]->(b) UNWIND labels(a) AS property
  WITH type(r) AS label, property, count(*) AS count, collect(DISTINCT labels(b)) AS ends
  RETURN label, property, count, 'RELATIONSHIP' AS type,
    reduce(all = [], end IN ends | all + [one IN end WHERE NOT one IN all]) AS other,
    'relationship' AS elementType, 1 AS left, 1 AS right
}}"""

META_DATA = f"""
CALL () {{
  CALL samyama.show.constraints() YIELD type AS rule, labelsOrTypes, properties
  RETURN collect({{rule: rule, labels: labelsOrTypes, keys: properties}}) AS rules
}}
CALL () {{
  CALL samyama.show.indexes() YIELD labelsOrTypes, properties
  RETURN collect({{labels: labelsOrTypes, keys: properties}}) AS indexes
}}
{_META_ROWS}
RETURN label, property, count,
  any(c IN rules WHERE c.labels = [label] AND c.keys = [property] AND (c.rule CONTAINS 'UNIQUE' OR c.rule CONTAINS 'KEY'))
    AS unique,
  any(i IN indexes WHERE i.labels = [label] AND property IN i.keys) AS index,
  any(c IN rules WHERE c.labels = [label] AND property IN c.keys AND (c.rule CONTAINS 'EXISTENCE' OR c.rule CONTAINS 'KEY'))
    AS existence,
  type, type = 'LIST' AS array, [] AS sample, left, right, other, [] AS otherLabels, elementType
ORDER BY elementType, label, property
"""

META_SCHEMA = f"""
CALL () {{
  MATCH (n) UNWIND labels(n) AS label WITH label, count(*) AS total RETURN collect({{label: label, total: total}}) AS totals
}}
CALL () {{ {_META_ROWS}
  WITH label, elementType, collect({{property: property, type: type, count: count, other: other}}) AS parts
  RETURN label, elementType, parts
}}
WITH label, elementType, parts, [t IN totals WHERE t.label = label | t.total][0] AS total
WITH collect([label, {{
  type: elementType,
  count: coalesce(total, reduce(sum = 0, x IN parts | CASE WHEN x.type = 'RELATIONSHIP' THEN sum + x.count ELSE sum END)),
  properties: `map from pairs`([x IN parts WHERE x.type <> 'RELATIONSHIP' | [x.property, {{type: x.type}}]]),
  relationships: `map from pairs`([x IN parts WHERE x.type = 'RELATIONSHIP' AND elementType = 'node' |
    [x.property, {{direction: 'out', count: x.count, labels: apoc.coll.sort(x.other)}}]])
}}]) AS pairs
RETURN `map from pairs`(pairs) AS value
"""

META_STATS = """
CALL () {
  MATCH (n) UNWIND labels(n) AS label WITH label, count(*) AS count RETURN `map from pairs`(collect([label, count])) AS labels
}
CALL () {
  MATCH ()-[r]->() WITH type(r) AS name, count(*) AS count
  RETURN `map from pairs`(collect([name, count])) AS relTypesCount,
    `map from pairs`(collect(['()-[:' + name + ']->()', count])) AS relTypes
}
CALL () { CALL db.propertyKeys() YIELD propertyKey RETURN count(propertyKey) AS propertyKeyCount }
CALL () { MATCH (n) RETURN count(n) AS nodeCount }
CALL () { MATCH ()-[r]->() RETURN count(r) AS relCount }
WITH *, size(keys(labels)) AS labelCount, size(keys(relTypesCount)) AS relTypeCount
RETURN labelCount, relTypeCount, propertyKeyCount, nodeCount, relCount, labels, relTypes, relTypesCount,
  {labelCount: labelCount, relTypeCount: relTypeCount, propertyKeyCount: propertyKeyCount, nodeCount: nodeCount,
   relCount: relCount, labels: labels, relTypes: relTypes} AS stats
"""

#: Filters are refused, because they are not implemented and ignoring them would give a wrong
#: answer.
META_SUBGRAPH = """
WITH [key IN keys(config) WHERE key <> 'sample' AND key <> 'maxRels' AND NOT isEmpty(config[key])] AS filters
WHERE apoc.util.validatePredicate(size(filters) > 0, 'filters of apoc.meta.subGraph are not supported: %s', [filters])
CALL apoc.meta.graph() YIELD nodes, relationships
RETURN nodes, relationships
"""

SCHEMA_NODES = """
CALL samyama.show.indexes() YIELD name, entityType, labelsOrTypes, properties, type AS kind, owningConstraint
WITH * WHERE entityType = 'NODE' AND kind <> 'LOOKUP'
RETURN name, labelsOrTypes[0] AS label, properties, 'ONLINE' AS status,
  CASE WHEN owningConstraint IS NULL THEN kind ELSE 'UNIQUENESS' END AS type, 'NO FAILURE' AS failure,
  100.0 AS populationProgress, null AS size, null AS valuesSelectivity, '' AS userDescription
"""

DBMS_INFO = "CALL db.info() YIELD id, creationDate RETURN id, 'system' AS name, creationDate"

LIST_CONFIG = """
CALL samyama.settings() YIELD name, value
WITH * WHERE toLower(name) CONTAINS toLower(searchString)
RETURN name, '' AS description, value, false AS dynamic ORDER BY name
"""

CLIENT_CONFIG = """
UNWIND [['browser.allow_outgoing_connections', 'false'], ['browser.retain_connection_credentials', 'true'],
  ['browser.credential_timeout', '0'], ['browser.remote_content_hostname_whitelist', ''],
  ['dbms.default_database', 'neo4j'], ['client.allow_telemetry', 'false']] AS pair
RETURN pair[0] AS name, '' AS description, pair[1] AS value, false AS dynamic
"""

NO_BEANS = "RETURN query AS name, '' AS description, {} AS attributes LIMIT 0"

CONNECTIONS = """
CALL samyama.connections() YIELD connectionId, connectMillis, connector, username, userAgent, clientAddress
RETURN connectionId, toString(datetime.fromEpochMillis(connectMillis)) AS connectTime, connector, username, userAgent,
  '' AS serverAddress, clientAddress
"""


def _as_list(value: str) -> str:
    return f"CASE WHEN {value} IS :: LIST<ANY> THEN {value} ELSE [{value}] END"


def _take_over(kept: str, mode: str) -> str:
    """Returns the part of a query that copies the properties of ``other`` to ``kept``.

    If both have a property, ``mode`` decides: the old value stays, it is overwritten, or the
    different values become a list.
    """
    is_known = "any(one IN seen WHERE one = value AND valueType(one) = valueType(value))"
    both = f"{_as_list(f'{kept}[key]')} + {_as_list('other[key]')}"
    distinct = f"reduce(seen = [], value IN {both} | CASE WHEN {is_known} THEN seen ELSE seen + [value] END)"
    is_one_type = "all(value IN found WHERE valueType(value) = valueType(found[0]))"
    combined = f"""[found IN [{distinct}] | CASE WHEN size(found) = 1 THEN found[0] WHEN {is_one_type} THEN found
      ELSE [value IN found | toString(value)] END][0]"""
    return f"""FOREACH (key IN [key IN keys(other) WHERE {mode} <> 'discard' OR {kept}[key] IS NULL] |
    SET {kept}[key] = CASE WHEN {mode} IN ['overwrite', 'override'] OR {kept}[key] IS NULL THEN other[key]
      ELSE {combined} END)"""


#: The other nodes are merged into the first one, in their order. Nodes that were deleted before are
#: skipped. If relationships become equal, the one with the least id stays.
MERGE_NODES = f"""
WITH apoc.coll.toSet([one IN nodes WHERE EXISTS {{ MATCH (still) WHERE id(still) = id(one) }}]) AS found, coalesce(config, {{}}) AS config
WITH found, config, [key IN keys(config) WHERE NOT key IN ['properties', 'mergeRels']] AS unknown
WHERE apoc.util.validatePredicate(size(unknown) > 0,
    'apoc.refactor.mergeNodes takes `properties` and `mergeRels`; not supported: %s', [unknown])
  AND apoc.util.validatePredicate(
    NOT coalesce(config.properties, 'combine') IN ['discard', 'overwrite', 'override', 'combine'],
    'apoc.refactor.mergeNodes takes discard, overwrite or combine as `properties`, not %s', [config.properties])
  AND size(found) > 0
WITH found[0] AS node, found[1..] AS others, coalesce(config.mergeRels, false) AS mergeRels,
  coalesce(config.properties, 'overwrite') AS mode, coalesce(config.properties, 'combine') AS relationshipMode
CALL (node) {{ OPTIONAL MATCH (node)-[loop]->(node) RETURN collect(loop) AS loops }}
CALL (node, others) {{
  UNWIND others AS other MATCH (other)-[old]-()
  WITH DISTINCT node, others, old ORDER BY id(old)
  WITH old, CASE WHEN startNode(old) IN others THEN node ELSE startNode(old) END AS start,
    CASE WHEN endNode(old) IN others THEN node ELSE endNode(old) END AS end
  CREATE (start)-[new:$(type(old))]->(end) SET new = properties(old) DELETE old
}}
FOREACH (other IN others |
  SET node:$(labels(other))
  {_take_over("node", "mode")}
  DELETE other)
WITH node, others, mergeRels, relationshipMode, loops
CALL (node, others, mergeRels, relationshipMode, loops) {{
  WITH * WHERE mergeRels AND size(others) > 0
  MATCH (node)-[one]-() WHERE NOT one IN loops
  WITH DISTINCT one, relationshipMode ORDER BY id(one)
  WITH startNode(one) AS start, endNode(one) AS end, type(one) AS kind, relationshipMode, collect(one) AS same
  WHERE size(same) > 1
  WITH same[0] AS kept, same[1..] AS gone, relationshipMode
  FOREACH (other IN gone |
    {_take_over("kept", "relationshipMode")}
    DELETE other)
}}
RETURN node
"""

#: The body of a procedure that does nothing and has no columns.
NOTHING = "UNWIND [] AS nothing FINISH"

#: Only runs where the call does not stand first in its statement; there, ``samyama.cypher.periodic`` has rewritten it.
PERIODIC_ITERATE = """
WITH * WHERE apoc.util.validatePredicate(true, 'apoc.periodic.iterate must be the first clause of its statement', [])
RETURN 0 AS batches, 0 AS total, 0 AS timeTaken, 0 AS committedOperations, 0 AS failedOperations, 0 AS failedBatches,
  0 AS retries, {} AS errorMessages, {} AS batch, {} AS operations, false AS wasTerminated, {} AS failedParams
"""

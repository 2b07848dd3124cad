// APOC reports a failure in the column `error`, and leaves the change partly applied. Here the statement fails. A user
// who cannot read all properties is not allowed to replace an entity.

// Recreate a relationship with a different start node.
apoc.refactor.from(rel :: RELATIONSHIP, newNode :: NODE) :: (input :: INTEGER, output :: RELATIONSHIP, error :: STRING) -- WRITE
    CALL samyama.seesEverything() YIELD everything
    CALL apoc.util.validate(NOT everything, 'the user may not see everything, so hidden properties would be lost', [])
    WITH $rel AS rel WHERE rel IS NOT NULL
    WITH rel, id(rel) AS input, $newNode AS from, type(rel) AS type, endNode(rel) AS to, properties(rel) AS properties
    DELETE rel CREATE (from)-[output:$(type)]->(to) SET output = properties RETURN input, output, null AS error

// Recreate a relationship with a different end node.
apoc.refactor.to(rel :: RELATIONSHIP, endNode :: NODE) :: (input :: INTEGER, output :: RELATIONSHIP, error :: STRING) -- WRITE
    CALL samyama.seesEverything() YIELD everything
    CALL apoc.util.validate(NOT everything, 'the user may not see everything, so hidden properties would be lost', [])
    WITH $rel AS rel WHERE rel IS NOT NULL
    WITH rel, id(rel) AS input, startNode(rel) AS from, type(rel) AS type, $endNode AS to, properties(rel) AS properties
    DELETE rel CREATE (from)-[output:$(type)]->(to) SET output = properties RETURN input, output, null AS error

// Recreate a relationship in the opposite direction.
apoc.refactor.invert(rel :: RELATIONSHIP) :: (input :: INTEGER, output :: RELATIONSHIP, error :: STRING) -- WRITE
    CALL samyama.seesEverything() YIELD everything
    CALL apoc.util.validate(NOT everything, 'the user may not see everything, so hidden properties would be lost', [])
    WITH $rel AS rel WHERE rel IS NOT NULL
    WITH rel, id(rel) AS input, endNode(rel) AS from, type(rel) AS type, startNode(rel) AS to, properties(rel) AS properties
    DELETE rel CREATE (from)-[output:$(type)]->(to) SET output = properties RETURN input, output, null AS error

// Recreate a relationship with a different type.
apoc.refactor.setType(rel :: RELATIONSHIP, newType :: STRING) :: (input :: INTEGER, output :: RELATIONSHIP, error :: STRING) -- WRITE
    CALL samyama.seesEverything() YIELD everything
    CALL apoc.util.validate(NOT everything, 'the user may not see everything, so hidden properties would be lost', [])
    WITH $rel AS rel WHERE rel IS NOT NULL
    WITH rel, id(rel) AS input, startNode(rel) AS from, $newType AS type, endNode(rel) AS to, properties(rel) AS properties
    DELETE rel CREATE (from)-[output:$(type)]->(to) SET output = properties RETURN input, output, null AS error

// Copy nodes with their labels and properties, and optionally their relationships.
apoc.refactor.cloneNodes(nodes :: LIST<NODE>, withRelationships = false :: BOOLEAN, skipProperties = [] :: LIST<STRING>) :: (input :: INTEGER, output :: NODE, error :: STRING) -- WRITE
    UNWIND $nodes AS node
    CALL (node) {
        CREATE (output:$(labels(node))) SET output = apoc.map.removeKeys(properties(node), coalesce($skipProperties, []))
        WITH output
        CALL (node, output) {
            MATCH (node)-[old]-() WHERE $withRelationships
            WITH DISTINCT old, CASE startNode(old) WHEN node THEN output ELSE startNode(old) END AS from,
                CASE endNode(old) WHEN node THEN output ELSE endNode(old) END AS to
            CREATE (from)-[new:$(type(old))]->(to) SET new = properties(old)
        }
        RETURN output
    }
    RETURN id(node) AS input, output, null AS error

// Replace each relationship by a node with its properties, between two new relationships.
apoc.refactor.extractNode(rels :: ANY, labels :: LIST<STRING>, outType :: STRING, inType :: STRING) :: (input :: INTEGER, output :: NODE, error :: STRING) -- WRITE
    CALL samyama.seesEverything() YIELD everything
    CALL apoc.util.validate(NOT everything, 'the user may not see everything, so hidden properties would be lost', [])
    CALL apoc.nodes.rels($rels) YIELD rel WITH DISTINCT rel
    WITH rel, id(rel) AS input, startNode(rel) AS from, endNode(rel) AS to, properties(rel) AS properties
    DELETE rel CREATE (from)-[:$($inType)]->(output:$($labels))-[:$($outType)]->(to) SET output = properties
    RETURN input, output, null AS error

// Convert a property to true or false according to which list contains it. It is unchanged if both do, and removed if
// neither does.
apoc.refactor.normalizeAsBoolean(entity :: ANY, propertyKey :: STRING, trueValues :: LIST<ANY>, falseValues :: LIST<ANY>) :: VOID -- WRITE
    CALL samyama.seesEverything() YIELD everything
    CALL apoc.util.validate(NOT everything, 'the user may not see everything, so hidden properties would be lost', [])
    WITH $entity AS entity WITH entity, entity[$propertyKey] AS value
    WITH entity, [list IN [$trueValues, $falseValues] | value IN [item IN list WHERE valueType(item) = valueType(value)]] AS found
    WITH entity, found[0] AS isTrue, found[1] AS isFalse
    SET entity[$propertyKey] = CASE WHEN isTrue XOR isFalse THEN isTrue WHEN isTrue THEN entity[$propertyKey] END

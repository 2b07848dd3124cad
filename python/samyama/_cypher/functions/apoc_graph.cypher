// The properties of a node, relationship or map, optionally restricted to `keys`.
apoc.any.properties(object :: ANY, keys = null :: LIST<ANY>) :: MAP -- PROPERTIES
    CASE WHEN NOT object IS :: NODE | RELATIONSHIP | MAP THEN null WHEN keys IS NULL THEN properties(object)
    ELSE apoc.map.fromPairs([key IN keys(object) WHERE key IN keys | [key, object[key]]]) END

// Compares the properties of two nodes: `leftOnly`, `rightOnly`, `inCommon` and `different`.
apoc.diff.nodes(leftNode :: NODE, rightNode :: NODE) :: MAP -- PROPERTIES
    [same IN [[key IN keys(leftNode) WHERE valueType(leftNode[key]) = valueType(rightNode[key]) AND apoc.coll.contains([leftNode[key]], rightNode[key])]]
     WHERE leftNode IS NOT NULL AND rightNode IS NOT NULL | {
        leftOnly: `apoc.without keys`(properties(leftNode), keys(rightNode), false),
        rightOnly: `apoc.without keys`(properties(rightNode), keys(leftNode), false),
        inCommon: apoc.map.fromPairs([key IN same | [key, leftNode[key]]]),
        different: apoc.map.fromPairs([key IN apoc.coll.subtract(keys(leftNode), same) WHERE rightNode[key] IS NOT NULL |
            [key, {left: leftNode[key], right: rightNode[key]}]])}][0]

// A virtual node with the labels and some properties of a node.
apoc.create.virtual.fromNode(node :: NODE, propertyNames :: LIST<STRING>) :: NODE -- ROW, LABELS, PROPERTIES
    apoc.create.vNode(labels(node), apoc.any.properties(node, propertyNames))

// Whether a node has a label, or a relationship a type.
apoc.label.exists(node :: ANY, label :: STRING) :: BOOLEAN -- LABELS
    CASE WHEN node IS :: NODE NOT NULL THEN label IN labels(node) WHEN node IS :: RELATIONSHIP NOT NULL THEN type(node) = label ELSE false END

// The same as id().
apoc.node.id(node :: NODE) :: INTEGER
    id(node)

// The same as labels().
apoc.node.labels(node :: NODE) :: LIST<STRING> -- LABELS
    labels(node)

// Whether a node has a relationship of these types and directions.
apoc.node.relationship.exists(node :: NODE, relTypes = '' :: STRING) :: BOOLEAN -- RELATIONSHIPS
    apoc.node.degree(node, coalesce(relTypes, '')) > 0

// A node's relationship types, optionally restricted to `relTypes`.
apoc.node.relationship.types(node :: NODE, relTypes = '' :: STRING) :: LIST<STRING> -- RELATIONSHIPS
    CASE WHEN node IS NULL OR coalesce(relTypes, '') = '' THEN `apoc.relationship types`(node)
    ELSE [element IN apoc.text.split(relTypes, '[|]') WHERE apoc.node.degree(node, element) > 0 | btrim(element, '<>:` ')] END

// For each of the types and directions, whether the node has such a relationship.
apoc.node.relationships.exist(node :: NODE, relTypes = '' :: STRING) :: MAP -- RELATIONSHIPS
    CASE WHEN node IS NOT NULL AND relTypes <> ''
    THEN apoc.map.fromPairs([element IN apoc.text.split(relTypes, '[|]') | [element, apoc.node.degree(node, element) > 0]]) END

// The same as id().
apoc.rel.id(rel :: RELATIONSHIP) :: INTEGER
    id(rel)

// The same as type().
apoc.rel.type(rel :: RELATIONSHIP) :: STRING
    type(rel)

// The same as startNode().
apoc.rel.startNode(rel :: RELATIONSHIP) :: NODE
    startNode(rel)

// The same as endNode().
apoc.rel.endNode(rel :: RELATIONSHIP) :: NODE
    endNode(rel)

// The alternating nodes and relationships of a path.
apoc.path.elements(path :: PATH) :: LIST<ANY>
    nodes(path)[..1] + apoc.coll.flatten(apoc.coll.zip(relationships(path), tail(nodes(path))))

// The values in the first column of a read-only query. The parameters are also its variables.
apoc.cypher.runFirstColumnMany(statement :: STRING, params :: MAP) :: LIST<ANY> -- ROW, LABELS, PROPERTIES, RELATIONSHIPS
    `first column`(statement, params)

// The first value in the first column of a read-only query.
apoc.cypher.runFirstColumnSingle(statement :: STRING, params :: MAP) :: ANY -- ROW, LABELS, PROPERTIES, RELATIONSHIPS
    head(`first column`(statement, params))

// The same as randomUUID().
apoc.create.uuid() :: STRING -- ROW
    randomUUID()

// The APOC version that these functions and procedures are compatible with.
apoc.version() :: STRING
    '5.26.19'

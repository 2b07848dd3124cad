// The GDS version that the `gds.*` procedures are compatible with.
gds.version() :: STRING
    '2.13.9'

// False. Nothing here needs a licence.
gds.isLicensed() :: BOOLEAN
    false

// The nodes that exist with these ids.
gds.util.asNodes(nodeIds :: LIST<ANY>) :: LIST<ANY> -- LABELS, BY_ID
    [node IN [id IN nodeIds | gds.util.asNode(id)] WHERE node IS NOT NULL]

// NaN.
gds.util.NaN() :: FLOAT
    0.0 / 0.0

// Positive infinity.
gds.util.infinity() :: FLOAT
    1.0 / 0.0

// Whether a value is a number that is neither infinite nor NaN.
gds.util.isFinite(value :: FLOAT) :: BOOLEAN
    coalesce(-1.0 / 0.0 < value < 1.0 / 0.0, false)

// The opposite of gds.util.isFinite.
gds.util.isInfinite(value :: FLOAT) :: BOOLEAN
    NOT gds.util.isFinite(value)

// A property of a node in a projection, or null. For all nodes, gds.graph.nodeProperty.stream is faster.
gds.util.nodeProperty(graphName :: STRING, nodeId :: ANY, propertyKey :: STRING, nodeLabel = '*' :: STRING) :: ANY -- ROW
    head(`first column`('CALL gds.graph.nodeProperty.get(name, node, key, label) YIELD value RETURN value',
        {name: graphName, node: nodeId, key: propertyKey, label: nodeLabel}))

// Whether the user has a projection with this name.
gds.graph.exists(graphName :: STRING) :: BOOLEAN -- ROW
    head(`first column`('CALL gds.graph.exists(name) YIELD `exists` AS found RETURN found', {name: graphName}))

// Projects a graph from rows: each source node, with a relationship to its target if that is not null.
gds.graph.project(graphName :: STRING, sourceNode :: ANY, targetNode = null :: ANY, dataConfig = null :: ANY, configuration = null :: ANY) :: MAP -- ROW
    CASE WHEN rows IS NOT NULL THEN head(`first column`(
        'CALL gds.graph.project.rows(name, chunks, areStored, configuration) YIELD value RETURN value', rows)) END

// 1 / (1 + Euclidean distance).
gds.similarity.euclidean(vector1 :: ANY, vector2 :: ANY) :: FLOAT
    1 / (1 + gds.similarity.euclideanDistance(vector1, vector2))

// 1 if two nodes have the same value of a property, and otherwise 0.
gds.alpha.linkprediction.sameCommunity(node1 :: NODE, node2 :: NODE, communityProperty = 'community' :: STRING) :: FLOAT -- PROPERTIES
    CASE WHEN node1[communityProperty] = node2[communityProperty] THEN 1.0 ELSE 0.0 END

// The GDS version that the `gds.*` procedures are compatible with.
gds.version() :: STRING
    '2.13.9'

// False. Nothing here needs a licence.
gds.isLicensed() :: BOOLEAN
    false

// The nodes that exist with these ids.
gds.util.asNodes(nodeIds :: LIST<ANY>) :: LIST<ANY> -- LABELS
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

// A property of a node in a projection, or null. For many nodes, gds.graph.nodeProperty.stream is much faster.
gds.util.nodeProperty(graphName :: STRING, nodeId :: ANY, propertyKey :: STRING, nodeLabel = '*' :: STRING) :: ANY -- ROW
    head(`first column`('CALL gds.graph.nodeProperty.get(name, node, key, label) YIELD value RETURN value',
        {name: graphName, node: nodeId, key: propertyKey, label: nodeLabel}))

// Whether the user has a projection with this name.
gds.graph.exists(graphName :: STRING) :: BOOLEAN -- ROW
    head(`first column`('CALL gds.graph.exists(name) YIELD `exists` AS found RETURN found', {name: graphName}))

// A node's id. Other values are returned unchanged.
`gds.id of`(node :: ANY) :: ANY
    CASE WHEN node IS :: NODE NOT NULL THEN id(node) ELSE node END

// Projects a graph from rows: each source node, with a relationship to its target if that is not null.
gds.graph.project(graphName :: STRING, sourceNode :: ANY, targetNode = null :: ANY, dataConfig = null :: ANY, configuration = null :: ANY) :: MAP -- ROW
    CASE WHEN any(row IN rows WHERE row[0] <> rows[0][0]) THEN `apoc.fail with`('gds.graph.project', 'all rows must have the same `graphName`')
    WHEN size(rows) > 0 THEN head(`first column`(
        'CALL gds.graph.project.rows(name, rows, areStored, configuration) YIELD value RETURN value', {
        name: rows[0][0], configuration: rows[0][4], rows: [row IN rows | [`gds.id of`(row[1]), `gds.id of`(row[2]), row[3]]],
        areStored: all(row IN rows WHERE row[1] IS :: NODE AND row[2] IS :: NODE)})) END

// The dot product of two lists of equal length. Null counts as 0.
`gds.dot product`(first :: ANY, other :: ANY) :: ANY
    CASE WHEN coalesce(size(first) <> size(other) OR size(first) = 0, true) THEN `apoc.fail with`('gds.similarity', 'the vectors must have the same length, and be neither empty nor null')
    ELSE reduce(sum = 0.0, i IN range(0, size(first) - 1) | sum + coalesce(1.0 * first[i] * other[i], 0.0)) END

// The cosine of the angle between two vectors.
gds.similarity.cosine(vector1 :: LIST<ANY>, vector2 :: LIST<ANY>) :: FLOAT
    `gds.dot product`(vector1, vector2) / sqrt(`gds.dot product`(vector1, vector1) * `gds.dot product`(vector2, vector2))

// A vector minus its mean.
`gds.centered`(numbers :: ANY) :: ANY
    [mean IN [reduce(sum = 0.0, number IN numbers | sum + coalesce(number, 0)) / size(numbers)] | [number IN numbers | coalesce(number, 0) - mean]][0]

// Pearson's correlation of two vectors, or 0 if one of them is constant.
gds.similarity.pearson(vector1 :: LIST<ANY>, vector2 :: LIST<ANY>) :: FLOAT
    [cosine IN [gds.similarity.cosine(`gds.centered`(vector1), `gds.centered`(vector2))] | CASE WHEN isNaN(cosine) THEN 0.0 ELSE cosine END][0]

// The Euclidean distance between two vectors.
gds.similarity.euclideanDistance(vector1 :: LIST<ANY>, vector2 :: LIST<ANY>) :: FLOAT
    CASE WHEN coalesce(size(vector1) <> size(vector2) OR size(vector1) = 0, true) THEN `gds.dot product`(vector1, vector2)
    ELSE sqrt(reduce(sum = 0.0, i IN range(0, size(vector1) - 1) | sum + (1.0 * coalesce(vector1[i], 0) - coalesce(vector2[i], 0)) ^ 2)) END

// 1 / (1 + Euclidean distance).
gds.similarity.euclidean(vector1 :: LIST<ANY>, vector2 :: LIST<ANY>) :: FLOAT
    1 / (1 + gds.similarity.euclideanDistance(vector1, vector2))

// The sizes of the multiset intersection and of each list.
`gds.common counts`(first :: ANY, other :: ANY) :: ANY
    [lists IN [[list IN [first, other] | [number IN list WHERE number IS NOT NULL]]] | [
        reduce(common = 0.0, number IN apoc.coll.toSet(lists[0]) | common + apoc.coll.min([list IN lists | apoc.coll.occurrences(list, number)])),
        size(lists[0]), size(lists[1])]][0]

// The size of the intersection of two lists, divided by the size of their union.
gds.similarity.jaccard(vector1 :: LIST<ANY>, vector2 :: LIST<ANY>) :: FLOAT
    CASE WHEN vector1 IS NULL OR vector2 IS NULL THEN 0.0
    ELSE [counts IN [`gds.common counts`(vector1, vector2)] | CASE counts[1] + counts[2] WHEN 0 THEN 1.0 ELSE counts[0] / (counts[1] + counts[2] - counts[0]) END][0] END

// The size of the intersection of two lists, divided by the size of the shorter list.
gds.similarity.overlap(vector1 :: LIST<ANY>, vector2 :: LIST<ANY>) :: FLOAT
    CASE WHEN vector1 IS NULL OR vector2 IS NULL THEN `apoc.fail with`('gds.similarity.overlap', 'the vectors must not be null')
    ELSE [counts IN [`gds.common counts`(vector1, vector2)] | CASE WHEN 0 IN counts[1..] THEN 0.0 ELSE counts[0] / apoc.coll.min(counts[1..]) END][0] END

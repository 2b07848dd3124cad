// Other nodes within the given distance.
apoc.neighbors.tohop(node :: NODE, relTypes = '' :: STRING, distance = 1 :: INTEGER) :: (node :: NODE)
    WITH 1 AS unused WHERE $relTypes <> '' AND $distance > 0
    CALL apoc.path.subgraphNodes($node, {relationshipFilter: $relTypes, minLevel: 1, maxLevel: $distance}) YIELD node
    RETURN node

// The number of other nodes within the given distance.
apoc.neighbors.tohop.count(node :: NODE, relTypes = '' :: STRING, distance = 1 :: INTEGER) :: (value :: INTEGER)
    WITH 1 AS unused WHERE $relTypes <> '' AND $distance > 0
    CALL () {
        CALL apoc.path.subgraphNodes($node, {relationshipFilter: $relTypes, minLevel: 1, maxLevel: $distance}) YIELD node
        RETURN count(node) AS value
    }
    RETURN value

// Nodes at exactly the given distance.
apoc.neighbors.athop(node :: NODE, relTypes = '' :: STRING, distance = 1 :: INTEGER) :: (node :: NODE)
    WITH 1 AS unused WHERE $relTypes <> '' AND $distance > 0
    CALL apoc.path.spanningTree($node, {relationshipFilter: $relTypes, minLevel: 1, maxLevel: $distance}) YIELD path
    WITH path WHERE length(path) = $distance RETURN last(nodes(path)) AS node

// All paths between two nodes that visit no node twice, with at most `maxNodes` relationships.
apoc.algo.allSimplePaths(startNode :: NODE, endNode :: NODE, relTypesAndDirections :: STRING, maxNodes :: INTEGER) :: (path :: PATH)
    WITH 1 AS unused WHERE $endNode IS NOT NULL AND $maxNodes >= 0
    CALL apoc.path.expandConfig($startNode, {relationshipFilter: $relTypesAndDirections, maxLevel: $maxNodes, bfs: false,
        uniqueness: 'NODE_PATH', terminatorNodes: [$endNode], filterStartNode: true}) YIELD path
    RETURN DISTINCT path

// All relationships between these nodes.
apoc.algo.cover(nodes :: ANY) :: (rel :: RELATIONSHIP)
    CALL apoc.nodes.get($nodes) YIELD node WITH collect(DISTINCT node) AS nodes
    UNWIND nodes AS node MATCH (node)-[rel]->(other) WHERE other IN nodes RETURN rel

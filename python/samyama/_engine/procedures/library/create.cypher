// Create a node with dynamic labels.
apoc.create.node(labels :: LIST<STRING>, props :: MAP) :: (node :: NODE) -- WRITE
    CREATE (node:$(coalesce($labels, []))) SET node = coalesce($props, {}) RETURN node

// Create a node with dynamic labels for each property map.
apoc.create.nodes(labels :: LIST<STRING>, props :: LIST<MAP>) :: (node :: NODE) -- WRITE
    UNWIND $props AS props CREATE (node:$(coalesce($labels, []))) SET node = coalesce(props, {}) RETURN node

// Create a relationship with a dynamic type.
apoc.create.relationship(from :: NODE, relType :: STRING, props :: MAP, to :: NODE) :: (rel :: RELATIONSHIP) -- WRITE
    WITH $from AS from, $to AS to CREATE (from)-[rel:$($relType)]->(to) SET rel = coalesce($props, {}) RETURN rel

// Replace the labels of nodes.
apoc.create.setLabels(nodes :: ANY, labels :: LIST<STRING>) :: (node :: NODE) -- WRITE
    CALL apoc.nodes.get($nodes) YIELD node
    REMOVE node:$([label IN labels(node) WHERE NOT label IN $labels]) SET node:$($labels) RETURN node

// Remove dynamic labels.
apoc.create.removeLabels(nodes :: ANY, labels :: LIST<STRING>) :: (node :: NODE) -- WRITE
    CALL apoc.nodes.get($nodes) YIELD node REMOVE node:$($labels) RETURN node

// Set a node property by key.
apoc.create.setProperty(nodes :: ANY, key :: STRING, value :: ANY) :: (node :: NODE) -- WRITE
    CALL apoc.nodes.get($nodes) YIELD node SET node[$key] = $value RETURN node

// Set several properties by key.
apoc.create.setProperties(nodes :: ANY, keys :: LIST<STRING>, values :: LIST<ANY>) :: (node :: NODE) -- WRITE
    CALL apoc.nodes.get($nodes) YIELD node
    CALL apoc.util.validate(size($keys) > size($values), 'each key needs a value', [])
    FOREACH (i IN range(0, size($keys) - 1) | SET node[$keys[i]] = $values[i]) RETURN node

// Remove node properties by key.
apoc.create.removeProperties(nodes :: ANY, keys :: LIST<STRING>) :: (node :: NODE) -- WRITE
    CALL apoc.nodes.get($nodes) YIELD node FOREACH (key IN $keys | REMOVE node[key]) RETURN node

// Set a relationship property by key.
apoc.create.setRelProperty(rels :: ANY, key :: STRING, value :: ANY) :: (rel :: RELATIONSHIP) -- WRITE
    CALL apoc.nodes.rels($rels) YIELD rel SET rel[$key] = $value RETURN rel

// Set several properties by key.
apoc.create.setRelProperties(rels :: ANY, keys :: LIST<STRING>, values :: LIST<ANY>) :: (rel :: RELATIONSHIP) -- WRITE
    CALL apoc.nodes.rels($rels) YIELD rel
    CALL apoc.util.validate(size($keys) > size($values), 'each key needs a value', [])
    FOREACH (i IN range(0, size($keys) - 1) | SET rel[$keys[i]] = $values[i]) RETURN rel

// Remove relationship properties by key.
apoc.create.removeRelProperties(rels :: ANY, keys :: LIST<STRING>) :: (rel :: RELATIONSHIP) -- WRITE
    CALL apoc.nodes.rels($rels) YIELD rel FOREACH (key IN $keys | REMOVE rel[key]) RETURN rel

// Store a value as JSON in a property.
apoc.convert.setJsonProperty(node :: NODE, key :: STRING, value :: ANY) :: VOID -- WRITE
    WITH $node AS node SET node[$key] = apoc.convert.toJson($value)

// DETACH DELETE in the caller's transaction, so `batchSize` has no effect. Returns the number of nodes.
apoc.nodes.delete(nodes :: ANY, batchSize :: INTEGER) :: (value :: INTEGER) -- WRITE
    CALL apoc.nodes.get($nodes) YIELD node DETACH DELETE node RETURN count(*) AS value

// Connect each node with the next one. With `avoidDuplicates` in `config`, skip pairs that this type already connects in either direction.
apoc.nodes.link(nodes :: LIST<NODE>, type :: STRING, config = {} :: MAP) :: VOID -- WRITE
    CALL apoc.util.validate(NOT isEmpty([key IN keys(coalesce($config, {})) WHERE key <> 'avoidDuplicates']),
        'the `config` of apoc.nodes.link can only have `avoidDuplicates`', [])
    UNWIND range(1, size($nodes) - 1) AS i
    CALL (i) {
        WITH $nodes[i - 1] AS from, $nodes[i] AS to
        WHERE NOT (coalesce($config.avoidDuplicates, false) AND EXISTS { (from)-[r]-(to) WHERE type(r) = $type })
        CREATE (from)-[:$($type)]->(to)
    }

// Add to a numeric property. For an integer property, the operand is truncated.
apoc.atomic.add(container :: ANY, propertyName :: STRING, number :: ANY, retryAttempts = 5 :: INTEGER) :: (container :: ANY, property :: STRING, oldValue :: ANY, newValue :: ANY) -- WRITE
    WITH $container AS container WITH container, container[$propertyName] AS oldValue
    CALL apoc.util.validate(NOT (oldValue - $number) IS :: INTEGER NOT NULL | FLOAT NOT NULL, 'apoc.atomic.add needs two numbers', [])
    WITH container, oldValue, oldValue + CASE WHEN oldValue IS :: INTEGER THEN coalesce(toInteger($number), 0) ELSE $number END AS newValue
    SET container[$propertyName] = newValue RETURN container, $propertyName AS property, oldValue, newValue

// Subtract from a numeric property.
apoc.atomic.subtract(container :: ANY, propertyName :: STRING, number :: ANY, retryAttempts = 5 :: INTEGER) :: (container :: ANY, property :: STRING, oldValue :: ANY, newValue :: ANY) -- WRITE
    CALL apoc.atomic.add($container, $propertyName, -$number) YIELD container, property, oldValue, newValue
    RETURN container, property, oldValue, newValue

// Create a virtual node, which is not stored in the graph.
apoc.create.vNode(labels :: LIST<STRING>, props :: MAP) :: (node :: NODE)
    RETURN apoc.create.vNode($labels, $props) AS node

// Create a virtual node for each map.
apoc.create.vNodes(labels :: LIST<STRING>, props :: LIST<MAP>) :: (node :: NODE)
    UNWIND $props AS properties RETURN apoc.create.vNode($labels, properties) AS node

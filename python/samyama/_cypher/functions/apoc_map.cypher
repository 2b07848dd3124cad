// Builds a map from a list of alternating keys and values.
apoc.map.fromValues(values :: LIST<ANY>) :: MAP
    CASE WHEN size(values) % 2 = 1 THEN `apoc.fail with`('apoc.map.fromValues', 'the last key has no value')
    ELSE apoc.map.fromPairs([i IN range(0, size(values) - 1, 2) | values[i..i + 2]]) END

// Looks up a key, defaulting to `value`. A null result is an error unless `fail` is false.
apoc.map.get(map :: MAP, key :: STRING, value = null :: ANY, fail = true :: BOOLEAN) :: ANY
    CASE WHEN map[key] IS NOT NULL THEN map[key] WHEN key IN keys(map) THEN null WHEN value IS NOT NULL OR NOT fail THEN value
    ELSE `apoc.fail with`('apoc.map.get', 'Key ' + key + ' is not of one of the existing keys') END

// Like apoc.map.get, for several keys.
apoc.map.mget(map :: MAP, keys :: LIST<ANY>, values = [] :: LIST<ANY>, fail = true :: BOOLEAN) :: LIST<ANY>
    CASE WHEN map IS NOT NULL AND keys IS NOT NULL THEN [i IN range(0, size(keys) - 1) | apoc.map.get(map, keys[i], values[i], fail)] END

// Like apoc.map.mget, but returns a map.
apoc.map.submap(map :: MAP, keys :: LIST<ANY>, values = [] :: LIST<ANY>, fail = true :: BOOLEAN) :: MAP
    CASE WHEN map IS NOT NULL AND keys IS NOT NULL
    THEN apoc.map.fromLists(keys, apoc.map.mget(map, keys, values, fail)) END

// Indexes maps or entities by a key. The last duplicate wins.
apoc.map.groupBy(values :: LIST<ANY>, key :: STRING) :: MAP -- PROPERTIES
    apoc.map.fromPairs([element IN values | [element[key], element]])

// Groups maps or entities into lists by their value for a key.
apoc.map.groupByMulti(values :: LIST<ANY>, key :: STRING) :: MAP -- PROPERTIES
    apoc.map.fromPairs([same IN `apoc.grouped by`(values, [element IN values | toString(element[key])]) | [same[0][key], same]])

// The map without a key. `config`: `recursive`.
apoc.map.removeKey(map :: MAP, key :: STRING, config = {} :: MAP) :: MAP
    CASE WHEN map[key] IS NOT NULL OR key IN keys(map) THEN apoc.map.removeKeys(map, [key], config) ELSE map END

// Removes the keys, including from nested maps if `config` has `recursive: true`.
apoc.map.removeKeys(map :: MAP, keys :: LIST<ANY>, config = {} :: MAP) :: MAP
    CASE WHEN any(option IN keys(config) WHERE option <> 'recursive' OR NOT config[option] IS :: BOOLEAN)
    THEN `apoc.fail with`('apoc.map.removeKeys', '`config` can only have `recursive`, which is true or false')
    ELSE `apoc.without keys`(map, keys, coalesce(config.recursive, false)) END

// The same as apoc.map.setKey.
apoc.map.setEntry(map :: MAP, key :: STRING, value :: ANY) :: MAP
    apoc.map.setKey(map, key, value)

// Adds entries from a list of keys and a list of values.
apoc.map.setLists(map :: MAP, keys :: LIST<ANY>, values :: LIST<ANY>) :: MAP
    apoc.map.merge(map, apoc.map.fromLists(keys, values))

// Adds entries from key-value pairs.
apoc.map.setPairs(map :: MAP, pairs :: LIST<ANY>) :: MAP
    apoc.map.merge(map, apoc.map.fromPairs(pairs))

// Adds entries from a list of alternating keys and values.
apoc.map.setValues(map :: MAP, pairs :: LIST<ANY>) :: MAP
    apoc.map.merge(map, apoc.map.fromValues(pairs))

// Key-value pairs, sorted by key.
apoc.map.sortedProperties(map :: MAP, ignoreCase = true :: BOOLEAN) :: LIST<ANY>
    `apoc.sorted by`([key IN keys(map) | [key, map[key]]], [key IN keys(map) | [CASE WHEN ignoreCase THEN lower(key) ELSE key END]], [true])

// The values of these keys.
apoc.map.values(map :: MAP, keys = [] :: LIST<ANY>, addNullsForMissing = false :: BOOLEAN) :: LIST<ANY>
    coalesce([key IN keys WHERE CASE WHEN addNullsForMissing OR map[key] IS NOT NULL THEN true ELSE key IN keys(map) END | map[key]], [])

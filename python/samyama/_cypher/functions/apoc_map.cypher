// A map of a list in which each key is followed by its value.
apoc.map.fromValues(values :: LIST<ANY>) :: MAP
    CASE WHEN size(values) % 2 = 1 THEN `apoc.fail with`('apoc.map.fromValues', 'the last key has no value')
    ELSE apoc.map.fromPairs([i IN range(0, size(values) - 1, 2) | values[i..i + 2]]) END

// The value of a key, or else `value`. If that is null too, it is an error, unless `fail` is false.
apoc.map.get(map :: MAP, key :: STRING, value = null :: ANY, fail = true :: BOOLEAN) :: ANY
    CASE WHEN map[key] IS NOT NULL OR key IN keys(map) THEN map[key] WHEN value IS NOT NULL OR NOT fail THEN value
    ELSE `apoc.fail with`('apoc.map.get', 'Key ' + key + ' is not of one of the existing keys') END

// The same for several keys.
apoc.map.mget(map :: MAP, keys :: LIST<ANY>, values = [] :: LIST<ANY>, fail = true :: BOOLEAN) :: LIST<ANY>
    CASE WHEN map IS NOT NULL AND keys IS NOT NULL THEN [i IN range(0, size(keys) - 1) | apoc.map.get(map, keys[i], values[i], fail)] END

// The same as a map.
apoc.map.submap(map :: MAP, keys :: LIST<ANY>, values = [] :: LIST<ANY>, fail = true :: BOOLEAN) :: MAP
    CASE WHEN map IS NOT NULL AND keys IS NOT NULL
    THEN apoc.map.fromLists(keys, apoc.map.mget(map, keys, values, fail)) END

// Maps or entities by their value for a key. The last duplicate wins.
apoc.map.groupBy(values :: LIST<ANY>, key :: STRING) :: MAP -- PROPERTIES
    apoc.map.fromPairs([one IN values | [one[key], one]])

// Groups maps or entities into lists by their value for a key.
apoc.map.groupByMulti(values :: LIST<ANY>, key :: STRING) :: MAP -- PROPERTIES
    apoc.map.fromPairs([same IN `apoc.grouped by`(values, [one IN values | toString(one[key])]) | [same[0][key], same]])

// The map without a key. `config`: `recursive`.
apoc.map.removeKey(map :: MAP, key :: STRING, config = {} :: MAP) :: MAP
    CASE WHEN map[key] IS NOT NULL OR key IN keys(map) THEN apoc.map.removeKeys(map, [key], config) ELSE map END

// The map without these keys. With `recursive: true` in `config`, the maps inside it lose them too.
apoc.map.removeKeys(map :: MAP, keys :: LIST<ANY>, config = {} :: MAP) :: MAP
    CASE WHEN any(option IN keys(config) WHERE option <> 'recursive' OR NOT config[option] IS :: BOOLEAN)
    THEN `apoc.fail with`('apoc.map.removeKeys', '`config` can only have `recursive`, which is true or false')
    ELSE `apoc.without keys`(map, keys, coalesce(config.recursive, false)) END

// The same as apoc.map.setKey.
apoc.map.setEntry(map :: MAP, key :: STRING, value :: ANY) :: MAP
    apoc.map.setKey(map, key, value)

// The map with the entries of apoc.map.fromLists.
apoc.map.setLists(map :: MAP, keys :: LIST<ANY>, values :: LIST<ANY>) :: MAP
    apoc.map.merge(map, apoc.map.fromLists(keys, values))

// The map with the entries of apoc.map.fromPairs.
apoc.map.setPairs(map :: MAP, pairs :: LIST<ANY>) :: MAP
    apoc.map.merge(map, apoc.map.fromPairs(pairs))

// The map with the entries of apoc.map.fromValues.
apoc.map.setValues(map :: MAP, pairs :: LIST<ANY>) :: MAP
    apoc.map.merge(map, apoc.map.fromValues(pairs))

// Pairs of a key and its value, in the order of the keys.
apoc.map.sortedProperties(map :: MAP, ignoreCase = true :: BOOLEAN) :: LIST<ANY>
    `apoc.sorted by`([key IN keys(map) | [key, map[key]]], [key IN keys(map) | [CASE WHEN ignoreCase THEN lower(key) ELSE key END]], [true])

// The values of these keys.
apoc.map.values(map :: MAP, keys = [] :: LIST<ANY>, addNullsForMissing = false :: BOOLEAN) :: LIST<ANY>
    coalesce([key IN keys WHERE addNullsForMissing OR map[key] IS NOT NULL OR key IN keys(map) | map[key]], [])

// Split a list into batches, one per row.
apoc.coll.partition(coll :: LIST<ANY>, batchSize :: INTEGER) :: (value :: LIST<ANY>)
    UNWIND apoc.coll.partition($coll, $batchSize) AS value RETURN value

// Pair the elements of two lists by position, with one row per element of the first.
apoc.coll.zipToRows(list1 :: LIST<ANY>, list2 :: LIST<ANY>) :: (value :: LIST<ANY>)
    UNWIND range(0, size($list1) - 1) AS i RETURN [$list1[i], $list2[i]] AS value

// Split a list at each occurrence of a value, omitting empty parts.
apoc.coll.split(coll :: LIST<ANY>, value :: ANY) :: (value :: LIST<ANY>)
    WITH [-1] + [i IN range(0, size($coll) - 1) WHERE $coll[i] = $value] + [size($coll)] AS cuts
    UNWIND range(1, size(cuts) - 1) AS i WITH $coll[cuts[i - 1] + 1..cuts[i]] AS value WHERE NOT isEmpty(value) RETURN value

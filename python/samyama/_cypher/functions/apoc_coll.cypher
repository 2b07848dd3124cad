// Whether the first list contains every element of the second.
apoc.coll.containsAll(coll1 :: LIST<ANY>, coll2 :: LIST<ANY>) :: BOOLEAN
    coalesce(size(coll1) > 0 AND size(apoc.coll.subtract(coll2, coll1)) = 0, false)

// The same as apoc.coll.containsAll.
apoc.coll.containsAllSorted(coll1 :: LIST<ANY>, coll2 :: LIST<ANY>) :: BOOLEAN
    apoc.coll.containsAll(coll1, coll2)

// The same as apoc.coll.contains.
apoc.coll.containsSorted(coll :: LIST<ANY>, value :: ANY) :: BOOLEAN
    apoc.coll.contains(coll, value)

// Whether an element occurs twice.
apoc.coll.containsDuplicates(coll :: LIST<ANY>) :: BOOLEAN
    coalesce(size(apoc.coll.toSet(coll)) < size(coll), false)

// Whether no element occurs twice.
apoc.coll.different(coll :: LIST<ANY>) :: BOOLEAN
    size(apoc.coll.toSet(coll)) = size(coll)

// Distinct elements that are in exactly one of the lists.
apoc.coll.disjunction(list1 :: LIST<ANY>, list2 :: LIST<ANY>) :: LIST<ANY>
    coalesce(apoc.coll.subtract(list1, list2) + apoc.coll.subtract(list2, list1), list1, list2)

// Removes consecutive duplicates.
apoc.coll.dropDuplicateNeighbors(list :: LIST<ANY>) :: LIST<ANY>
    CASE WHEN list IS NOT NULL
    THEN [i IN range(0, size(list) - 1) WHERE size(apoc.coll.toSet([CASE WHEN i > 0 THEN list[i - 1] END, list[i]])) = 2 | list[i]] END

// The elements that occur more than once.
apoc.coll.duplicates(coll :: LIST<ANY>) :: LIST<ANY>
    [element IN apoc.coll.duplicatesWithCount(coll) | element.item]

// The duplicate elements as maps of `item` and `count`.
apoc.coll.duplicatesWithCount(coll :: LIST<ANY>) :: LIST<ANY>
    [element IN apoc.coll.frequencies(coll) WHERE element.count > 1]

// A list that repeats the item.
apoc.coll.fill(item :: STRING, count :: INTEGER) :: LIST<ANY>
    [i IN range(1, count) | item]

// For each distinct element a map of `item` and `count`.
apoc.coll.frequencies(coll :: LIST<ANY>) :: LIST<ANY>
    coalesce([same IN `apoc.grouped by`(coll, coll) | {item: same[0], count: size(same)}], [])

// The number of occurrences of each element, keyed by its string form.
apoc.coll.frequenciesAsMap(coll :: LIST<ANY>) :: MAP
    apoc.map.fromPairs([element IN apoc.coll.frequencies(coll) | [element.item, element.count]])

// Inserts a value at an index. A null value or an out-of-range index has no effect.
apoc.coll.insert(coll :: LIST<ANY>, index :: INTEGER, value :: ANY) :: LIST<ANY>
    CASE WHEN value IS NULL THEN coll ELSE apoc.coll.insertAll(coll, index, [value]) END

// Inserts several values at an index.
apoc.coll.insertAll(coll :: LIST<ANY>, index :: INTEGER, values :: LIST<ANY>) :: LIST<ANY>
    CASE WHEN 0 <= index <= size(coll) AND values IS NOT NULL THEN coll[..index] + values + coll[index..] ELSE coll END

// Whether the lists are equal, ignoring order.
apoc.coll.isEqualCollection(coll :: LIST<ANY>, values :: LIST<ANY>) :: BOOLEAN
    size(apoc.coll.toSet([apoc.coll.sort(coll), apoc.coll.sort(values)])) = 1

// The number of occurrences of the item.
apoc.coll.occurrences(coll :: LIST<ANY>, item :: ANY) :: INTEGER
    coalesce(size(coll) - size(apoc.coll.removeAll(coll, [item])), 0)

// Pairs each element with the one at the given offset, or with null.
apoc.coll.pairWithOffset(coll :: LIST<ANY>, offset :: INTEGER) :: LIST<ANY>
    CASE WHEN coll IS NOT NULL
    THEN [i IN range(0, size(coll) - 1) | [coll[i], CASE WHEN i + offset >= 0 THEN coll[i + offset] END]] END

// Splits the list into chunks of the given size.
apoc.coll.partition(coll :: LIST<ANY>, batchSize :: INTEGER) :: LIST<ANY>
    CASE WHEN batchSize > 0 THEN [i IN range(0, coalesce(size(coll), 0) - 1, batchSize) | coll[i..i + batchSize]]
    ELSE `apoc.fail with`('apoc.coll.partition', '`batchSize` must be positive') END

// A random element.
apoc.coll.randomItem(coll :: LIST<ANY>) :: ANY -- ROW
    coll[toInteger(rand() * size(coll))]

// Random elements. `allowRepick` samples with replacement.
apoc.coll.randomItems(coll :: LIST<ANY>, itemCount :: INTEGER, allowRepick = false :: BOOLEAN) :: LIST<ANY> -- ROW
    CASE WHEN coll IS NULL OR isEmpty(coll) OR itemCount <= 0 THEN []
    WHEN allowRepick THEN [i IN range(1, itemCount) | apoc.coll.randomItem(coll)]
    ELSE apoc.coll.shuffle(coll)[..itemCount] END

// Removes a range of elements.
apoc.coll.remove(coll :: LIST<ANY>, index :: INTEGER, length = 1 :: INTEGER) :: LIST<ANY>
    CASE WHEN index >= 0 AND length > 0 THEN coll[..index] + coll[index..][length..] ELSE coll END

// Replaces the element at an index. A null value or an out-of-range index has no effect.
apoc.coll.set(coll :: LIST<ANY>, index :: INTEGER, value :: ANY) :: LIST<ANY>
    CASE WHEN 0 <= index < size(coll) AND value IS NOT NULL THEN coll[..index] + [value] + coll[index + 1..] ELSE coll END

// The elements in a random order.
apoc.coll.shuffle(coll :: LIST<ANY>) :: LIST<ANY> -- ROW
    coalesce(`apoc.sorted by`(coll, [element IN coll | [rand()]], [true]), [])

// Sorts maps by a key in descending order, or ascending with the prefix `^`.
apoc.coll.sortMaps(list :: LIST<ANY>, prop :: STRING) :: LIST<ANY>
    coalesce(apoc.coll.sortMulti(list, [prop]), [])

// Like apoc.coll.sortMaps, for nodes.
apoc.coll.sortNodes(coll :: LIST<ANY>, prop :: STRING) :: LIST<ANY> -- PROPERTIES
    apoc.coll.sortMaps(coll, prop)

// Like apoc.coll.sortMaps, with several keys.
apoc.coll.sortMulti(coll :: LIST<ANY>, orderFields = [] :: LIST<ANY>, limit = -1 :: INTEGER, skip = 0 :: INTEGER) :: LIST<ANY> -- PROPERTIES
    `apoc.sorted by`(
        coll,
        [element IN coll | [field IN orderFields | element[CASE WHEN field STARTS WITH '^' THEN substring(field, 1) ELSE field END]]],
        [field IN coalesce(orderFields, []) | field STARTS WITH '^']
    )[apoc.coll.max([skip, 0])..][..CASE WHEN limit < 0 THEN size(coll) ELSE limit END]

// The sum of the numbers, each truncated to an integer.
apoc.coll.sumLongs(coll :: LIST<ANY>) :: INTEGER
    reduce(sum = 0, element IN coll | sum + toInteger(element * 1))

// Pairs the elements of two lists by position.
apoc.coll.zip(list1 :: LIST<ANY>, list2 :: LIST<ANY>) :: LIST<ANY>
    CASE WHEN list1 IS NULL OR list2 IS NULL THEN null
    WHEN isEmpty(list2) THEN [] ELSE [i IN range(0, size(list1) - 1) | [list1[i], list2[i]]] END

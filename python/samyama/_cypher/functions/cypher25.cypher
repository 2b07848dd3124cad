// Removes duplicates, keeping the first occurrence.
coll.distinct(list :: LIST<ANY>) :: LIST<ANY>
    apoc.coll.toSet(list)

// Flattens nested lists to the given depth.
coll.flatten(list :: LIST<ANY>, depth = 1 :: INTEGER) :: LIST<ANY>
    CASE WHEN list IS NULL OR depth IS NULL THEN null
        WHEN NOT 0 <= depth <= 2147483647 THEN `fail on argument`('The depth of coll.flatten() must be from 0 to 2147483647')
        WHEN depth > 1000 THEN apoc.coll.flatten(list, true)
        ELSE reduce(flat = list, level IN range(1, depth) | apoc.coll.flatten(flat)) END

// The zero-based index of the first occurrence of the value, or -1.
coll.indexOf(list :: LIST<ANY>, value :: ANY) :: INTEGER
    CASE WHEN list IS NOT NULL AND value IS NOT NULL
        THEN coalesce(head([at IN range(0, size(list) - 1) WHERE list[at] = value]), -1) END

// Inserts a value at a position.
coll.insert(list :: LIST<ANY>, index :: INTEGER, value :: ANY) :: LIST<ANY>
    CASE WHEN list IS NULL OR index IS NULL THEN null WHEN 0 <= index <= size(list) THEN list[..index] + [value] + list[index..]
        ELSE `fail on argument`('The index of coll.insert() must be from 0 to the size of the list') END

// The list without the element at a position.
coll.remove(list :: LIST<ANY>, index :: INTEGER) :: LIST<ANY>
    CASE WHEN list IS NULL OR index IS NULL THEN null WHEN 0 <= index < size(list) THEN list[..index] + list[index + 1..]
        ELSE `fail on argument`('The index of coll.remove() must be the position of an element') END

// Sorts a list as ORDER BY does.
coll.sort(list :: LIST<ANY>) :: LIST<ANY>
    CASE WHEN list IS NOT NULL THEN apoc.coll.sort([x IN list WHERE x IS NOT NULL]) + [x IN list WHERE x IS NULL] END

// The greatest element by ORDER BY ordering, in which null sorts last.
coll.max(list :: LIST<ANY>) :: ANY
    last(apoc.coll.sort(list))

// The smallest element by ORDER BY ordering.
coll.min(list :: LIST<ANY>) :: ANY
    head(apoc.coll.sort(list))

// The number of elements in a list, keys in a map, or nodes and relationships in a path.
cardinality(input :: MAP | LIST<ANY> | PATH) :: INTEGER
    CASE WHEN input IS :: LIST<ANY> THEN size(input) WHEN input IS :: PATH THEN 2 * length(input) + 1
        WHEN input IS :: MAP THEN size(keys(input)) ELSE `fail on argument`('cardinality() takes a list, a map or a path') END

// The zero-based index of the first occurrence of a substring, or -1.
string.indexOf(input :: STRING, value :: STRING) :: INTEGER
    CASE WHEN input IS NULL OR value IS NULL THEN null WHEN value = '' THEN 0
        WHEN input CONTAINS value THEN size(split(input, value)[0]) ELSE -1 END

// Joins strings with a delimiter, skipping nulls.
string.join(input :: LIST<STRING>, delimiter :: STRING) :: STRING
    CASE WHEN input IS NOT NULL AND delimiter IS NOT NULL THEN apoc.text.join([x IN input WHERE x IS NOT NULL], delimiter) END

// Replaces each match of a regular expression. In the replacement, $1 stands for the first group.
string.regexReplace(original :: STRING, regex :: STRING, replacement :: STRING) :: STRING
    apoc.text.replace(original, regex, replacement)

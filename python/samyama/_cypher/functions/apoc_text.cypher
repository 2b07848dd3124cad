// The string with its first character in upper case.
apoc.text.capitalize(text :: STRING) :: STRING
    upper(left(text, 1)) + substring(text, 1)

// Capitalizes each word.
apoc.text.capitalizeAll(text :: STRING) :: STRING
    trim(apoc.text.join([word IN split(text, ' ') | apoc.text.capitalize(word)], ' '))

// The string with its first character in lower case.
apoc.text.decapitalize(text :: STRING) :: STRING
    lower(left(text, 1)) + substring(text, 1)

// Lowercases the first character of each word.
apoc.text.decapitalizeAll(text :: STRING) :: STRING
    trim(apoc.text.join([word IN split(text, ' ') | apoc.text.decapitalize(word)], ' '))

// Converts to camel case: `fooBar`.
apoc.text.camelCase(text :: STRING) :: STRING
    apoc.text.decapitalize(apoc.text.upperCamelCase(text))

// Converts to upper camel case: `FooBar`.
apoc.text.upperCamelCase(text :: STRING) :: STRING
    apoc.text.join([word IN apoc.text.split(text, '[^\\p{L}0-9]+') | apoc.text.capitalize(lower(word))], '')

// Converts to upper snake case: `FOO_BAR`. Each uppercase letter starts a word.
apoc.text.toUpperCase(text :: STRING) :: STRING
    apoc.text.join([word IN apoc.text.regexGroups(text, '[A-Z][a-z0-9ßıſﬀ-ﬆ]*|[a-z0-9ßıſﬀ-ﬆ]+') | upper(word[0])], '_')

// Swaps upper and lower case.
apoc.text.swapCase(text :: STRING) :: STRING
    apoc.text.join([element IN split(text, '') |
        CASE WHEN element <> lower(element) THEN left(lower(element), 1) WHEN size(upper(element)) = 1 THEN upper(element) ELSE element END], '')

// Only the letters and digits, in lower case and without accents. German umlauts become two letters.
apoc.text.clean(text :: STRING) :: STRING
    apoc.text.replace(
        normalize(reduce(folded = lower(text), pair IN ['äae', 'öoe', 'üue', 'ßss'] | replace(folded, left(pair, 1), right(pair, 2))), NFD),
        '[^\\p{L}\\p{N}]+', '')

// Whether two strings are equal after apoc.text.clean.
apoc.text.compareCleaned(text1 :: STRING, text2 :: STRING) :: BOOLEAN
    coalesce(apoc.text.clean(text1) = apoc.text.clean(text2), false)

// Joins the words with a delimiter.
apoc.text.slug(text :: STRING, delimiter = '-' :: STRING) :: STRING
    apoc.text.replace(trim(text), '[^\\p{L}0-9_]+', delimiter)

// The same as apoc.text.replace.
apoc.text.regreplace(text :: STRING, regex :: STRING, replacement :: STRING) :: STRING
    apoc.text.replace(text, regex, replacement)

// Repeats the string.
apoc.text.repeat(item :: STRING, count :: INTEGER) :: STRING
    CASE WHEN item IS NOT NULL THEN apoc.text.join([i IN range(1, count) | item], '') END

// Left-pads the string to `count` characters with the first character of `delimiter`.
apoc.text.lpad(text :: STRING, count :: INTEGER, delimiter = ' ' :: STRING) :: STRING
    CASE WHEN size(text) < count THEN apoc.text.repeat(left(delimiter, 1), count - size(text)) + text ELSE text END

// Right-pads the string to `count` characters.
apoc.text.rpad(text :: STRING, count :: INTEGER, delimiter = ' ' :: STRING) :: STRING
    CASE WHEN size(text) < count THEN text + apoc.text.repeat(left(delimiter, 1), count - size(text)) ELSE text END

// Where a string first occurs between two positions, or -1.
apoc.text.indexOf(text :: STRING, lookup :: STRING, from = 0 :: INTEGER, to = -1 :: INTEGER) :: INTEGER
    [start IN [apoc.coll.min([apoc.coll.max([from, 0]), size(text)])] |
        [rest IN [substring(CASE WHEN to < 0 THEN text ELSE left(text, to) END, start)] |
            CASE WHEN text IS NULL THEN null WHEN to <> -1 AND to <= from THEN -1 WHEN lookup = '' THEN start
            WHEN rest CONTAINS lookup THEN start + size(split(rest, lookup)[0]) ELSE -1 END][0]][0]

// All positions from `from` to before `to` at which a string begins.
apoc.text.indexesOf(text :: STRING, lookup :: STRING, from = 0 :: INTEGER, to = -1 :: INTEGER) :: LIST<ANY>
    CASE WHEN text IS NOT NULL THEN [i IN coalesce(`apoc.positions of`(text, lookup), []) WHERE i >= from AND (to = -1 OR i < to)] END

// A number in hexadecimal, with 4, 8 or 16 digits.
apoc.text.hexValue(value :: INTEGER) :: STRING
    CASE WHEN value > 0xFFFFFFFF THEN apoc.text.format('%016X', [value]) WHEN value > 0xFFFF THEN apoc.text.format('%08X', [value])
    WHEN value >= 0 THEN apoc.text.format('%04X', [value]) ELSE right(apoc.text.format('%X', [value]), 8 + 0 * value) END

// The code point at a position, in hexadecimal.
apoc.text.hexCharAt(text :: STRING, index :: INTEGER) :: STRING
    apoc.text.hexValue(apoc.text.charAt(text, index))

// A random string of characters from `valid`. Not suitable for secrets.
apoc.text.random(length :: INTEGER, valid = 'A-Za-z0-9' :: STRING) :: STRING -- ROW
    apoc.text.join(apoc.coll.randomItems(split(
        replace(replace(replace(valid, 'A-Z', 'ABCDEFGHIJKLMNOPQRSTUVWXYZ'), 'a-z', 'abcdefghijklmnopqrstuvwxyz'), '0-9', '0123456789'),
        ''), length, true), '')

// The same as apoc.text.distance.
apoc.text.levenshteinDistance(text1 :: STRING, text2 :: STRING) :: INTEGER
    apoc.text.distance(text1, text2)

// Levenshtein similarity, from 0 to 1 (equal).
apoc.text.levenshteinSimilarity(text1 :: STRING, text2 :: STRING) :: FLOAT
    [longest IN [apoc.coll.max([size(text1), size(text2), 1])] | (longest - apoc.text.distance(text1, text2)) * 1.0 / longest][0]

// Whether the Levenshtein distance is at most 2, or less for a first string below five characters.
apoc.text.fuzzyMatch(text1 :: STRING, text2 :: STRING) :: BOOLEAN
    apoc.text.distance(text1, text2) <= CASE WHEN size(text1) < 3 THEN 0 WHEN size(text1) < 5 THEN 1 ELSE 2 END

// The number of positions at which two strings of the same length differ.
apoc.text.hammingDistance(text1 :: STRING, text2 :: STRING) :: INTEGER
    CASE WHEN size(text1) <> size(text2) THEN `apoc.fail with`('apoc.text.hammingDistance', 'the strings must have the same length')
    ELSE size([pair IN apoc.coll.zip(split(text1, ''), split(text2, '')) WHERE pair[0] <> pair[1]]) END

// The uppercase bigrams of each word.
`text.letter pairs`(text :: STRING) :: ANY
    apoc.coll.flatten([word IN apoc.text.split(upper(text), '\\s+') | apoc.coll.pairsMin(split(word, ''))])

// Bigram similarity, from 0 to 1 (equal).
apoc.text.sorensenDiceSimilarity(text1 :: STRING, text2 :: STRING) :: FLOAT
    CASE WHEN text1 IS NULL OR text2 IS NULL THEN null
    WHEN apoc.text.split(upper(trim(text1)), '\\s+') = apoc.text.split(upper(trim(text2)), '\\s+') THEN 1.0
    ELSE [pairs IN [[`text.letter pairs`(text1), `text.letter pairs`(text2)]] |
        2.0 * reduce(common = 0, sides IN `apoc.grouped by`([element IN pairs[0] | 1] + [element IN pairs[1] | 2], pairs[0] + pairs[1]) |
            common + apoc.coll.min([apoc.coll.occurrences(sides, 1), apoc.coll.occurrences(sides, 2)])
        ) / size(pairs[0] + pairs[1])][0] END

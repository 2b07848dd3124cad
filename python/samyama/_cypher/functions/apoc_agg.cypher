// An aggregating function gets `rows`, with the list of its arguments for each row.

// The first argument of each row, where it is not null.
`agg.known values`(rows :: ANY) :: ANY
    [row IN rows WHERE row[0] IS NOT NULL | row[0]]

// The items of the rows with a value, up to the requested limit.
`agg.items with`(rows :: ANY, value :: ANY) :: ANY
    {value: value, items: [row IN rows WHERE row[0] IS NOT NULL AND row[1] = value | row[0]]
        [..CASE WHEN rows[0][2] >= 0 THEN rows[0][2] ELSE size(rows) END]}

// The first value that is not null.
apoc.agg.first(value :: ANY) :: ANY
    head(`agg.known values`(rows))

// The last value that is not null.
apoc.agg.last(value :: ANY) :: ANY
    last(`agg.known values`(rows))

// The value at a position among those that are not null; -1 is the last one.
apoc.agg.nth(value :: ANY, offset :: INTEGER) :: ANY
    CASE WHEN rows[0][1] >= -1 THEN `agg.known values`(rows)[rows[0][1]] END

// Up to `to` non-null values, starting at a position; -1 means all.
apoc.agg.slice(value :: ANY, from = 0 :: INTEGER, to = -1 :: INTEGER) :: LIST<ANY>
    coalesce(`agg.known values`(rows)[rows[0][1]..][..CASE WHEN rows[0][2] < 0 THEN size(rows) ELSE rows[0][2] END], [])

// The product of the numbers.
apoc.agg.product(value :: FLOAT) :: ANY
    CASE WHEN isEmpty(`agg.known values`(rows)) THEN 0.0 ELSE reduce(product = 1, element IN `agg.known values`(rows) | product * element) END

// The median.
apoc.agg.median(value :: FLOAT) :: FLOAT
    [sorted IN [apoc.coll.sort(`agg.known values`(rows))] | (sorted[(size(sorted) - 1) / 2] * 1.0 + sorted[size(sorted) / 2]) / 2][0]

// The greatest `value`, and the `items` that have it.
apoc.agg.maxItems(item :: ANY, value :: ANY, groupLimit = -1 :: INTEGER) :: MAP
    `agg.items with`(rows, apoc.coll.max([row IN rows WHERE row[0] IS NOT NULL | row[1]]))

// The smallest `value`, and the `items` that have it.
apoc.agg.minItems(item :: ANY, value :: ANY, groupLimit = -1 :: INTEGER) :: MAP
    `agg.items with`(rows, apoc.coll.min([row IN rows WHERE row[0] IS NOT NULL | row[1]]))

// Wraps a value in a list, unless it already is one.
apoc.convert.toList(value :: ANY) :: LIST<ANY>
    CASE WHEN value IS :: LIST<ANY> THEN value WHEN value IS :: PATH THEN apoc.path.elements({path: value}['path']) ELSE [value] END

// The distinct elements of a list.
apoc.convert.toSet(list :: ANY) :: LIST<ANY>
    apoc.coll.toSet(apoc.convert.toList(list))

// The properties of a node, relationship or map, and null for any other value.
apoc.convert.toMap(map :: ANY) :: MAP -- PROPERTIES
    apoc.any.properties(map)

// The value if it is a node, otherwise null.
apoc.convert.toNode(node :: ANY) :: NODE
    CASE WHEN node IS :: NODE THEN node END

// The value if it is a relationship, otherwise null.
apoc.convert.toRelationship(rel :: ANY) :: RELATIONSHIP
    CASE WHEN rel IS :: RELATIONSHIP THEN rel END

// Parses a property as JSON.
apoc.convert.getJsonProperty(node :: NODE, key :: STRING) :: ANY -- PROPERTIES
    apoc.convert.fromJsonList('[' + node[key] + ']')[0]

// Parses a property as a JSON object.
apoc.convert.getJsonPropertyMap(node :: NODE, key :: STRING) :: MAP -- PROPERTIES
    apoc.convert.fromJsonMap(node[key])

// APOC's name for a value's type, without the element type.
`meta.type name`(value :: ANY) :: STRING
    [name IN [split(replace(valueType([value][0]), ' NOT NULL', ''), '<')[0]] | coalesce(
        {`ZONED DATETIME`: 'DATE_TIME', `LOCAL DATETIME`: 'LOCAL_DATE_TIME', `ZONED TIME`: 'TIME', `LOCAL TIME`: 'LOCAL_TIME'}[name], name)][0]

// The type of a value, such as `LIST OF INTEGER`. Only the first ten elements of a list are inspected.
apoc.meta.cypher.type(value :: ANY) :: STRING
    CASE WHEN value IS :: LIST<ANY> NOT NULL
    THEN [names IN [apoc.coll.toSet([element IN value[..10] | `meta.type name`(element)])] |
        'LIST OF ' + CASE size(names) WHEN 1 THEN names[0] ELSE 'ANY' END][0]
    ELSE `meta.type name`(value) END

// Whether a value has this type.
apoc.meta.cypher.isType(value :: ANY, type :: STRING) :: BOOLEAN
    apoc.meta.cypher.type(value) = upper(type)

// The type of each property of a node, relationship or map.
apoc.meta.cypher.types(props :: ANY) :: MAP -- PROPERTIES
    coalesce(apoc.map.fromPairs([key IN keys(apoc.any.properties(props)) | [key, apoc.meta.cypher.type(props[key])]]), {})

// The length of a unit in milliseconds.
`date.unit milliseconds`(unit :: STRING) :: INTEGER
    coalesce(CASE WHEN lower(unit) IN ['ms', 'milli', 'millis', 'milliseconds'] THEN 1
        WHEN lower(unit) IN ['s', 'second', 'seconds'] THEN 1000 WHEN lower(unit) IN ['m', 'minute', 'minutes'] THEN 60000
        WHEN lower(unit) IN ['h', 'hour', 'hours'] THEN 3600000 WHEN lower(unit) IN ['d', 'day', 'days'] THEN 86400000 END,
        `apoc.fail with`('apoc.date', 'the units are ms, s, m, h and d'))

// Converts a time to another unit, truncating the result.
apoc.date.convert(time :: INTEGER, unit :: STRING, toUnit :: STRING) :: INTEGER
    time * `date.unit milliseconds`(unit) / `date.unit milliseconds`(toUnit)

// Adds an amount in another unit to a time.
apoc.date.add(time :: INTEGER, unit :: STRING, addValue :: INTEGER, addUnit :: STRING) :: INTEGER
    time + apoc.date.convert(addValue, addUnit, unit)

// The current time in milliseconds since 1970, read at each call.
apoc.date.currentTimestamp() :: INTEGER -- ROW
    datetime.realtime().epochMillis

// Converts an ISO 8601 string to Unix milliseconds.
apoc.date.fromISO8601(time :: STRING) :: INTEGER
    datetime(time).epochMillis

// Formats a Unix time as ISO 8601.
apoc.date.toISO8601(time :: INTEGER, unit = 'ms' :: STRING) :: STRING
    apoc.date.format(time, unit, "yyyy-MM-dd'T'HH:mm:ss.SSSXXX")

// Always `UTC`, which is the time zone used by default.
apoc.date.systemTimezone() :: STRING
    'UTC'

// Formats a temporal value with a Java date pattern or a named ISO 8601 format.
apoc.temporal.format(temporal :: ANY, format = 'yyyy-MM-dd' :: STRING) :: STRING
    CASE WHEN lower(format) = 'iso_date' AND temporal IS :: ZONED DATETIME THEN `apoc.format temporal`(temporal, 'uuuu-MM-ddXXXXX')
    WHEN lower(format) STARTS WITH 'iso_' THEN apoc.date.convertFormat(toString(temporal), CASE
        WHEN temporal IS :: DATE THEN 'iso_local_date' WHEN temporal IS :: LOCAL TIME THEN 'iso_local_time'
        WHEN temporal IS :: ZONED TIME THEN 'iso_offset_time' WHEN temporal IS :: LOCAL DATETIME THEN 'iso_local_date_time'
        ELSE 'iso_zoned_date_time' END, CASE lower(format) WHEN 'iso_date' THEN 'iso_local_date' ELSE format END)
    ELSE `apoc.format temporal`(temporal, format) END

// Parses a datetime with a Java date pattern.
apoc.temporal.toZonedTemporal(time :: STRING, format = 'yyyy-MM-dd HH:mm:ss' :: STRING, timezone = 'UTC' :: STRING) :: ZONED DATETIME
    [ms IN [apoc.date.parse(time, 'ms', format, timezone)] WHERE ms IS NOT NULL | datetime({epochMillis: ms, timezone: timezone})][0]

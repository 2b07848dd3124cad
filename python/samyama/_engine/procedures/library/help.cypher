// The APOC procedures and functions whose name contains a string. With a trailing `+`, descriptions are searched too.
apoc.help(proc :: STRING) :: (type :: STRING, name :: STRING, text :: STRING, signature :: STRING, roles :: LIST<STRING>, writes :: BOOLEAN, core :: BOOLEAN, isDeprecated :: BOOLEAN)
    CALL () {
        SHOW PROCEDURES YIELD name, description, signature RETURN *, 'procedure' AS type
        UNION ALL
        SHOW FUNCTIONS YIELD name, description, signature RETURN *, 'function' AS type
    }
    LET searched = CASE WHEN trim($proc) ENDS WITH '+' THEN name + ' ' + description ELSE name END
    FILTER name STARTS WITH 'apoc.' AND lower(searched) CONTAINS lower(btrim(coalesce($proc, ''), ' +'))
    RETURN type, name, description AS text, signature, null AS roles, null AS writes, true AS core, false AS isDeprecated

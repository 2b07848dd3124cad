"""Suggested replacements for unsupported Neo4j and APOC functions and procedures."""

from fnmatch import fnmatchcase

__all__ = ["replacement_hint"]

#: Keyed by lower-case name pattern. The first match wins.
_REPLACEMENTS = {
    "apoc.algo.dijkstrawithdefaultweight": "apoc.algo.dijkstra, whose fifth argument is the default",
    "apoc.algo.astar*": "apoc.algo.dijkstra",
    "apoc.coll.reverse": "reverse(list)",
    "apoc.coll.sorttext": "apoc.coll.sort(list), which compares code points",
    "apoc.convert.toboolean": "toBooleanOrNull(value)",
    "apoc.convert.tofloat": "toFloatOrNull(value)",
    "apoc.convert.tointeger": "toIntegerOrNull(value)",
    "apoc.convert.tostring": "toStringOrNull(value)",
    "apoc.convert.tointlist": "toIntegerList(list)",
    "apoc.convert.tostringlist": "toStringList(list)",
    "apoc.create.v*": "apoc.create.vNode or apoc.create.vRelationship",
    "apoc.cypher.runfirstcolumn": "apoc.cypher.runFirstColumnSingle or runFirstColumnMany",
    "apoc.cypher.runfile*": "`samyama shell` with the file as its input",
    "apoc.cypher.runmany*": "one statement for each query",
    "apoc.cypher.runschema": "the command as a separate statement",
    "apoc.cypher.runtimeboxed": "apoc.cypher.run in a transaction with a timeout",
    "apoc.export.*": "apoc.export.json, csv, graphml or cypher, or `samyama backup --logical`",
    "apoc.hashing.*": "apoc.util.md5([apoc.convert.toJson(properties(n))])",
    "apoc.import.*": "apoc.import.json, csv or graphml, or `samyama import`",
    "apoc.load.csv*": "LOAD CSV",
    "apoc.lock.read.*": "apoc.lock.nodes or apoc.lock.rels; a serializable transaction needs no read locks",
    "apoc.math.round": "round(value, precision, mode)",
    "apoc.meta.type*": "apoc.meta.cypher.type(value) or valueType(value)",
    "apoc.periodic.*": "apoc.periodic.iterate, apoc.periodic.commit, or a job outside of the database",
    "apoc.refactor.rename.label": "MATCH (n:Old) SET n:New REMOVE n:Old",
    "apoc.trigger.*": "the change feed: db.cdc.query or `samyama changes`",
    "apoc.warmup.*": "nothing: the whole graph is in memory",
}


def replacement_hint(name: str) -> str:
    """Returns a hint to append to an unknown-name error, or an empty string.

    >>> replacement_hint("apoc.coll.reverse")
    '. Instead, use reverse(list)'
    """
    found = (
        replacement
        for pattern, replacement in _REPLACEMENTS.items()
        if fnmatchcase(name.lower(), pattern)
    )
    return next((f". Instead, use {replacement}" for replacement in found), "")

"""The SHOW commands. Each is a query that returns the columns to show."""

from __future__ import annotations

from dataclasses import dataclass

from samyama.cypher.procedures.accounts import VIEWS
from samyama.cypher.procedures.signature import Field, Procedure

__all__ = ["KINDS", "SHOWN", "Shown", "split_words"]

#: Words that can stand before the thing to show, with the types that each selects. An empty list
#: selects everything.
KINDS = {
    "RANGE": ["RANGE"],
    "TEXT": ["TEXT"],
    "POINT": ["POINT"],
    "LOOKUP": ["LOOKUP"],
    "FULLTEXT": ["FULLTEXT"],
    "VECTOR": ["VECTOR"],
    "UNIQUE": ["UNIQUE"],
    "UNIQUENESS": ["UNIQUE"],
    "KEY": ["KEY"],
    "NODE": ["NODE"],
    "RELATIONSHIP": ["RELATIONSHIP"],
    "REL": ["RELATIONSHIP"],
    "EXISTENCE": ["EXISTENCE"],
    "EXIST": ["EXISTENCE"],
    "TYPE": ["PROPERTY_TYPE"],
    "PROPERTY": [],
    "ALL": [],
    "BUILT": [],
    "IN": [],
    "USER": [],
    "DEFINED": [],
    "CURRENT": [],
    "DEFAULT": ["DEFAULT"],
    "HOME": ["HOME"],
    "BTREE": ["RANGE"],
}


_ARGUMENTS = (Field("names", "LIST<ANY>"), Field("kinds", "LIST<STRING>"))


@dataclass(frozen=True, slots=True)
class Shown:
    """What a SHOW command shows.

    ``columns`` holds all columns in order. Without YIELD only the first ``default`` of them are
    shown. ``body`` is the query that returns the columns. It can use two variables: ``names``, the
    list of names after the command, and ``kinds``, the words before the thing to show.

    ``static`` is set if a table of :mod:`samyama.cypher.procedures.tables` takes the place of the
    query.
    """

    columns: tuple[str, ...]
    default: int
    body: str
    static: str | None = None

    @property
    def procedure(self) -> Procedure:
        """The variables that the query gets, and the columns that it returns."""
        return Procedure("SHOW", _ARGUMENTS, tuple(Field(name, "ANY") for name in self.columns), "")


INDEX_COLUMNS = (
    "id name state populationPercent type entityType labelsOrTypes properties indexProvider owningConstraint lastRead "
    "readCount trackedSince options failureMessage createStatement"
).split()
CONSTRAINT_COLUMNS = (
    "id name type entityType labelsOrTypes properties ownedIndex propertyType options createStatement"
).split()

_INDEXES = f"""
CALL samyama.show.indexes() YIELD {", ".join(INDEX_COLUMNS)}
WITH * WHERE size(kinds) = 0 OR type IN kinds
RETURN {", ".join(INDEX_COLUMNS)} ORDER BY name
"""

_CONSTRAINTS = f"""
CALL samyama.show.constraints() YIELD {", ".join(CONSTRAINT_COLUMNS)}
WITH * WHERE all(kind IN kinds WHERE type CONTAINS kind)
RETURN {", ".join(CONSTRAINT_COLUMNS)} ORDER BY name
"""

_DATABASES = """
CALL samyama.databases() YIELD name, type, access, aliases AS others, address, serverId, role, writer, requestedStatus,
  currentStatus, statusMessage, databaseId, primaries, secondaries, createdMillis, changedMillis, lag
CALL () { CALL samyama.show.users(true) YIELD home RETURN coalesce(head(collect(home)), 'neo4j') AS ownHome }
WITH *, name = 'neo4j' AS isDefault, name = ownHome AS isHome, requestedStatus = 'offline' AS isStopped
WHERE CASE WHEN 'HOME' IN kinds THEN isHome WHEN 'DEFAULT' IN kinds THEN isDefault
  ELSE size(names) = 0 OR name IN [one IN names | toLower(one)] END
WITH *, CASE WHEN changedMillis IS NOT NULL THEN toString(datetime.fromEpochMillis(changedMillis)) END AS changed
RETURN name, type, CASE type WHEN 'composite' THEN [] ELSE others END AS aliases, access, address, role, writer,
  requestedStatus, currentStatus, statusMessage, isDefault AS default, isHome AS home,
  CASE type WHEN 'composite' THEN others ELSE [] END AS constituents, databaseId AS databaseID, toString(serverId) AS serverID,
  primaries AS requestedPrimariesCount, secondaries AS requestedSecondariesCount,
  CASE WHEN createdMillis IS NOT NULL THEN toString(datetime.fromEpochMillis(createdMillis)) END AS creationTime,
  CASE WHEN NOT isStopped THEN changed END AS lastStartTime, CASE WHEN isStopped THEN changed END AS lastStopTime,
  null AS store, null AS lastCommittedTxn, lag AS replicationLag, {} AS options
ORDER BY name, address
"""

_ALIASES = """
CALL samyama.aliases() YIELD name, composite, database, properties
WITH * WHERE size(names) = 0 OR name IN [one IN names | toLower(one)]
RETURN name, composite, database, 'local' AS location, null AS url, null AS user, null AS driver, properties
ORDER BY name
"""

_TRANSACTIONS = """
CALL samyama.transactions() YIELD transactionId, connectionId, clientAddress, username, currentQuery, currentQueryId,
  startMillis, status, elapsedMillis, metaData
WITH * WHERE size(names) = 0 OR transactionId IN names
RETURN split(transactionId, '-transaction-')[0] AS database, transactionId, currentQueryId, connectionId, clientAddress, username, currentQuery,
  toString(datetime.fromEpochMillis(startMillis)) AS startTime, status,
  duration({milliseconds: elapsedMillis}) AS elapsedTime, metaData, '' AS outerTransactionId, {} AS parameters
ORDER BY startTime, transactionId
"""

_TERMINATED = """
CALL samyama.terminate(names) YIELD transactionId, username, message RETURN transactionId, username, message
"""

_SETTINGS = """
CALL samyama.settings() YIELD name, value
WITH * WHERE size(names) = 0 OR name IN names
RETURN name, value, false AS isDynamic, null AS defaultValue, '' AS description, value AS startupValue,
  null AS isExplicitlySet, null AS validValues, false AS isDeprecated
ORDER BY name
"""

_SERVERS = """
CALL samyama.databases() YIELD serverId, name AS database
WITH serverId, collect(DISTINCT database) AS hosting
CALL samyama.cluster() YIELD id, bolt, http, role
WITH * WHERE id = serverId
RETURN toString(id) AS name, bolt AS address, 'Enabled' AS state,
  CASE role WHEN 'leader' THEN 'Available' ELSE 'Unknown' END AS health, hosting,
  http AS httpAddress, role
ORDER BY name
"""

_FUNCTION_COLUMNS = (
    "name",
    "category",
    "description",
    "signature",
    "isBuiltIn",
    "argumentDescription",
    "returnDescription",
    "aggregating",
    "rolesExecution",
    "rolesBoostedExecution",
    "isDeprecated",
    "deprecatedBy",
)
_PROCEDURE_COLUMNS = (
    "name",
    "description",
    "mode",
    "worksOnSystem",
    "signature",
    "argumentDescription",
    "returnDescription",
    "admin",
    "rolesExecution",
    "rolesBoostedExecution",
    "isDeprecated",
    "deprecatedBy",
    "option",
)


def _columns(text: str) -> tuple[str, ...]:
    return tuple(text.split())


#: The commands by the thing they show, in the singular: INDEX for ``SHOW RANGE INDEXES``.
SHOWN: dict[str, Shown] = {
    "INDEX": Shown(tuple(INDEX_COLUMNS), 12, _INDEXES),
    "CONSTRAINT": Shown(tuple(CONSTRAINT_COLUMNS), 8, _CONSTRAINTS),
    "FUNCTION": Shown(_FUNCTION_COLUMNS, 3, "", "functions"),
    "PROCEDURE": Shown(_PROCEDURE_COLUMNS, 4, "", "procedures"),
    "DATABASE": Shown(
        _columns(
            "name type aliases access address role writer requestedStatus currentStatus statusMessage default home "
            "constituents databaseID serverID requestedPrimariesCount requestedSecondariesCount creationTime lastStartTime "
            "lastStopTime store lastCommittedTxn replicationLag options"
        ),
        13,
        _DATABASES,
    ),
    "ALIAS": Shown(
        _columns("name composite database location url user driver properties"), 6, _ALIASES
    ),
    "TRANSACTION": Shown(
        _columns(
            "database transactionId currentQueryId connectionId clientAddress username currentQuery startTime status "
            "elapsedTime metaData outerTransactionId parameters"
        ),
        10,
        _TRANSACTIONS,
    ),
    "SETTING": Shown(
        _columns(
            "name value isDynamic defaultValue description startupValue isExplicitlySet validValues isDeprecated"
        ),
        5,
        _SETTINGS,
    ),
    "TERMINATED": Shown(_columns("transactionId username message"), 3, _TERMINATED),
    "SERVER": Shown(_columns("name address state health hosting httpAddress role"), 5, _SERVERS),
    **{
        name: Shown(_columns(columns), default, body)
        for name, (columns, default, body) in VIEWS.items()
    },
}


def split_words(what: str) -> tuple[list[str], str | None]:
    """Splits the words after SHOW into those before the thing to show, and the thing itself.

    The thing is the last word that names one. The words after it are ignored, as in
    ``SHOW FUNCTIONS EXECUTABLE BY ...``. It is None if no word names a thing.
    """
    words = what.split()
    for at in range(len(words) - 1, -1, -1):
        singular = {"INDEXES": "INDEX", "PRIVILEGES": "PRIVILEGE", "ALIASES": "ALIAS"}.get(
            words[at], words[at].removesuffix("S")
        )
        if singular in SHOWN:
            return words[:at], singular
    return words, None

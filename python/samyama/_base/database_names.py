"""The built-in databases, and the rules for naming others."""

import re

__all__ = ["DEFAULT_DATABASE", "SYSTEM_DATABASE", "name_error"]

#: The database that a new cluster has.
DEFAULT_DATABASE = "neo4j"
#: The database that holds the catalog: databases, aliases, users, roles and privileges.
SYSTEM_DATABASE = "system"


def name_error(name: str) -> str | None:
    """Return why a lowercase name is invalid for a database or alias, if it is. The rules are Neo4j's."""
    if not 3 <= len(name) <= 63:
        return "A name must have from 3 to 63 characters."
    if not re.fullmatch("[a-z][a-z0-9.-]*", name):
        return "A name must consist of ASCII letters, numbers, dots and dashes, and begin with a letter."
    if name.startswith(SYSTEM_DATABASE):
        return "Names that begin with `system` are reserved."
    return None

"""Recognises statements that set a password, including those that do not parse.

``console/src/query/history.ts`` has the same patterns. ``console/tests/secrets.json`` tests both.
"""

import re

__all__ = ["may_set_password"]

#: Such a statement matches several of these, so that a typo does not defeat them all. ``p[adorsw]{5,8}`` is PASSWORD
#: with letters omitted, doubled or transposed.
_PATTERNS = re.compile(
    r"""
      \b(?:CREATE|REPLACE|ALTER|ALTER\s+CURRENT)\s+USER\b(?!\s*=|\s+ON\s+DBMS)
    | \bSET\s+(?:\w+\s+)?p[adorsw]{5,8}\b(?!\s*[.:]|\s+ON\s+DBMS)
    | \bSET(?:\s+\w+){1,3}\s*['"‘“]
    | \bp[adorsw]{5,8}\s+(?:FROM\s+)?['"‘“]
    """,
    re.IGNORECASE | re.VERBOSE,
)


def may_set_password(text: str) -> bool:
    """Returns whether the text looks like a command with a password.

    >>> may_set_password("CRATE USER ada SET PASWORD 'secret"), may_set_password("RETURN n.password")
    (True, False)
    """
    return _PATTERNS.search(text) is not None

"""Parses GRANT, DENY and REVOKE, of privileges and of roles.

A privilege on several labels or databases becomes several rows, as SHOW PRIVILEGES shows them.
"""

from bisect import bisect_left
from itertools import product
from operator import sub

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.lexer import EOF, NAME, OPERATOR, PARAMETER, QUOTED
from samyama._cypher.parser.clauses import Clauses
from samyama._cypher.privileges import Privilege, find

__all__ = ["Privileges"]

#: The maximum number of words that name a privilege: EXECUTE BOOSTED USER DEFINED FUNCTIONS.
WORDS_MAX = 5
#: A command expands to the cross product of its lists. These limit the number of rows and their total name length.
COMBINATIONS_MAX = 10_000
COMBINED_CHARACTERS_MAX = 4 << 20
#: The segment kinds for each element keyword.
ELEMENTS = {
    "ELEMENT": ("NODE", "RELATIONSHIP"),
    "NODE": ("NODE",),
    "RELATIONSHIP": ("RELATIONSHIP",),
}
#: The resource for privileges on a whole graph or on all data. The default is ``database``.
RESOURCES = {"GRAPH": "graph", "DATA": "all_data"}
#: The fields ``segment``, ``pattern`` and ``user`` of a row.
Segment = tuple[str, str, ast.Expr | None]


class Privileges(Clauses):
    def account_name(self, what: str) -> ast.Expr:
        """Parses the name of a user, role or database, which can be a parameter."""
        start = self.start()
        if self.kinds[self.at] == PARAMETER:
            return self.atom()
        name = self.expect_name(f"{what} or a parameter")
        return ast.Literal(start, self.end(), name)

    def account_names(self, what: str) -> list[ast.Expr]:
        return self.comma_separated(lambda: self.account_name(what))

    def database_name(self) -> ast.Expr:
        """Parses the name of a database. Such names are not case-sensitive."""
        name = self.account_name("the name of a database")
        if isinstance(name, ast.Literal):
            parts = [str(name.value)]
            while self.accept_op("."):
                parts.append(self.expect_name("the name of a database"))
            name.value, name.end = ".".join(parts).lower(), self.end()
            if name.value == "*":
                self.fail("A database cannot have the name `*`", e.BAD_NAME, name.start)
        return name

    def change_privileges(self) -> ast.Command:
        """Parses a whole GRANT, DENY or REVOKE."""
        start, word = self.start(), self.uppers[self.at]
        self.at += 1
        if word != "DENY" and self._begins_roles():
            self.at += 1
            roles = self.account_names("the name of a role")
            self.expect_word("FROM" if word == "REVOKE" else "TO")
            users = self.account_names("the name of a user")
            self._check_combinations(start, len(roles) * len(users))
            return ast.AssignRoles(start, self.end(), roles, users, word == "REVOKE")
        if self.is_word("IMMUTABLE"):
            self.fail("IMMUTABLE privileges are not supported", e.NOT_SUPPORTED)
        change = word.lower()
        if word == "REVOKE" and (self.is_word("GRANT") or self.is_word("DENY")):
            change += f"_{self.uppers[self.at].lower()}"
            self.at += 1
        rows = self._rows()
        self.expect_word("FROM" if word == "REVOKE" else "TO")
        end, roles = self.end(), self.account_names("the name of a role")
        self._check_combinations(start, len(rows) * len(roles))
        return ast.ChangePrivileges(start, end, change, rows, roles)

    def _check_combinations(self, start: int, count: int) -> None:
        span = slice(bisect_left(self.starts, start), self.at)
        longest = max(map(sub, self.ends[span], self.starts[span], strict=True))
        count_max = min(COMBINATIONS_MAX, COMBINED_CHARACTERS_MAX // longest)
        if count > count_max:
            message = f"This command has {count} combinations of names, and the limit is {count_max}; split it"
            self.fail(message, e.TOO_MANY_COMBINATIONS, start)

    def _begins_roles(self) -> bool:
        """Returns whether names of roles follow, and not the privilege ROLE MANAGEMENT."""
        is_role = self.is_word("ROLE") or self.is_word("ROLES")
        return is_role and not self.is_words("ROLE", "MANAGEMENT", "ON")

    # --------------------------------------------------------------------------------------------- one privilege

    def _rows(self) -> list[ast.PrivilegeRow]:
        """Parses a privilege and its target, up to TO or FROM."""
        start = self.start()
        found = self._privilege()
        argument_kind = found[0].argument_kinds
        resource, parts = None, None
        segments: list[Segment] = [("database", "*", None)]
        if "properties" in argument_kind:
            self.expect_op("{")
            resource, parts = "property", self._names_or_all("a property key")
            self.expect_op("}")
        elif "labels" in argument_kind:
            resource, parts = "label", self._names_or_all("a label")
        elif "users" in argument_kind:
            segments = self._users()
        elif argument_kind and argument_kind <= {"PROCEDURE", "FUNCTION", "SETTING"}:
            globs = self.comma_separated(self._glob)
            segments = [(kind, name, None) for kind in argument_kind for name in globs]
        self.expect_word("ON")
        graph = "HOME" if self.is_word("HOME") else "*"
        privilege, databases = self._target(found)
        if privilege.on == "GRAPH":
            segments = self._elements_of(privilege)
        resource = resource or RESOURCES.get(privilege.on, "database")
        parts = parts or ["*"]
        self._check_combinations(start, len(databases) * len(parts) * len(segments))
        return [
            ast.PrivilegeRow(
                start, self.end(), privilege.action, resource, part, graph, database, *segment
            )
            for database, part, segment in product(databases, parts, segments)
        ]

    def _privilege(self) -> list[Privilege]:
        """Parses a privilege's keywords and returns all candidates."""
        words: list[str] = []
        while len(words) < WORDS_MAX and self.kinds[self.at + len(words)] == NAME:
            words.append(self.uppers[self.at + len(words)])
        count, found = find(" ".join(words))
        if not found:
            self.fail_expected("a privilege such as MATCH {*}, ACCESS or CREATE USER")
        self.at += count
        return found

    def _names_or_all(self, what: str) -> list[str] | None:
        """Parses ``*`` or names. Returns None for ``*``."""
        if self.accept_op("*"):
            return None
        names = [self.expect_name(f"{what} or '*'")]
        while self.accept_op(","):
            names.append(self.expect_name(what))
        if "*" in names:
            self.fail("A privilege cannot apply to the name `*`", e.BAD_NAME)
        return names

    def _users(self) -> list[Segment]:
        """Parses ``(*)`` or ``(user, ...)``. The default is all users."""
        segments: list[Segment] = [("USER", "*", None)]
        if not self.accept_op("("):
            return segments
        if not self.accept_op("*"):
            segments = [
                ("USER", "", user) for user in self.account_names("the name of a user or '*'")
            ]
        self.expect_op(")")
        return segments

    def _glob(self) -> str:
        """Parses a pattern for names, such as ``apoc.*``. It ends at the first blank."""
        parts, first = [], self.at
        while self.kinds[self.at] != EOF and (self.at == first or self.start() == self.end()):
            if self.kinds[self.at] == OPERATOR and self.uppers[self.at] not in (".", "*", "?"):
                break
            is_quoted = self.kinds[self.at] == QUOTED
            text = self.text[self.start() : self.ends[self.at]]
            parts.append(str(self.values[self.at]) if is_quoted else text)
            self.at += 1
        if not parts:
            self.fail_expected("a name or a pattern such as apoc.*")
        return "".join(parts)

    # ------------------------------------------------------------------------------------------- targets

    def _target(self, found: list[Privilege]) -> tuple[Privilege, list[ast.Expr | None]]:
        """Parses the target between ON and the elements. Returns the matching privilege, and the databases."""
        at, is_home = self.start(), self.accept_word("HOME")
        word = self.uppers[self.at].removesuffix("S") if not self.is_word("DBMS") else "DBMS"
        if self.is_word("CIDR"):
            self.fail("LOAD ON CIDR is not supported; write LOAD ON ALL DATA", e.NOT_SUPPORTED)
        if self.is_words("ALL", "DATA"):
            self.at, word = self.at + 1, "DATA"
        privilege = next((candidate for candidate in found if candidate.on == word), None)
        if privilege is None or (is_home and word not in ("GRAPH", "DATABASE")):
            expected = " or ".join(
                f"ON {'ALL ' * (candidate.on == 'DATA')}{candidate.on}" for candidate in found
            )
            self.fail(f"{found[0].words} is a privilege {expected}", at=at)
        self.at += 1
        if is_home or word in ("DBMS", "DATA") or self.accept_op("*"):
            return privilege, [None]
        graphs: list[ast.Expr | None] = self.comma_separated(self.database_name)
        return privilege, graphs

    def _elements_of(self, privilege: Privilege) -> list[Segment]:
        """Parses ELEMENTS, NODES or RELATIONSHIPS with their names. The default is all elements."""
        if "labels" in privilege.argument_kinds:
            return [("NODE", "*", None)]
        kinds, names = ELEMENTS["ELEMENT"], None
        if "entities" in privilege.argument_kinds:
            word = self.uppers[self.at].removesuffix("S")
            if word == "FOR":
                message = "Property-based privileges are not supported"
                self.fail(message, e.NOT_SUPPORTED)
            if word in ELEMENTS:
                self.at += 1
                kinds, names = ELEMENTS[word], self._names_or_all("a label or type")
        return [(kind, name, None) for name in names or ["*"] for kind in kinds]

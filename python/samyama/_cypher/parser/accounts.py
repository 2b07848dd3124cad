"""Parses user and role commands, and SHOW of users, roles and privileges."""

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.lexer import PARAMETER, STRING
from samyama._cypher.parser.privileges import Privileges

__all__ = ["Accounts"]

KINDS = ("USER", "ROLE")


class Accounts(Privileges):
    def account_command(self) -> ast.Command | None:
        """Parses a command that changes users, roles or privileges. Returns None if there is none here."""
        word = self.uppers[self.at]
        if word in ("GRANT", "DENY", "REVOKE"):
            return self.change_privileges()
        if self.is_words("ALTER", "CURRENT", "USER"):
            return self._own_password()
        if word not in ("CREATE", "ALTER", "DROP", "RENAME"):
            return None
        lookahead = 3 if self.is_words("CREATE", "OR", "REPLACE") else 1
        if self.is_words("CREATE", "IMMUTABLE", "ROLE"):
            self.fail("IMMUTABLE roles are not supported", e.NOT_SUPPORTED)
        # `CREATE user = (a)-->(b)` names a path.
        is_named = self.is_name(lookahead + 1) or self.kinds[self.at + lookahead + 1] == PARAMETER
        if self.uppers[self.at + lookahead] not in KINDS or not is_named:
            return None
        start, kind = self.start(), self.uppers[self.at + lookahead].lower()
        self.at += lookahead + 1
        name = self.account_name(f"the name of a {kind}")
        if word == "DROP":
            return ast.DropAccount(start, self.end(), kind, name, self.accept_words("IF", "EXISTS"))
        if word == "RENAME":
            if_exists = self.accept_words("IF", "EXISTS")
            self.expect_word("TO")
            to = self.account_name(f"the new name of the {kind}")
            return ast.RenameAccount(start, self.end(), kind, name, to, if_exists)
        if word == "ALTER" and kind == "role":
            self.fail("ALTER ROLE is not supported; use RENAME ROLE, GRANT and REVOKE", at=start)
        return self._define(start, kind, name, word, is_replaced=lookahead == 3)

    def _mode(self, kind: str, word: str, *, is_replaced: bool) -> str:
        """Parses IF EXISTS or IF NOT EXISTS. Returns the command's mode."""
        at, mode = self.start(), "replace" if is_replaced else word.lower()
        if word == "ALTER":
            return "alter_existing" if self.accept_words("IF", "EXISTS") else mode
        if self.accept_words("IF", "NOT", "EXISTS"):
            if is_replaced:
                message = f"Failed to create the specified {kind}: cannot have both `OR REPLACE` and `IF NOT EXISTS`"
                self.fail(message, at=at)
            mode = "create_missing"
        return mode

    def _define(
        self, start: int, kind: str, name: ast.Expr, word: str, *, is_replaced: bool
    ) -> ast.Command:
        """Parses what follows the name in CREATE USER, ALTER USER and CREATE ROLE."""
        mode = self._mode(kind, word, is_replaced=is_replaced)
        if kind == "role":
            copy_of = None
            if self.accept_words("AS", "COPY", "OF"):
                copy_of = self.account_name("the name of a role")
            return ast.DefineRole(start, self.end(), mode, name, copy_of)
        user = ast.DefineUser(start, 0, mode, name)
        self._settings(user)
        user.end = self.end()
        return user

    # ------------------------------------------------------------------------------------------ settings of a user

    def _settings(self, user: ast.DefineUser) -> None:
        """Parses the clauses with REMOVE and SET."""
        start, is_new = self.start(), not user.mode.startswith("alter")
        while not is_new and self.accept_word("REMOVE"):
            if not self.accept_words("HOME", "DATABASE"):
                self.fail("Only REMOVE HOME DATABASE is supported", e.NOT_SUPPORTED)
            user.removes_home_database = True
        while self.accept_word("SET"):
            if self.is_word("AUTH"):
                self._native_auth(user)
            else:
                self._setting(user)
        if is_new and user.password is None:
            self.fail("A new user needs a password: add SET PASSWORD '...'", at=start)
        if start == self.start():
            self.fail("`ALTER USER` requires at least one clause with SET or REMOVE")

    def _setting(self, user: ast.DefineUser) -> None:
        """Parses one clause after its SET."""
        at = self.start()
        if self.accept_words("PASSWORD", "CHANGE"):
            self._reject_duplicate(user.must_change_password, "SET PASSWORD CHANGE", at)
            user.must_change_password = self._required()
        elif self.accept_word("STATUS"):
            self._reject_duplicate(user.is_suspended, "SET STATUS", at)
            user.is_suspended = self.accept_word("SUSPENDED")
            if not user.is_suspended:
                self.expect_word("ACTIVE")
        elif self.accept_words("HOME", "DATABASE"):
            self._reject_duplicate(user.home_database, "SET HOME DATABASE", at)
            user.home_database = self.database_name()
        elif self.is_word("PASSWORD") or self.is_word("PASSWORD", 1):
            self._reject_duplicate(user.password, "SET PASSWORD", at)
            user.is_encrypted = self.accept_word("ENCRYPTED")
            self.accept_word("PLAINTEXT")
            self.expect_word("PASSWORD")
            user.password = self._password()
            if self.accept_word("CHANGE"):
                self._reject_duplicate(user.must_change_password, "SET PASSWORD CHANGE", at)
                user.must_change_password = self._required()
        else:
            self.fail_expected("PASSWORD, STATUS, HOME DATABASE or AUTH")

    def _native_auth(self, user: ast.DefineUser) -> None:
        """Parses ``AUTH 'native' {SET PASSWORD '...' ...}``."""
        self.expect_word("AUTH")
        self.accept_word("PROVIDER")
        if self.values[self.at] != "native":
            self.fail("Only SET AUTH 'native' is supported", e.NOT_SUPPORTED)
        self.at += 1
        self.expect_op("{")
        while self.accept_word("SET"):
            if not (self.is_word("PASSWORD") or self.is_word("PASSWORD", 1)):
                self.fail_expected("PASSWORD")
            self._setting(user)
        self.expect_op("}")

    def _reject_duplicate(self, before: object, clause: str, at: int) -> None:
        if before is not None:
            self.fail(f"Duplicate `{clause}` clause", at=at)

    def _required(self) -> bool:
        is_required = not self.accept_word("NOT")
        self.expect_word("REQUIRED")
        return is_required

    def _password(self) -> ast.Expr:
        if self.kinds[self.at] not in (STRING, PARAMETER):
            self.fail_expected("a password in quotes or a parameter")
        return self.atom()

    def _own_password(self) -> ast.Command:
        """Parses ``ALTER CURRENT USER SET PASSWORD FROM old TO new``."""
        start = self.start()
        self.at += 3
        self.expect_word("SET", "PASSWORD", "FROM")
        old = self._password()
        self.expect_word("TO")
        new = self._password()
        return ast.SetOwnPassword(start, self.end(), old, new)

    # -------------------------------------------------------------------------------------------------------- SHOW

    def show_accounts(self) -> ast.Show | None:
        """Parses SHOW for users, roles or privileges, up to YIELD or WHERE. Returns None for other targets."""
        start, lookahead = self.start(), 1
        kinds = [
            word for word in ("ALL", "POPULATED", "SUPPORTED", "CURRENT") if self.is_word(word, 1)
        ]
        lookahead += len(kinds)
        target = self.uppers[self.at + lookahead].removesuffix("S")
        if target not in (*KINDS, "PRIVILEGE") or self.is_word("DEFINED", lookahead + 1):
            return None
        if kinds == ["SUPPORTED"]:
            self.fail("SHOW SUPPORTED PRIVILEGES is not supported", e.NOT_SUPPORTED)
        allowed = {"USER": ["CURRENT"], "ROLE": ["ALL", "POPULATED"], "PRIVILEGE": ["ALL"]}[target]
        if any(kind not in allowed for kind in kinds):
            self.fail(f"SHOW {kinds[0]} {target}S does not exist", at=start)
        self.at += lookahead + 1
        names: list[ast.Expr] = []
        if not kinds and target in KINDS:
            names, target = self._grantees(target)
        elif kinds == ["CURRENT"]:
            target = "CURRENT USER"
        if target == "USER" and self.accept_words("WITH", "AUTH"):
            target += " WITH AUTH"
        elif target == "ROLE" and (
            self.accept_words("WITH", "USERS") or self.accept_words("WITH", "USER")
        ):
            target += " WITH USER"
        elif target.endswith("PRIVILEGE") and self.accept_word("AS"):
            kinds = ["REVOKE"] if self.accept_word("REVOKE") else []
            if not self.accept_word("COMMANDS"):
                self.expect_word("COMMAND")
            target += " COMMAND"
        what = self.text[start : self.end()][len("SHOW") :].strip()
        return ast.Show(start, 0, what, None, False, None, [], names, target, kinds)

    def _grantees(self, kind: str) -> tuple[list[ast.Expr], str]:
        """Parses the names before PRIVILEGES. Returns them and the SHOW target."""

        def is_privilege() -> bool:
            return self.accept_word("PRIVILEGES") or self.accept_word("PRIVILEGE")

        if kind == "USER" and is_privilege():
            return [], "OWN PRIVILEGE"
        is_end = any(self.is_word(word) for word in ("YIELD", "WHERE", "RETURN", "WITH"))
        if is_end or not (self.is_name() or self.kinds[self.at] == PARAMETER):
            return [], kind
        names = self.account_names(f"the name of a {kind.lower()}")
        if not is_privilege():
            self.fail_expected("PRIVILEGES")
        return names, f"{kind} PRIVILEGE"

"""Parses database and alias commands, and SHOW ALIASES."""

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.lexer import EOF, INTEGER, PARAMETER
from samyama._cypher.parser.accounts import Accounts

__all__ = ["Databases"]

#: Both versions accept the syntax that Cypher 25 added, and the syntax that it removed.
VERSIONS = ("5", "25")
#: The default timeout of WAIT, in seconds.
WAIT_SECONDS = 300
#: The OPTIONS of a database, each with its field of the command. ``samyama import`` and ``restore`` write a seed.
OPTIONS = {
    "txLogEnrichment": "capture_mode",
    "defaultIsolation": "default_isolation",
    "copyOf": "copy_of",
    "asOf": "as_of",
    "seed": "seed",
    "seedMemoryBytes": "seed_memory_bytes",
    "uuid": "uuid",
    "abandons": "abandons",
}
#: The options that are only valid together with another one.
_PREREQUISITES = {"uuid": "seed", "seedMemoryBytes": "seed", "abandons": "seed", "asOf": "copyOf"}
#: The options that ALTER DATABASE can change, with the values that REMOVE OPTION restores.
_DEFAULTS = {"txLogEnrichment": "OFF", "defaultIsolation": "serializable"}


class Databases(Accounts):
    def database_command(self) -> ast.Command | None:
        """Parses a command that changes databases or aliases. Returns None if there is none here."""
        word, start = self.uppers[self.at], self.start()
        if word not in ("CREATE", "DROP", "ALTER", "START", "STOP"):
            return None
        lookahead = 3 if self.is_words("CREATE", "OR", "REPLACE") else 1
        is_composite = self.uppers[self.at + lookahead] == "COMPOSITE"
        kind = self.uppers[self.at + lookahead + is_composite]
        is_named = (
            self.is_name(lookahead + is_composite + 1)
            or self.kinds[self.at + lookahead + is_composite + 1] == PARAMETER
        )
        # `CREATE database = (a)-->(b)` names a path.
        if kind not in ("DATABASE", "ALIAS") or not is_named:
            return None
        if is_composite and (kind == "ALIAS" or word in ("ALTER", "START", "STOP")):
            message = "A composite database can only be created or dropped"
            self.fail(message, at=start)
        self.at += lookahead + is_composite + 1
        if kind == "ALIAS":
            return self._alias(start, word, is_replaced=lookahead == 3)
        name = self.database_name()
        if word in ("START", "STOP"):
            return ast.RunDatabase(start, self.end(), name, word == "STOP", self._wait())
        if word == "DROP":
            return self._drop_database(start, name, is_composite=is_composite)
        mode = self._mode("database", word, is_replaced=lookahead == 3)
        return self._define_database(start, mode, name, is_composite=is_composite)

    def _define_database(
        self, start: int, mode: str, name: ast.Expr, *, is_composite: bool
    ) -> ast.Command:
        command = ast.DefineDatabase(start, 0, mode, name, is_composite)
        at, is_altered = self.start(), mode.startswith("alter")
        while True:
            if is_altered and self.accept_words("REMOVE", "OPTION"):
                self._altered_option(command, is_removed=True)
                continue
            if is_altered and not self.accept_word("SET"):
                break
            if self.accept_word("TOPOLOGY"):
                self._topology(command)
            elif self.accept_words("DEFAULT", "LANGUAGE"):
                self.expect_word("CYPHER")
                command.default_language = f"CYPHER {self.version()}"
            elif is_altered and self.accept_word("ACCESS"):
                self.expect_word("READ")
                command.is_read_only = self.accept_word("ONLY")
                if not command.is_read_only:
                    self.expect_word("WRITE")
            elif is_altered and self.accept_word("OPTION"):
                self._altered_option(command, is_removed=False)
            elif is_altered:
                self.fail_expected("ACCESS, DEFAULT LANGUAGE, OPTION or TOPOLOGY")
            else:
                break
        if is_altered and self.start() == at:
            self.fail("`ALTER DATABASE` requires at least one clause with SET")
        if self.accept_word("OPTIONS"):
            self._database_options(command, at)
        # A copy exists only in memory at first.
        command.wait_seconds = self._wait(by_default=command.copy_of is not None)
        command.end = self.end()
        return command

    def version(self) -> str:
        """Parses the number after CYPHER."""
        version = str(self.values[self.at]) if self.kinds[self.at] == INTEGER else ""
        if version not in VERSIONS:
            self.fail(f"The Cypher version must be {' or '.join(VERSIONS)}", e.BAD_OPTION)
        self.at += 1
        return version

    def _altered_option(self, command: ast.DefineDatabase, *, is_removed: bool) -> None:
        """Parses what follows SET OPTION or REMOVE OPTION."""
        at = self.start()
        name = next((name for name in _DEFAULTS if self.accept_word(name.upper())), None)
        if name is None:
            self.fail(
                f"Only the options {' and '.join(_DEFAULTS)} can be changed", e.NOT_SUPPORTED, at
            )
        if getattr(command, OPTIONS[name]) is not None:
            self.fail(f"The option {name} is given twice", at=at)
        value = ast.Literal(at, at, _DEFAULTS[name]) if is_removed else self.atom()
        setattr(command, OPTIONS[name], value)

    def _database_options(self, command: ast.DefineDatabase, at: int) -> None:
        options = self.atom()
        if not isinstance(options, ast.MapLiteral) or not set(options.keys) <= OPTIONS.keys():
            message = (
                f"OPTIONS of a database are not supported, except a map with {', '.join(OPTIONS)}"
            )
            self.fail(message, e.NOT_SUPPORTED, at)
        keys = set(options.keys)
        if keys and (command.is_composite or command.mode.startswith("alter")):
            self.fail("Only CREATE DATABASE has OPTIONS", at=at)
        if keys & {"seed", "copyOf"} and command.mode != "create":
            self.fail("Only a plain CREATE DATABASE can have a seed, or be a copy", at=at)
        if {"seed", "copyOf"} <= keys or len(keys) < len(options.keys):
            self.fail(
                "Options cannot be repeated, and a seed cannot be combined with copyOf", at=at
            )
        for key, needed in _PREREQUISITES.items():
            if key in keys and needed not in keys:
                self.fail(f"The option {key} needs {needed}", e.NOT_SUPPORTED, at)
        for key, value in zip(options.keys, options.values, strict=True):
            if not isinstance(value, ast.Literal | ast.Parameter):
                self.fail(f"The option {key} must be a literal or a parameter", at=at)
            setattr(command, OPTIONS[key], value)

    def _topology(self, command: ast.DefineDatabase) -> None:
        """Parses ``3 PRIMARIES 1 SECONDARY``, in any order."""
        for _ in range(2):
            if self.is_name() or self.kinds[self.at] == EOF:
                break
            count = self.atom()
            if self.accept_word("PRIMARIES") or self.accept_word("PRIMARY"):
                command.primaries = count
            elif self.accept_word("SECONDARIES") or self.accept_word("SECONDARY"):
                command.secondaries = count
            else:
                self.fail_expected("PRIMARIES or SECONDARIES")
        if command.primaries is None:
            self.fail("A TOPOLOGY needs a number of PRIMARIES")

    def _drop_database(self, start: int, name: ast.Expr, *, is_composite: bool) -> ast.Command:
        if_exists = self.accept_words("IF", "EXISTS")
        drops_aliases = False
        if self.accept_word("CASCADE"):
            drops_aliases = True
            if not self.accept_word("ALIASES"):
                self.expect_word("ALIAS")
        else:
            self.accept_word("RESTRICT")
        if self.is_words("DUMP", "DATA"):
            message = "DUMP DATA is not supported: take a backup with `samyama backup` first"
            self.fail(message, e.NOT_SUPPORTED)
        self.accept_words("DESTROY", "DATA")
        wait = self._wait()
        return ast.DropDatabase(
            start, self.end(), name, if_exists, is_composite, drops_aliases, wait
        )

    def _wait(self, *, by_default: bool = False) -> ast.Expr | None:
        """Parses WAIT or NOWAIT. Returns the timeout, in seconds."""
        if self.accept_word("NOWAIT") or not (self.accept_word("WAIT") or by_default):
            return None
        start = self.start()
        if self.kinds[self.at] == EOF or self.is_op(";"):
            return ast.Literal(start, start, WAIT_SECONDS)
        seconds = self.atom()
        any(self.accept_word(word) for word in ("SECONDS", "SECOND", "SEC"))
        return seconds

    def _alias(self, start: int, word: str, *, is_replaced: bool) -> ast.Command:
        name = self.database_name()
        if word == "DROP":
            if_exists = self.accept_words("IF", "EXISTS")
            self.expect_word("FOR", "DATABASE")
            return ast.DropAlias(start, self.end(), name, if_exists)
        mode = self._mode("database alias", word, is_replaced=is_replaced)
        target = properties = None
        if word == "ALTER":
            self.expect_word("SET", "DATABASE")
            if not self.is_word("PROPERTIES"):
                self.expect_word("TARGET")
                target = self.database_name()
        else:
            self.expect_word("FOR", "DATABASE")
            target = self.database_name()
        if self.is_word("AT"):
            self.fail("Aliases for databases of other clusters are not supported", e.NOT_SUPPORTED)
        if self.accept_word("PROPERTIES"):
            properties = self.atom()
        return ast.DefineAlias(start, self.end(), mode, name, target, properties)

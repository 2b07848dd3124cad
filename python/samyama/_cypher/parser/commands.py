"""Parses index and constraint commands, and SHOW and TERMINATE."""

import re

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.lexer import EOF, PARAMETER
from samyama._cypher.parser.databases import Databases
from samyama._cypher.procedures.show import KINDS, SHOW_COMMANDS, SYSTEM_COMMANDS, show_target

__all__ = ["Commands"]

INDEX_KINDS = ("RANGE", "TEXT", "POINT", "LOOKUP", "FULLTEXT", "VECTOR", "BTREE")


class Commands(Databases):
    def command(self) -> ast.Command | None:
        """Parses a command. Returns None if the statement is a query."""
        if self.is_word("CREATE") and not self.is_op("(", 1):
            kind = self.uppers[self.at + 1]
            if kind == "INDEX" or (kind in INDEX_KINDS and self.is_word("INDEX", 2)):
                return self._create_index()
            if kind == "CONSTRAINT":
                return self._create_constraint()
        if self.is_word("DROP") and (self.is_word("INDEX", 1) or self.is_word("CONSTRAINT", 1)):
            return self._drop()
        self._reject_server_commands()
        command = self.database_command() or self.account_command()
        if command is not None:
            return command
        first = self.at
        if (show := self._show_or_terminate()) is None:
            return None
        while (clause := self.clause()) is not None:
            show.tail.append(clause)
        show.end = self.end()
        is_composed = self.uppers[self.at] in ("UNION", "NEXT") or not all(
            isinstance(clause, ast.Projection) for clause in show.tail
        )
        if is_composed and show.target not in SYSTEM_COMMANDS:
            self.at = first
            return None
        return show

    def clause(self) -> ast.Clause | None:
        if (show := self._show_or_terminate()) is None:
            return super().clause()
        if show.target in SYSTEM_COMMANDS:
            self.fail(
                f"SHOW {show.what} reads the database `system`, and must begin its statement",
                e.NOT_SUPPORTED,
                show.start,
            )
        if show.yields is None:
            self.fail(
                "SHOW and TERMINATE need YIELD when they are combined with other clauses",
                at=show.start,
            )
        return ast.ShowClause(show.start, show.end, show)

    def _show_or_terminate(self) -> ast.Show | None:
        if self.is_word("SHOW"):
            shown = self.show_accounts()
            return self._show() if shown is None else self._finish_show(shown)
        return self._terminate() if self.is_word("TERMINATE") else None

    def _reject_server_commands(self) -> None:
        word = self.uppers[self.at]
        is_server_command = word in ("DROP", "ALTER", "ENABLE", "RENAME") and self.is_word(
            "SERVER", 1
        )
        if is_server_command or word in ("DEALLOCATE", "REALLOCATE"):
            what = f"{word} SERVER" if is_server_command else word
            message = f"{what} is not supported: use `samyama cluster add`, `replace` and `remove`"
            self.fail(message, e.NOT_SUPPORTED)

    def _create_index(self) -> ast.Command:
        start = self.start()
        self.at += 1
        kind = "RANGE"
        if self.uppers[self.at] in INDEX_KINDS:
            kind = self.uppers[self.at]
            self.at += 1
        self.expect_word("INDEX")
        name, if_not_exists = self._name_and_condition()
        if name is None and self.is_word("ON") and self.is_op(":", 1):
            return self._index_on(start)
        self.expect_word("FOR")
        kind = "range" if kind == "BTREE" else kind.lower()
        entity, variable, labels = self._element(bare=kind == "lookup")
        self.expect_word("ON")
        if kind == "lookup":
            self._lookup_target(entity, variable)
            keys: list[str] = []
        elif kind == "fulltext":
            self.expect_word("EACH")
            keys = self._keys(variable, "[", "]")
        else:
            keys = self._keys(variable)
        if kind == "vector" and self.accept_word("WITH"):
            # SEARCH can filter by every property, so the index needs no list of them.
            self._keys(variable, "[", "]")
        if len(labels) > 1 and kind != "fulltext":
            self.fail("Only a full-text index covers several labels or types", at=start)
        options = self._options()
        label = labels[0] if labels else ""
        index = ast.CreateIndex(
            start, self.end(), name, kind, entity, label, keys, if_not_exists, labels[1:], options
        )
        index.name_from = self.name_from
        return index

    def _index_on(self, start: int) -> ast.CreateIndex:
        """Parses ``ON :Label(key, ...)``, the form before Neo4j 5."""
        self.expect_word("ON")
        self.expect_op(":")
        label = self.expect_name("a label")
        self.expect_op("(")
        keys = self.comma_separated(lambda: self.expect_name("a property key"))
        self.expect_op(")")
        return ast.CreateIndex(start, self.end(), None, "range", "node", label, keys, False)

    def _options(self) -> ast.Expr | None:
        if not self.accept_word("OPTIONS"):
            return None
        if self.kinds[self.at] == PARAMETER:
            return self.expression()
        return self.map_literal()

    def _lookup_target(self, entity: str, variable: str) -> None:
        """Parses ``EACH labels(n)`` or ``EACH type(r)``."""
        self.expect_word("EACH")
        self.expect_word("LABELS" if entity == "node" else "TYPE")
        self.expect_op("(")
        if self.expect_name("a variable") != variable:
            self.fail(f"Only `{variable}` is allowed here", e.UNDEFINED_VARIABLE)
        self.expect_op(")")

    def _name_and_condition(self) -> tuple[str | None, bool]:
        """Parses an optional name, and returns it with whether ``IF NOT EXISTS`` follows.

        If the name is a parameter, the name is None and the parameter is stored in ``name_from``.
        """
        name = None
        self.name_from: ast.Expr | None = None
        if self.kinds[self.at] == PARAMETER:
            self.name_from = self.expression()
        elif (
            self.is_name()
            and not self.is_words("IF", "NOT")
            and not self.is_word("FOR")
            and not self.is_word("ON")
        ):
            name = self.expect_name()
        return name, self.accept_words("IF", "NOT", "EXISTS")

    def _element(self, *, bare: bool = False) -> tuple[str, str, list[str]]:
        """Parses ``(n:Label|Other)`` or ``()-[r:TYPE|OTHER]-()``; with ``bare``, without labels or types.

        Returns ``node`` or ``relationship``, the variable, and the labels or types.
        """
        self.expect_op("(")
        if self.accept_op(")"):
            self.accept_op("<")
            self.expect_op("-")
            self.expect_op("[")
            variable = self.expect_name("a variable")
            labels = [] if bare else self._labels("a type")
            self.expect_op("]")
            self.expect_op("-")
            self.accept_op(">")
            self.expect_op("(")
            self.expect_op(")")
            return "relationship", variable, labels
        variable = self.expect_name("a variable")
        labels = [] if bare else self._labels("a label")
        self.expect_op(")")
        return "node", variable, labels

    def _labels(self, what: str) -> list[str]:
        self.expect_op(":")
        labels = [self.expect_name(what)]
        while self.accept_op("|"):
            self.accept_op(":")
            labels.append(self.expect_name(what))
        return labels

    def _keys(self, variable: str, opening: str = "(", closing: str = ")") -> list[str]:
        """Parses properties of the variable, such as ``(n.a, n.b)``, and returns their keys."""
        parenthesized = self.accept_op(opening)
        keys = []
        while True:
            start = self.start()
            if self.expect_name("a variable") != variable:
                self.fail(
                    f"Only properties of `{variable}` are allowed here", e.UNDEFINED_VARIABLE, start
                )
            self.expect_op(".")
            keys.append(self.expect_name("a property key"))
            if not (parenthesized and self.accept_op(",")):
                break
        if parenthesized:
            self.expect_op(closing)
        return keys

    def _create_constraint(self) -> ast.CreateConstraint:
        start = self.start()
        self.at += 2
        name, if_not_exists = self._name_and_condition()
        if not self.accept_word("FOR"):
            self.expect_word("ON")
        entity, variable, labels = self._element()
        if len(labels) > 1:
            self.fail("A constraint applies to exactly one label or type", at=start)
        if not self.accept_word("REQUIRE"):
            self.expect_word("ASSERT")
        kind, value_type = "exists", None
        if self.is_word("EXISTS") and self.is_op("(", 1):
            # `ASSERT exists(n.key)` is the form before Neo4j 5.
            self.at += 1
            keys = self._keys(variable)
        else:
            keys = self._keys(variable)
            self.expect_word("IS")
            kind, value_type = self._constraint_kind(entity)
        if kind in ("exists", "type") and len(keys) > 1:
            self.fail("A constraint of this kind applies to exactly one property", at=start)
        self._options()
        return ast.CreateConstraint(
            start,
            self.end(),
            name,
            kind,
            entity,
            labels[0],
            keys,
            if_not_exists,
            value_type,
            self.name_from,
        )

    def _constraint_kind(self, entity: str) -> tuple[str, str | None]:
        """Parses what follows IS. Returns the kind of the constraint, and the type if it requires one."""
        if self.accept_words("NOT", "NULL"):
            return "exists", None
        if self.accept_op("::") or self.accept_word("TYPED"):
            return "type", self.type_text()
        for word, entity_kind in (
            ("NODE", "node"),
            ("RELATIONSHIP", "relationship"),
            ("REL", "relationship"),
        ):
            if self.is_word(word) and entity_kind != entity:
                self.fail(
                    f"This constraint applies to a {entity}: write {entity.upper()} instead of {word}"
                )
            self.accept_word(word)
        if self.accept_word("KEY"):
            return "key", None
        self.expect_word("UNIQUE")
        return "unique", None

    def _drop(self) -> ast.Command:
        start = self.start()
        self.at += 1
        what = self.uppers[self.at].lower()
        if self.is_word("ON", 1) and (self.is_op(":", 2) or self.is_op("(", 2)):
            described = self._drop_target(what)
            return ast.Drop(start, self.end(), what, "", False, None, described)
        self.at += 1
        name, name_from = "", None
        if self.kinds[self.at] == PARAMETER:
            name_from = self.expression()
        else:
            name = self.expect_name(f"the name of the {what}")
        return ast.Drop(start, self.end(), what, name, self.accept_words("IF", "EXISTS"), name_from)

    def _drop_target(self, what: str) -> ast.CreateIndex | ast.CreateConstraint:
        """Parses ``INDEX ON :Label(key)`` or ``CONSTRAINT ON (n:Label) ASSERT ...`` after DROP."""
        if what == "index":
            self.at += 1
            return self._index_on(self.start())
        # Go back one word, because `_create_constraint` begins by skipping two.
        self.at -= 1
        return self._create_constraint()

    def _show_aliases(self) -> ast.Show:
        """Parses ``SHOW ALIASES [name] FOR DATABASES``."""
        start = self.start()
        self.at += 2
        show = ast.Show(start, 0, "ALIASES", None, False, None, [], target="ALIAS")
        if not self.is_word("FOR"):
            show.names = [self.database_name()]
        self.expect_word("FOR")
        if not self.accept_word("DATABASES"):
            self.expect_word("DATABASE")
        return self._finish_show(show)

    def _show(self) -> ast.Show:
        if self.is_word("ALIAS", 1) or self.is_word("ALIASES", 1):
            return self._show_aliases()
        start = self.start()
        self.at += 1
        words: list[str] = []
        while (target := show_target(self.uppers[self.at])) is None:
            if not self.is_name() or self.uppers[self.at] in ("YIELD", "WHERE", "RETURN"):
                targets = "aliases, constraints, databases, functions, indexes, privileges, procedures, roles"
                message = (
                    f"{' '.join(['SHOW', *words])} is not supported; SHOW supports"
                    f" {targets}, servers, settings, transactions, users"
                )
                self.fail(message, e.NOT_SUPPORTED, start)
            words.append(self.uppers[self.at])
            self.at += 1
        what = " ".join([*words, self.uppers[self.at]])
        if words and not re.fullmatch(SHOW_COMMANDS[target].words, " ".join(words)):
            self.fail(f"Invalid input '{' '.join(words)}' in SHOW {what}", at=start)
        self.at += 1
        kinds = [kind for word in words for kind in KINDS.get(word, [word])]
        if target in ("FUNCTION", "PROCEDURE") and self.accept_word("EXECUTABLE"):
            kinds.append("EXECUTABLE")
            if self.accept_word("BY") and not self.accept_words("CURRENT", "USER"):
                message = (
                    "EXECUTABLE BY another user is not supported:"
                    " impersonate that user, or SHOW USER name PRIVILEGES"
                )
                self.fail(message, e.NOT_SUPPORTED)
        names = self._show_names(target) if SHOW_COMMANDS[target].takes_names else []
        return self._finish_show(
            ast.Show(start, 0, what, None, False, None, [], names, target, kinds)
        )

    def _terminate(self) -> ast.Show:
        start = self.start()
        self.expect_word("TERMINATE")
        if not (self.accept_word("TRANSACTION") or self.accept_word("TRANSACTIONS")):
            self.fail_expected("TRANSACTIONS")
        show = ast.Show(start, 0, "TERMINATED", None, False, None, [], target="TERMINATED")
        show.names = self._show_names(show.target)
        if not show.names:
            self.fail_expected("a transaction id as a string")
        return self._finish_show(show)

    def _show_names(self, target: str) -> list[ast.Expr]:
        """Parses the names after the command: one name, strings separated by commas, a parameter or a list."""
        if self.kinds[self.at] == EOF or self.uppers[self.at] in ("YIELD", "WHERE", "RETURN", ";"):
            return []
        if self.is_name() and target == "DATABASE":
            start, name = self.start(), self.expect_name()
            return [ast.Literal(start, self.end(), name)]
        return self.comma_separated(self.expression)

    def _finish_show(self, show: ast.Show) -> ast.Show:
        """Parses YIELD and WHERE."""
        if self.accept_word("YIELD"):
            show.star, show.yields = self.yields()
            show.tail += self._tail()
        if self.accept_word("WHERE"):
            where = self.expression()
            # After ORDER BY or LIMIT, WHERE applies to the remaining rows, as in a WITH.
            if show.tail and isinstance(show.tail[-1], ast.Projection):
                show.tail[-1].where = where
            else:
                show.where = where
        show.end = self.end()
        return show

    def _tail(self) -> list[ast.Clause]:
        """Parses ORDER BY, SKIP and LIMIT after YIELD. They become a separate WITH."""
        if not any(self.is_word(word) for word in ("ORDER", "SKIP", "OFFSET", "LIMIT")):
            return []
        start = self.start()
        order, skip, limit = self.order_skip_limit()
        return [ast.Projection(start, self.end(), False, False, True, [], order, skip, limit, None)]

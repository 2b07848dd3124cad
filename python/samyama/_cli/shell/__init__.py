"""The interactive shell behind ``samyama shell``: runs Cypher statements and its own commands, and prints results.

How a line of input is processed:

1. ``terminal`` reads lines with history and completion (``completion`` knows what fits at the
   cursor). For files and pipes, the whole text comes from ``samyama._cli.shell.command``.
2. ``statements`` cuts the input into Cypher statements, which end with ``;``, and commands, which
   begin with ``:``.
3. ``shell`` runs them. It keeps the state of the conversation (parameters, open transaction,
   database) and reports errors. ``commands`` has the commands.
4. ``connection`` leads to a server over Bolt, or to a database that is opened in this process.
5. ``render`` prints rows as a table, plain text, CSV or JSON; ``plans`` prints the plans of EXPLAIN
   and PROFILE; ``pager`` shows long results page by page.

The shell does not parse Cypher, except to find the ends of statements. Options of the command line
are handled by ``samyama._cli.shell.command``.
"""

from samyama._cli.shell.connection import Connection, connect_embedded, connect_remote
from samyama._cli.shell.shell import Shell, StatementFailed

__all__ = ["Connection", "Shell", "StatementFailed", "connect_embedded", "connect_remote"]

"""``samyama shell``.

``command`` parses the options, and ``terminal`` reads input, with ``completion``. ``shell`` runs statements
and the colon commands in ``commands``. ``render``, ``plans`` and ``pager`` print the results.
"""

from samyama._cli.shell.shell import Shell, StatementFailed

__all__ = ["Shell", "StatementFailed"]

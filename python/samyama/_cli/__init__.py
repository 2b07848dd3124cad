"""The ``samyama`` command. Each subcommand is a module, which is imported only when it is used."""

from samyama._cli.root import main

__all__ = ["main"]

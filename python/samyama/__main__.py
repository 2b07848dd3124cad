"""``python -m samyama`` is the ``samyama`` command."""

from samyama._cli import main

main()

"""``samyama demo``: shows on a real cluster of three processes what the database promises."""

from samyama._cli.demo.story import tell

__all__ = ["tell"]

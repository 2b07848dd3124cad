"""Moves whole graphs: backup, restore, archiving, import and migration."""

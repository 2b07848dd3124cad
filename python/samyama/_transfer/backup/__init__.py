"""Backups: :mod:`cluster` copies the snapshots of all databases, and :mod:`logical` writes one database as JSON."""

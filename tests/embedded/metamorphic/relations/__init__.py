"""Metamorphic relations, one per file: the result of one query determines the result of another."""

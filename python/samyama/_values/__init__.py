"""Converts the values of other libraries to Cypher values."""

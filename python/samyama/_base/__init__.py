"""Helpers that every layer may use: escaping, files, optional imports and interpreter shutdown."""

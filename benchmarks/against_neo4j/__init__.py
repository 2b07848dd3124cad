"""Measures Samyama and Neo4j Community side by side, on one generated social network. See ``__main__``."""

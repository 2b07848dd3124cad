"""The built-in procedures that are written in Python. A node loads every module of this package when it starts."""

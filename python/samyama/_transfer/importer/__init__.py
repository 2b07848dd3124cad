"""``samyama import``: builds a whole graph from files, and lets a new database begin with it.

:mod:`header` says what the columns mean, :mod:`files` reads them, :mod:`columns` converts them for the engine,
:mod:`seed` builds the graph's file with :mod:`encoder`, and :mod:`targets` brings it to a directory or a cluster.
"""

"""Runs the Python modules of an operator in worker processes (decision 0811).

``pool`` starts the processes and lends each to one session at a time, and ``process`` is the program of a worker.
Both build on :mod:`samyama._engine.workers`.
"""

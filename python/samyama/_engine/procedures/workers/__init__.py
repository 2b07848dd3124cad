"""Runs user-defined Python modules in worker processes (decision 0811).

``pool`` starts the processes and leases each to one session at a time, and ``process`` is the worker's entry point.
Both build on :mod:`samyama._engine.workers`.
"""

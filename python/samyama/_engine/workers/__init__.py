"""Worker processes, in which a server runs Python code that it must be able to limit and to kill.

``process`` starts and restricts them, and ``channel`` carries their messages. ``compiler`` uses them for long and slow
queries, and :mod:`samyama._engine.procedures.workers` for user-defined modules.
"""

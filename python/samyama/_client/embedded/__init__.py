"""The engine behind :class:`samyama.Database`."""

"""Reads CSV, Parquet and Arrow files for ``samyama import``.

:mod:`header` parses the column definitions, :mod:`groups` resolves node keys, :mod:`files` reads batches,
:mod:`columns` converts them for the engine, and :mod:`source` passes them to the encoder.
"""

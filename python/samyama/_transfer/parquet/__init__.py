"""A graph as Arrow tables and Parquet files (``docs/format/export.md``). Requires pyarrow."""

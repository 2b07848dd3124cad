"""The Python side of a node: procedures, administration commands, GDS, settings and metrics."""

"""Converts results for other libraries: pandas, Arrow, networkx, HTML. Each library is imported on first use."""

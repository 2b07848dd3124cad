"""Graph algorithms with the interface of Neo4j's Graph Data Science library: the procedures ``gds.*``.

``catalog`` keeps the projections, which ``project`` makes. ``centrality``, ``communities``, ``paths``, ``similarity``
and ``embedding`` declare the algorithms: their keys, defaults and memory. ``modes`` makes the procedures ``stream``,
``stats``, ``mutate`` and ``write`` of each. Every loop over nodes or relationships is an operation of
``crates/algorithms``, which ``engine`` calls. Decision 0810 explains where all this runs in a cluster.
"""

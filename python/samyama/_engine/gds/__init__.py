"""Graph algorithms with the interface of Neo4j's Graph Data Science library: the procedures ``gds.*``.

``catalog`` stores the projections that ``project`` creates. Modules such as ``centrality`` and ``paths`` declare the
algorithms: their keys, defaults and memory. ``modes`` generates the procedures ``stream``, ``stats``, ``mutate`` and
``write`` for each. Every loop over nodes or relationships is an operation of ``crates/algorithms``, which ``engine``
calls. Decision 0810 explains where all this runs in a cluster.
"""

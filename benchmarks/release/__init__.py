"""The benchmarks that a release must pass.

The load generator shares the machine with the servers and runs in a closed loop, so each result states its number of
connections and its pipeline depth.
"""

"""Measures opening an embedded database with 200,000 nodes and 2 M relationships, just after loading it."""

import os
import subprocess
import sys
import tempfile

__all__ = ["reopen"]

_LOAD = """
import sys, samyama
with samyama.open(sys.argv[1]) as db:
    db.execute("CREATE CONSTRAINT FOR (p:P) REQUIRE p.id IS UNIQUE")
    db.execute("UNWIND range(0, 199999) AS i CREATE (:P {id: i, name: 'person ' + i})")
    for _ in range(20):
        db.execute('''UNWIND range(1, 100000) AS i
            WITH toInteger(rand() * 200000) AS first, toInteger(rand() * 200000) AS second
            MATCH (a:P {id: first}), (b:P {id: second}) CREATE (a)-[:K {weight: rand()}]->(b)''')
"""
#: The first database of a process also loads the engine and the planner.
_OPEN = """
import sys, time, samyama
samyama.open().close()
began_s = time.process_time()
with samyama.open(sys.argv[1]) as db:
    db.execute("MATCH (p:P {id: 1}) RETURN p.name").values()
    print(time.process_time() - began_s)
"""


def reopen(environment: dict[str, str]) -> float:
    """Return the CPU time in seconds. Each step has its own process, which may run another build."""
    with tempfile.TemporaryDirectory() as path:
        for script in (_LOAD, _OPEN):
            command = [sys.executable, "-c", script, path]
            output = subprocess.check_output(command, env=os.environ | environment)
    return float(output)

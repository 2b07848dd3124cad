"""``make long NAME=large-arguments``: which calls need far more memory or time than their limits allow.

Every function and procedure, and some operators, get a large value in each position.
"""

import itertools
import re
import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from samyama import _core
from samyama._cypher.semantic.signatures import FUNCTIONS
from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection, BoltFailure

LIMITS = {
    "query_memory_bytes_max": 16 << 20,
    "query_timeout_ms": 500,
    "memory_bytes_max": 400 << 20,
}
#: Indexing the long text takes 90 MiB, which count as growth of the graph and not as memory of the query.
GROWTH_MIB_MAX, CPU_S_MAX = 100, 1.0


def _doubling_expression(start: str, times: int) -> str:
    return f"reduce(s = {start}, i IN range(1, {times}) | s + s)"


LARGE = {
    "words": _doubling_expression("'d '", 21),
    "json": "'[' + " + _doubling_expression("""'{"a":[]},'""", 18) + " + '1]'",
    "shared": _doubling_expression("[" + _doubling_expression("'d'", 16) + "]", 11),
    "nested": "[[" + _doubling_expression("[range(1, 3000)]", 12) + "]]",
    "numbers": "range(1, 100000)",
}
#: The other arguments. `f` is a full-text index.
OTHERS = ("v", "'f'", "1", "true", "{}", "{a: v}", "[v]")
STATEMENTS = (
    *(
        f"RETURN ({expression}) IS NULL"
        for expression in (
            "v + 'a'",
            "v * v",
            "v[v]",
            "v IN v",
            "v =~ v",
            "apoc.date.format(0, 'ms', v)",
        )
    ),
    *(
        "RETURN v",
        "CALL apoc.util.validate(true, '%s', [v])",
        "RETURN apoc.util.validatePredicate(true, '%s', [v])",
        "RETURN DISTINCT v ORDER BY v",
        "RETURN sum(v)",
        "MATCH (n:$(v)) RETURN n",
        "LOAD CSV FROM v AS row RETURN row",
    ),
    *(
        "CREATE (:F {p: v})",
        "MERGE (:U {p: v})",
        "CREATE (:U {p: v}), (:U {p: v})",
        "CREATE (n:$(v))",
        "CREATE (n) SET n[v] = 1",
    ),
)


def _arguments(counts: range) -> Iterator[str]:
    lists = (
        ", ".join(large if i == position else other for i in range(count))
        for count in counts
        for position, other in itertools.product(range(count), OTHERS)
        for large in ([other] if "v" in other else ["v"])
    )
    return iter(dict.fromkeys(lists))


def _statements(connection: BoltConnection) -> Iterator[str]:
    yield from STATEMENTS
    defined = [
        (function.name, (function.min_arity, function.max_arity))
        for function in FUNCTIONS
        if function.body
    ]
    for name, (min_arity, max_arity) in [*_core.functions(), *defined]:
        for arguments in _arguments(range(min_arity, min(max_arity or 2, 3) + 1)):
            yield f"RETURN {name}({arguments}) IS NULL"
    for name, inputs, outputs in connection.run(
        "SHOW PROCEDURES YIELD name, argumentDescription, returnDescription"
    ).rows:
        for arguments in _arguments(range(len(inputs) + 1)):
            yield f"CALL {name}({arguments}) {'YIELD ' + outputs[0]['name'] if outputs else ''} RETURN 1"


def _usage(process: Path) -> tuple[int, float]:
    """Return the peak of the resident memory in MiB, and the CPU time in seconds."""
    peak_kib = int(re.findall(r"VmHWM:\s*(\d+)", (process / "status").read_text())[0])
    return peak_kib >> 10, sum(map(int, (process / "stat").read_text().split()[13:15])) / 100


def main() -> int:
    calls = findings = 0
    with (
        Cluster(1, settings={"limits": LIMITS}) as cluster,
        BoltConnection(cluster.nodes[0].bolt) as connection,
    ):
        process = Path(f"/proc/{cluster.nodes[0].pid}")
        connection.run("CREATE FULLTEXT INDEX f FOR (n:F) ON EACH [n.p]")
        connection.run("CREATE CONSTRAINT FOR (n:U) REQUIRE n.p IS UNIQUE")
        for statement, kind in itertools.product(_statements(connection), sys.argv[1:] or LARGE):
            (process / "clear_refs").write_text("5")
            before_mib, before_s = _usage(process)
            with suppress(BoltFailure):
                connection.begin()
                connection.run(
                    f"WITH CASE WHEN true THEN {LARGE[kind]} ELSE true END AS v {statement}"
                )
                connection.rollback()
            (peak_mib, after_s), calls = _usage(process), calls + 1
            if peak_mib - before_mib > GROWTH_MIB_MAX or after_s - before_s > CPU_S_MAX:
                print(
                    f"{peak_mib - before_mib} MiB, {after_s - before_s:.1f} s: {kind}: {statement}",
                    flush=True,
                )
                findings += 1
                # The allocator keeps freed memory for a second, which would hide the next finding.
                time.sleep(1.5)
    print(f"{calls} calls, {findings} findings")
    return int(findings > 0)


if __name__ == "__main__":
    sys.exit(main())

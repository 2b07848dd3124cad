"""Times the APOC and GDS functions that are defined in Cypher against the originals, on large arguments."""

import time
from collections.abc import Iterator
from random import Random

from tests.embedded.against_neo4j.neo4j import Neo4j

from samyama._cypher.semantic.signatures import FUNCTIONS, Argument, Function
from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection, BoltFailure

SIZE, CALLS = 5_000, 50
_NUMBERS = Random(1).sample(range(SIZE), SIZE)
#: The first value of each type that the original accepts is used.
_VALUES: dict[str, list[object]] = {
    "LIST": [
        _NUMBERS,
        [f"k{i}" for i in _NUMBERS],
        [{"k1": i} for i in _NUMBERS],
        [[f"k{i}", i] for i in _NUMBERS],
    ],
    "MAP": [{f"k{i}": i for i in _NUMBERS}],
    "STRING": [" ".join(f"Word{i}" for i in _NUMBERS)[:SIZE]],
    "INTEGER": [SIZE // 2],
    "FLOAT": [1.5],
    "BOOLEAN": [True],
    "ANY": [1, _NUMBERS],
}
#: The arguments that cannot be large, by name.
_FIXED: dict[str, list[object]] = {
    **{
        name: ["k1"]
        for name in ("key", "prop", "item", "lookup", "regex", "replacement", "delimiter")
    },
    **{name: ["s"] for name in ("unit", "addUnit", "toUnit")},
    # The edit distance is quadratic in any implementation.
    "text2": ["Word1 Word2"],
    "statement": ["RETURN 1"],
    "params": [{}],
}


def _value(argument: Argument, variant: int) -> object:
    values = _FIXED.get(argument.name) or _VALUES[argument.type.partition("<")[0]]
    return values[min(variant, len(values) - 1)]


def _time_ms(connection: BoltConnection, function: Function, values: list[object]) -> float:
    """The arguments depend on the row, so that no planner computes the call only once."""
    call = f"{function.name}({', '.join(f'$values[i - i + {at}]' for at in range(len(values)))})"
    rows, result = (
        (CALLS * SIZE, f"{call} IS NULL") if function.is_aggregating else (CALLS, f"count({call})")
    )
    times_s = []
    for _ in range(3):
        started_s = time.perf_counter()
        connection.run(f"UNWIND range(1, {rows}) AS i RETURN {result}", {"values": values})
        times_s.append(time.perf_counter() - started_s)
    return 1_000 * min(times_s)


def compare(
    ours: BoltConnection, theirs: BoltConnection, library: str
) -> Iterator[tuple[float, str]]:
    for function in FUNCTIONS:
        arguments = [argument for argument in function.arguments if argument.default is None]
        is_selected = function.name.startswith(library) and (
            function.body or "similarity" in function.name
        )
        if not is_selected or any(
            argument.type.partition("<")[0] not in _VALUES for argument in arguments
        ):
            continue
        for variant in range(len(_VALUES["LIST"])):
            values = [_value(argument, variant) for argument in arguments]
            try:
                their_ms, our_ms = (_time_ms(side, function, values) for side in (theirs, ours))
            except BoltFailure:
                continue
            yield our_ms / their_ms, f"{function.name}: {our_ms:.1f} ms against {their_ms:.1f} ms"
            break
        else:
            print(f"skipped {function.name}, which needs other arguments")


def main() -> None:
    results: list[tuple[float, str]] = []
    with Cluster(1) as cluster, BoltConnection(cluster.nodes[0].bolt) as ours:
        for library in ("apoc", "gds"):
            with (
                Neo4j(options=["-Xmx2g"], has_gds=library == "gds") as neo4j,
                BoltConnection(neo4j.address) as theirs,
            ):
                results += compare(ours, theirs, library)
    for ratio, text in sorted(results, reverse=True):
        print(f"{ratio:6.2f}  {text}")


if __name__ == "__main__":
    main()

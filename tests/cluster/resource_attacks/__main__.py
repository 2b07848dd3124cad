"""``make long NAME=resource-attacks``: composed attacks on memory, stack and time, against three nodes (Linux)."""

import argparse
import itertools
import reprlib
import sys
import time
from pathlib import Path

from tests.cluster.resource_attacks.run import AttackRun, target_cluster

_ABBREVIATED = reprlib.Repr()
_ABBREVIATED.maxstring = 600


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=60)
    parser.add_argument("--seed", type=int, default=1, help="the seed of the first attack")
    parser.add_argument("--clients", type=int, default=3)
    parser.add_argument(
        "--replay", type=int, nargs="+", default=[], help="print and run only these seeds"
    )
    parser.add_argument("--directory", type=Path, help="keep the data and logs of the nodes here")
    options = parser.parse_args()
    with target_cluster(options.directory) as cluster:
        run = AttackRun(cluster)
        for seed in options.replay:
            node, user, attack, output_format = run.draw(seed)
            print(f"{seed}: {attack.connections} x {user} at node {node.id}, {output_format}")
            for name, value in {"query": attack.query, **attack.parameters}.items():
                print(f"  {name}: {_ABBREVIATED.repr(value)}")
        deadline = time.monotonic() + 60 * options.minutes
        seeds = itertools.takewhile(
            lambda _: time.monotonic() < deadline, itertools.count(options.seed)
        )
        run.run(options.replay or seeds, options.clients)
    print(dict(run.outcomes.most_common()), *run.findings, run.summary(), sep="\n")
    return bool(run.findings)


if __name__ == "__main__":
    sys.exit(main())

"""`make long NAME=execution-paths`: every feature page and generated scripts, along the paths of `access.py`."""

import argparse
import random
import sys
import time
from fnmatch import fnmatch

from tests.cluster.equivalence.access import PATHS
from tests.cluster.equivalence.compare import Comparison
from tests.cluster.equivalence.scripts import feature_scripts, generated_script


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1, help="seed of the first generated script")
    parser.add_argument("--generated", type=int, default=20, help="number of generated scripts")
    parser.add_argument("--scripts", default="*", help="names, such as 'seed-*' or 'foreach'")
    parser.add_argument("--paths", default="*", help="such as 'composite/*/follower'")
    parser.add_argument("--sample", type=int, help="number of random paths per script")
    parser.add_argument("--timeout-s", type=float, default=60.0, help="timeout for one response")
    options = parser.parse_args()
    seeds = range(options.seed, options.seed + options.generated)
    scripts = [*map(generated_script, seeds), *feature_scripts()]
    started, runs, differences = time.monotonic(), 0, 0
    with Comparison(options.timeout_s) as comparison:
        for script in (script for script in scripts if fnmatch(script.name, options.scripts)):
            paths = [path for path in PATHS if fnmatch(str(path), options.paths)]
            if script.administers:
                # These statements name their databases themselves.
                paths = [path for path in paths if path.address == "name"]
            random.Random(f"{options.seed} {script.name}").shuffle(paths)
            paths = paths[: options.sample]
            for difference in comparison.differences(script, paths):
                differences += 1
                print(f"after {time.monotonic() - started:.0f} s, {difference}", flush=True)
            runs += len(paths)
            print(f"after {time.monotonic() - started:.0f} s, {script.name} is done", flush=True)
    print(f"{runs} runs in {time.monotonic() - started:.0f} s, {differences} with a difference")
    return int(differences > 0 or runs == 0)


if __name__ == "__main__":
    sys.exit(main())

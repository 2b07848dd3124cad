"""Backs up the social network and restores it into a new cluster: as a cluster backup, and as a logical one."""

import argparse
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from benchmarks.against_neo4j.servers import Stores, add_network_arguments, import_command
from samyama.testing import Cluster

#: The options of ``samyama backup`` for each form.
FORMS = {"cluster": [], "logical": ["--logical", "--database", "social"]}


def _timed_s(*arguments: object) -> float:
    started = time.monotonic()
    command = [sys.executable, "-m", "samyama", *map(str, arguments)]
    subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
    return time.monotonic() - started


def _restore_s(backup: Path, nodes: int, relationships: int) -> float:
    with Cluster(nodes, directory=backup.with_suffix(".restored")) as cluster:
        database = ["--database", "social"] if backup.is_file() else []
        elapsed_s = _timed_s("restore", backup, "--to", cluster.uri, *database)
        replicas = [replica for node in cluster for replica in node.status().databases]
        assert max(replica.relationships for replica in replicas) == relationships, replicas
        return elapsed_s


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    add_network_arguments(parser)
    parser.add_argument("--nodes", type=int, default=1, help="the size of the new cluster")
    parser.set_defaults(size="10M")
    arguments = parser.parse_args()
    stores = Stores(arguments.cache, arguments.size, arguments.seed)
    csv = stores.csv()
    with tempfile.TemporaryDirectory(dir=stores.directory) as data:
        with Cluster(1, directory=Path(data, "source")) as source:
            import_args = [*import_command(csv), "--to", source.uri, "--database", "social"]
            subprocess.run(import_args, check=True)
            relationships = source.node(1).status("social").relationships
            for form, options in FORMS.items():
                elapsed_s = _timed_s("backup", source.uri, "--to", Path(data, form), *options)
                print(f"{form} backup: {elapsed_s:.1f} s", flush=True)
        times_s = {
            form: _restore_s(Path(data, form), arguments.nodes, relationships) for form in FORMS
        }
    for form, elapsed_s in times_s.items():
        print(f"{form} restore: {elapsed_s:.1f} s")
    print(
        f"the cluster backup is restored {times_s['logical'] / times_s['cluster']:.1f} times as fast"
    )


if __name__ == "__main__":
    main()

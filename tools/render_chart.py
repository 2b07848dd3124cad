"""Renders the Helm chart into one file that `kubectl apply` takes, and that the tests can read without helm.

``python tools/render_chart.py`` writes ``deploy/kubernetes.yaml``. It needs `helm <https://helm.sh>`_. The file
records the chart's checksum, so a test detects when it is out of date.
"""

import hashlib
import subprocess
import sys
from pathlib import Path

__all__ = ["CHART", "RENDERED", "chart_checksum", "render"]

ROOT = Path(__file__).resolve().parents[1]
CHART = ROOT / "deploy/helm/samyama"
RENDERED = ROOT / "deploy/kubernetes.yaml"

HEADER = """\
# A cluster of three nodes in the namespace `samyama`, for people without helm:
#     kubectl create namespace samyama
#     kubectl apply --namespace samyama --filename deploy/kubernetes.yaml
# Made by tools/render_chart.py from the chart in deploy/helm/samyama, with its default values.
# Checksum of the chart: {checksum}
"""


def chart_checksum() -> str:
    """Return a checksum over the names and the content of all files of the chart."""
    digest = hashlib.sha256()
    for path in sorted(CHART.rglob("*")):
        if path.is_file():
            digest.update(f"{path.relative_to(CHART)}\n".encode() + path.read_bytes())
    return digest.hexdigest()


def render(*options: str, namespace: str = "samyama") -> str:
    """Return what ``helm install samyama`` would create, with these further options of ``helm template``."""
    command = ["helm", "template", "samyama", str(CHART), "--namespace", namespace, *options]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise ValueError(result.stderr.strip())
    return result.stdout


def main() -> None:
    """Write the rendered file."""
    try:
        text = render()
    except (OSError, ValueError) as error:
        sys.exit(f"helm template failed: {error}")
    RENDERED.write_text(HEADER.format(checksum=chart_checksum()) + text, "utf-8")
    print(RENDERED.relative_to(ROOT))


if __name__ == "__main__":
    main()

"""Installs and upgrades the Helm chart on a real Kubernetes API server, which runs no pods."""

import secrets
import subprocess
import tempfile
from contextlib import ExitStack, closing
from pathlib import Path

import trustme
from tools.render_chart import CHART, RENDERED

from samyama.testing import wait_until
from samyama.testing.ports import PortBlock

__all__ = ["main"]

READY = '--subresource=status --patch={"status":{"conditions":[{"type":"Ready","status":"True"}]}}'
UPGRADES = (
    "replicas=5",
    "tlsSecret=certificate,tlsPeers=required",
    "archiver.target=s3://bucket/graph",
    "archiver.enabled=false,verification.schedule=",
)


def _start(stack: ExitStack, work: Path) -> Path:
    """Start etcd and the API server. Returns the configuration for clients."""
    client, peer, port = stack.enter_context(closing(PortBlock(3))).ports
    etcd, token = f"http://127.0.0.1:{client}", secrets.token_hex()
    (work / "tokens").write_text(f"{token},admin,1,system:masters\n")
    trustme.CA().private_key_pem.write_to_path(key := work / "key.pem")
    commands = (
        f"etcd --data-dir={work}/etcd --listen-client-urls={etcd} --advertise-client-urls={etcd}"
        f" --listen-peer-urls=http://127.0.0.1:{peer}",
        f"kube-apiserver --etcd-servers={etcd} --cert-dir={work} --bind-address=127.0.0.1 --secure-port={port}"
        f" --advertise-address=192.0.2.1 --token-auth-file={work}/tokens --service-account-issuer=test"
        f" --service-account-key-file={key} --service-account-signing-key-file={key}",
    )
    for command in commands:
        process = stack.enter_context(subprocess.Popen(command.split(), stderr=subprocess.DEVNULL))
        stack.callback(process.kill)
    (config := work / "config").write_text(f"""
clusters: [{{name: test, cluster: {{server: "https://127.0.0.1:{port}", insecure-skip-tls-verify: true}}}}]
users: [{{name: test, user: {{token: {token}}}}}]
contexts: [{{name: test, context: {{cluster: test, user: test, namespace: samyama}}}}]
current-context: test""")
    return config


def main() -> None:
    with tempfile.TemporaryDirectory() as work, ExitStack() as stack:
        config = _start(stack, Path(work))

        def attempt(command: str) -> subprocess.CompletedProcess[str]:
            arguments = [*command.split(), f"--kubeconfig={config}"]
            return subprocess.run(arguments, capture_output=True, text=True, check=False)

        def run(command: str) -> None:
            result = attempt(command)
            assert result.returncode == 0, result.stderr
            # Violations of the Pod Security Standards are warnings.
            assert "PodSecurity" not in result.stderr, result.stderr
            print("ok:", command)

        wait_until(
            "the API server", lambda: not attempt("kubectl get --raw /readyz").returncode, 180
        )
        print(attempt("kubectl version").stdout, end="")
        run("kubectl create namespace samyama")
        run("kubectl label namespace samyama pod-security.kubernetes.io/warn=restricted")
        run(f"kubectl apply --dry-run=server --validate=strict --filename {RENDERED}")
        run(f"helm install samyama {CHART}")
        upgrade = f"helm upgrade samyama {CHART} --reset-then-reuse-values"
        # No controller runs, so the test creates the pods.
        run("kubectl create serviceaccount default")
        for pod in ("samyama-1", "samyama-2", "samyama-3", "samyama-4"):
            assert not attempt(f"kubectl run {pod} --image=samyama").returncode
        run(f"kubectl patch pod samyama-1 {READY}")
        run(f"{upgrade} --set forceRevision=2")
        assert "samyama-2 is not ready" in attempt(upgrade).stderr
        for pod in ("samyama-2", "samyama-3", "samyama-4"):
            run(f"kubectl patch pod {pod} {READY}")
        for values in UPGRADES:
            run(f"{upgrade} --set {values}")
        # Only TLS has changed the settings. The pods that still use the earlier ones need them to restart.
        assert attempt("kubectl get configmaps --output=name").stdout.count("/samyama-") == 2
        run("helm uninstall samyama")
        run("kubectl get persistentvolumeclaim samyama-archive")


if __name__ == "__main__":
    main()

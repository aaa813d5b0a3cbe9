"""A new namespace in a named context, and the ways to reach what runs in it."""

import contextlib
import json
import os
import secrets
import shlex
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, TypeVar

ROOT = Path(__file__).resolve().parents[3]
T = TypeVar("T")
# A proxy in the environment must not get requests for loopback.
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Unavailable(Exception):
    """A node did not respond, or refused a request. That is expected while it restarts or is cut off."""


def until(what: str, seconds: float, check: Callable[[], T | None]) -> T:
    deadline, last = time.monotonic() + seconds, ""
    while time.monotonic() < deadline:
        try:
            if result := check():
                return result
        except Unavailable as error:
            last = f"; the last error was: {error}"
        time.sleep(1)
    raise AssertionError(f"waited {seconds} s until {what}{last}")


class Cluster:
    """Its commands see a kubeconfig that has only one context, whose namespace is the test's."""

    def __init__(self, home: Path, namespace: str, image: str) -> None:
        self.home = home
        self.namespace = namespace
        self.image = image
        self.next_image = ""
        # Helm's own variables would take precedence over the kubeconfig.
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("HELM_")}
        self.variables = {**inherited, "KUBECONFIG": str(home / "kubeconfig"), "IMAGE": image}
        self.api = ""

    def attempt(self, command: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            shlex.split(command),
            cwd=ROOT,
            env=self.variables,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=900,
        )

    def run(self, command: str) -> str:
        result = self.attempt(command)
        assert result.returncode == 0, f"`{command}` exited with {result.returncode}:\n{result.stdout}{result.stderr}"
        return result.stdout

    def refuses(self, command: str, reason: str) -> None:
        result = self.attempt(command)
        said = result.stdout + result.stderr
        assert result.returncode != 0 and reason in said, f"`{command}` was not refused with `{reason}`:\n{said}"

    def get(self, what: str) -> Any:
        return json.loads(self.run(f"kubectl get {what} --output json"))

    def nodes(self) -> dict[str, Any]:
        """The pods of the validators and RPC nodes, by name."""
        return {pod["metadata"]["name"]: pod for pod in self.get("pods --selector sundog/node")["items"]}

    def call(self, target: str, method: str, *params: object) -> Any:
        """Calls JSON-RPC on `pods/NAME` or `services/NAME` through the API server, which follows pods as they move."""
        port = "rpc" if target.startswith("services/") else "8899"
        request = urllib.request.Request(
            f"{self.api}/api/v1/namespaces/{self.namespace}/{target}:{port}/proxy/",
            json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).encode(),
            {"Content-Type": "application/json"},
        )
        try:
            with DIRECT.open(request, timeout=5) as response:
                body = json.load(response)
        except OSError as error:
            raise Unavailable(f"{method} on {target}: {error}") from error
        if "error" in body:
            raise Unavailable(f"{method} on {target}: {body['error']}")
        return body["result"]

    def await_root(self, pod: str, slot: int) -> None:
        until(f"{pod} has finalized slot {slot}", 240, lambda: self.call(f"pods/{pod}", "getSlot") >= slot)

    @contextlib.contextmanager
    def background(self, command: str) -> Iterator[str]:
        """Runs a command that listens, and yields the first line that it prints."""
        with subprocess.Popen(shlex.split(command), env=self.variables, stdout=subprocess.PIPE, text=True) as process:
            try:
                assert process.stdout
                yield process.stdout.readline().strip()
            finally:
                process.terminate()

    def print_diagnosis(self) -> None:
        commands = ["kubectl get pods,pvc --output wide", "kubectl events --types Warning"]
        commands += ["kubectl exec deploy/sundog-console -- sundog status"]
        pods = self.attempt("kubectl get pods --output name").stdout.split()
        commands += [f"kubectl logs {pod} --all-containers --ignore-errors --tail 30" for pod in pods]
        for command in commands:
            result = self.attempt(command)
            print(f"\n$ {command}\n{result.stdout}{result.stderr}")


@contextlib.contextmanager
def new_namespace(context: str, image: str, keep: bool) -> Iterator[Cluster]:
    """A namespace that enforces the restricted pod security standard."""
    view = ["kubectl", "config", "view", "--minify", "--flatten", "--context", context]
    config = subprocess.run(view, stdout=subprocess.PIPE)
    if config.returncode != 0:
        raise SystemExit(f"cannot use the context `{context}`; `kubectl config get-contexts` lists yours")

    with tempfile.TemporaryDirectory(prefix="sundog-kubernetes-") as home:
        cluster = Cluster(Path(home), f"sundog-test-{secrets.token_hex(3)}", image)
        Path(cluster.variables["KUBECONFIG"]).write_bytes(config.stdout)
        cluster.run(f"kubectl config set-context --current --namespace {cluster.namespace}")
        cluster.run(f"kubectl create namespace {cluster.namespace}")
        print(f"created the namespace {cluster.namespace} in {context}")
        try:
            cluster.run(f"kubectl label namespace {cluster.namespace} pod-security.kubernetes.io/enforce=restricted")
            paths = f"^/api/v1/namespaces/{cluster.namespace}/(pods|services)/[^/]+/proxy/"
            with cluster.background(f"kubectl proxy --port 0 --accept-paths {paths}") as serving:
                cluster.api = f"http://{serving.split()[-1]}"
                yield cluster
        except Exception:
            cluster.print_diagnosis()
            raise
        finally:
            if not keep:
                cluster.run(f"kubectl delete namespace {cluster.namespace}")

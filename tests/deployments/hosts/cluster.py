"""Validators on the hosts of a `Network`, and how to ask them."""

import argparse
import contextlib
import http.client
import json
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from network import Network, address

REPOSITORY = Path(__file__).resolve().parents[3]
PROGRAM = Path(os.environ.get("SUNDOG_PROGRAM", REPOSITORY / "target/release/sundog")).resolve()


class Failed(Exception):
    """The cluster does not do what it should."""


class Unanswered(Failed):
    """A node gives no result, as is normal while it starts."""


def require(holds: object, otherwise: str) -> None:
    if not holds:
        raise Failed(otherwise)


def request(host: int, port: int, path: str, body: str | None = None) -> str:
    try:
        with contextlib.closing(http.client.HTTPConnection(address(host), port, timeout=20)) as connection:
            connection.request("POST" if body else "GET", path, body, {"Content-Type": "application/json"})
            return connection.getresponse().read().decode()
    except (OSError, http.client.HTTPException) as error:
        raise Unanswered(f"host {host}, port {port}: {error}") from error


def call(host: int, method: str, *params: object) -> Any:
    body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
    answer = json.loads(request(host, 8899, "/", body))
    if "error" in answer:
        raise Unanswered(f"host {host}, {method}: {answer['error']}")
    return answer["result"]


def slot(host: int, commitment: str) -> int:
    return int(call(host, "getSlot", {"commitment": commitment}))


class Cluster:
    """One validator on each host, all with the same stake. They accept an operator's faults."""

    def __init__(self, network: Network, directory: Path, options: argparse.Namespace) -> None:
        self.network, self.directory, self.slot_ms = network, directory, options.slot_ms
        self.hosts = range(network.hosts)
        self.running: dict[int, subprocess.Popen[bytes]] = {}
        # What a host adds to its processes' environment.
        self.environments: dict[int, dict[str, str]] = {}
        self.keygen("faucet")
        self.operator = self.keygen("operator")
        self.identities = [self.keygen(f"identity-{host}") for host in self.hosts]
        self.vote_accounts = [self.keygen(f"vote-{host}") for host in self.hosts]
        validators = [f"--validator=identity-{host}.json,vote-{host}.json,1000" for host in self.hosts]
        # Hashing costs a node the same share of a core however long a slot is, which would hide what grows.
        hashing = ["--hashes-per-tick=0"] if options.cost_only else []
        self.sundog("genesis", *validators, *hashing, "--faucet=faucet.json", f"--slot-ms={self.slot_ms}")

    def sundog(self, *arguments: str) -> str:
        done = subprocess.run([PROGRAM, *arguments], cwd=self.directory, capture_output=True, text=True)
        require(done.returncode == 0, f"sundog {' '.join(arguments)}: {done.stdout}{done.stderr}")
        return done.stdout.strip()

    def keygen(self, name: str) -> str:
        self.sundog("keygen", f"{name}.json")
        return self.sundog("keygen", "--show", f"{name}.json")

    def spawn(self, host: int, name: str, *arguments: str) -> subprocess.Popen[bytes]:
        """Starts a `sundog` command on a host, with its output in NAME.log."""
        environment = os.environ | self.environments.get(host, {})
        with open(self.directory / f"{name}.log", "ab") as log:
            options = {"cwd": self.directory, "env": environment, "stdout": log, "stderr": log}
            return self.network.start(host, [PROGRAM, *arguments], **options)

    def start(self, host: int, *flags: str) -> None:
        command = ["validator", "--genesis=genesis.bin", "--faucet=faucet.json", *flags]
        command += [f"--identity=identity-{host}.json", f"--vote-account=vote-{host}.json"]
        command += [f"--ledger=host-{host}/ledger", f"--bind-address={address(host)}"]
        command += [f"--operator={self.operator}", "--faults=true"]
        if host != 0:
            command.append(f"--entrypoint={address(0)}:8000")
        self.running[host] = self.spawn(host, f"host-{host}", *command)

    def kill(self, host: int) -> None:
        process = self.running.pop(host)
        process.kill()
        process.wait()

    def wait(self, what: str, holds: Callable[[], object], slots: int = 200) -> None:
        deadline = time.monotonic() + 30 + slots * self.slot_ms / 1000
        reason = ""
        while time.monotonic() < deadline:
            for host, process in self.running.items():
                if process.poll() is not None:
                    log = (self.directory / f"host-{host}.log").read_text()
                    raise Failed(f"host {host} ended with {process.returncode}:\n{log[-1500:]}")
            try:
                if holds():
                    return
            except Unanswered as error:
                reason = f" ({error})"
            time.sleep(self.slot_ms / 10_000)
        raise Failed(f"waited in vain until {what}{reason}")

    def reach(self, target: int, level: str = "finalized") -> None:
        for host in self.running:
            self.wait(f"host {host} has {level} slot {target}", lambda host=host: slot(host, level) >= target)

"""Run a real Solana cluster for the length of a test suite.

with Localnet(fast=True) as localnet:
    localnet.fund(address)
"""

import atexit
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from types import TracebackType
from typing import Any

__all__ = ["Localnet", "LocalnetError", "Node"]

KEEPER = Path(__file__).with_name("keeper.py")
LAMPORTS_PER_SOL = 1_000_000_000
ASK_EVERY_S = 0.05
# How many of the program's last lines an error quotes.
LAST_LINES = 20


class LocalnetError(Exception):
    """A localnet operation failed.

    The message says why, mostly in the words of the `sundog` program.
    """


@dataclass(frozen=True)
class Node:
    """A node of a localnet."""

    name: str
    """`node-0` and so on."""
    identity: str
    """Its public key, base58."""
    rpc: str
    """URL of its JSON-RPC."""
    websocket: str
    """URL of its JSON-RPC over WebSocket."""
    grpc: str = ""
    """URL of its Yellowstone gRPC."""


class Localnet:
    """A cluster of validators on this machine. It stops when this process exits, even on a crash."""

    directory: Path
    """The data directory. Logs are in `node-0/validator.log` and so on."""

    def __init__(
        self,
        *,
        directory: str | os.PathLike[str] | None = None,
        validators: int | None = None,
        fast: bool = False,
        faults: bool = False,
        rpc_port: int = 0,
        flags: Iterable[str] = (),
        timeout_s: float = 120,
    ) -> None:
        """Starts a localnet, and waits until every node is ready.

        directory: a data directory to keep; by default a temporary directory that is removed at the end.
        validators: how many; by default 3.
        fast: slots of 100 ms instead of 400 ms.
        faults: enables fault injection, which `partition` and `heal` need.
        rpc_port: port of node 0's JSON-RPC; node i has this + 10 i. 0 means free ports.
        flags: extra flags for `sundog localnet`, such as `["--slots-per-epoch", "128"]`.
        timeout_s: how long the start, and later each `fund`, may take.
        """
        self._program = _find_program()
        self._timeout_s = timeout_s
        temporary = tempfile.mkdtemp(prefix="sundog-localnet-")
        self.directory = Path(directory or Path(temporary, "localnet")).absolute()
        command = [self._program, "localnet", "--dir", str(self.directory), "--rpc-port", str(rpc_port)]
        if validators is not None:
            command += ["--validators", str(validators)]
        if fast:
            command.append("--fast")
        if faults:
            command.append("--faults")
        log = Path(temporary, "localnet.log")
        with log.open("wb") as output:
            # It can be read until it is closed, even after it is removed.
            self._log = log.open(errors="replace")
            # In a session of its own, the keeper outlives Ctrl-C for as long as it takes to stop the localnet.
            self._keeper = subprocess.Popen(
                [sys.executable, "-I", str(KEEPER), temporary, *command, *flags],
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        self._printed = ""
        atexit.register(self.stop)
        try:
            self._wait_until_ready()
        except BaseException:
            self.stop()
            raise

    def __enter__(self) -> "Localnet":
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self.stop()

    @property
    def nodes(self) -> list[Node]:
        """All nodes, including stopped ones."""
        nodes = self._cluster()["nodes"]
        return [Node(node["name"], node["identity"], node["rpc"], node["websocket"], node.get("grpc", "")) for node in nodes]

    def fund(self, address: object, lamports: int = LAMPORTS_PER_SOL) -> str:
        """Pays lamports to an address, and waits until that is confirmed. Returns the transaction's signature.

        The address is its base58 text, or an object that prints as that, such as a `Pubkey` of `solders`.
        """
        cluster = self._cluster()
        paused = cluster.get("network", {}).get("paused", [])
        running = [node for number, node in enumerate(cluster["nodes"]) if node["pid"] and number not in paused]
        if not running:
            raise LocalnetError("no node is running that could fund an address; restart or resume one")
        node = running[0]
        deadline = time.monotonic() + self._timeout_s
        signature: str = self._request(node["rpc"], "requestAirdrop", [str(address), lamports])
        while True:
            status = self._request(node["rpc"], "getSignatureStatuses", [[signature]])["value"][0] or {}
            if status.get("err"):
                raise LocalnetError(f"the airdrop failed: {json.dumps(status['err'])}")
            if status.get("confirmationStatus") in ("confirmed", "finalized"):
                return signature
            if time.monotonic() > deadline:
                raise LocalnetError(f"{node['name']} did not confirm the airdrop within {self._timeout_s:g} s")
            time.sleep(ASK_EVERY_S)

    def kill(self, node: int) -> None:
        """Kills a node at once, as in a power failure."""
        self.order("kill", node)

    def restart(self, node: int) -> None:
        """Starts a node that was killed, or restarts a running one. It catches up by itself, which may take seconds."""
        self.order("restart", node)

    def pause(self, node: int) -> None:
        """Suspends a node's process."""
        self.order("pause", node)

    def resume(self, node: int) -> None:
        """Resumes a paused node."""
        self.order("resume", node)

    def partition(self, *groups: Sequence[int]) -> None:
        """Splits the network into groups that cannot reach each other, such as `partition([0, 1], [2])`.

        Nodes that are not named form one more group. Needs the option `faults`.
        """
        self.order("partition", *(",".join(map(str, group)) for group in groups))

    def heal(self) -> None:
        """Ends the partition and all other faults."""
        self.order("heal")

    def order(self, verb: str, *words: str | int) -> str:
        """Runs any `sundog localnet` command, such as `order("link", 0, 1, "--loss", 10)`. Returns its output."""
        command = [self._program, "localnet", verb, *map(str, words), "--dir", str(self.directory)]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace")
        if done.returncode != 0:
            raise LocalnetError(done.stderr.strip().removeprefix("error: ") or f"{verb} ended with {done.returncode}")
        return done.stdout.rstrip()

    def stop(self) -> None:
        """Stops all nodes, and waits until they have ended."""
        if self._log.closed:
            return
        assert self._keeper.stdin
        if not self._keeper.stdin.closed:
            # The keeper notices a byte even while a forked process holds the pipe open, too.
            with contextlib.suppress(BrokenPipeError), self._keeper.stdin as pipe:
                pipe.write(b"\n")
        self._keeper.wait()
        self._output()
        self._log.close()
        atexit.unregister(self.stop)

    def _wait_until_ready(self) -> None:
        deadline = time.monotonic() + self._timeout_s
        while not re.search("^localnet ready", self._output(), re.MULTILINE):
            if self._keeper.poll() is not None:
                raise self._failed("the localnet did not start")
            if time.monotonic() > deadline:
                raise self._failed(f"the localnet was not ready within {self._timeout_s:g} s")
            time.sleep(ASK_EVERY_S)

    def _output(self) -> str:
        """What the program has printed until now."""
        if not self._log.closed:
            self._printed += self._log.read()
        return self._printed

    def _failed(self, what: str) -> LocalnetError:
        last = "\n".join(self._output().splitlines()[-LAST_LINES:])
        return LocalnetError(f"{what}; the program's last lines:\n{last}")

    def _cluster(self) -> Any:
        """What `cluster.json` says now: nodes come, go and move while the localnet runs."""
        try:
            return json.loads(Path(self.directory, "cluster.json").read_bytes())
        except FileNotFoundError:
            raise self._failed("the localnet is not running any more") from None

    def _request(self, url: str, method: str, params: list[Any]) -> Any:
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).encode()
        request = urllib.request.Request(url, body, {"content-type": "application/json"})
        # No proxy can reach this machine's own addresses.
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(request, timeout=self._timeout_s) as response:
            answer = json.load(response)
        if "error" in answer:
            raise LocalnetError(f"{method}: {answer['error']['message']}")
        return answer["result"]


def _find_program() -> str:
    named = os.environ.get("SUNDOG_PROGRAM") or "sundog"
    program = shutil.which(named)
    if program is None:
        raise LocalnetError(
            f"the program {named} cannot be run; install it from a checkout of Sundog with"
            " `cargo install --locked --path validator`, or name it in the variable SUNDOG_PROGRAM"
        )
    return os.path.abspath(program)

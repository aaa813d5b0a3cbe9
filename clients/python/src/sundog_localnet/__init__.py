"""Run a real Solana cluster for the length of a test suite.

with Localnet(fast=True) as localnet:
    localnet.fund(address)
"""

import atexit
import contextlib
import fcntl
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
import warnings
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from types import TracebackType
from typing import Any

from ._cheats import Account, Cheatcodes, EpochInfo
from ._error import LocalnetError, LocalnetWarning, coded
from ._events import Events, Tail
from ._faults import FaultCommands, Settings, setup_flags, to_flags
from ._genesis import File, Program, account_flags, program_flags
from ._program import find_program
from ._status import Cause, NodeStatus, Status, parse_status
from ._wording import Worded, worded

__all__ = [
    "Account",
    "Cause",
    "EpochInfo",
    "Localnet",
    "LocalnetError",
    "LocalnetWarning",
    "Node",
    "NodeStatus",
    "Program",
    "Status",
]

KEEPER = Path(__file__).with_name("keeper.py")
LAMPORTS_PER_SOL = 1_000_000_000
ADDRESS = re.compile("[1-9A-HJ-NP-Za-km-z]{32,44}")
ASK_EVERY_S = 0.05
# How many of the program's last lines an error quotes.
LAST_LINES = 20
METHOD_NOT_FOUND = -32601
NOT_RUNNING = "the localnet is not running any more"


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


class Localnet(Cheatcodes, FaultCommands):
    """A cluster of validators on this machine. It stops when this process exits, even on a crash."""

    directory: Path
    """The data directory. Logs are in `node-0/validator.log` and so on."""

    def __init__(
        self,
        *,
        directory: str | os.PathLike[str] | None = None,
        reset: bool = False,
        validators: int | None = None,
        fast: bool = False,
        instant: bool = False,
        alpenglow: bool = False,
        faults: bool = False,
        cheatcodes: bool = False,
        fork: str | None = None,
        fork_cache: str | os.PathLike[str] | None = None,
        snapshot: str | os.PathLike[str] | None = None,
        programs: Mapping[Any, File | Program] | None = None,
        accounts: Mapping[Any, File | Account] | None = None,
        rpc_port: int = 0,
        flags: Iterable[str] = (),
        timeout_s: float = 120,
    ) -> None:
        """Starts a localnet, and waits until every node is ready.

        directory: a data directory to keep; by default a temporary directory that is removed at the end.
        reset: deletes the localnet in `directory` instead of resuming it.
        validators: how many; by default 3.
        fast: slots of 100 ms instead of 400 ms.
        instant: confirm and finalize transactions as fast as the validators can.
        alpenglow: runs Alpenglow instead of Tower BFT.
        faults: enables fault injection, which `partition`, `lag` and the other network and node faults need.
        cheatcodes: enables `set_account`, `time_travel` and the other cheatcodes.
        fork: the RPC URL of a cluster to fetch accounts from when they are first needed. Implies `cheatcodes`.
        fork_cache: a file that keeps the accounts fetched by `fork`, so that the next run works offline.
        snapshot: a file from `export_snapshot`, whose accounts are loaded at genesis.
        programs: programs to load at genesis, by address or keypair file: a `.so` file, or a `Program`.
        accounts: accounts to load at genesis, by address: an `Account`, or a file from `solana account --output json`.
        rpc_port: port of node 0's JSON-RPC; node i has this + 10 i. 0 means free ports.
        flags: extra flags for `sundog localnet`, such as `["--slots-per-epoch", "128"]`.
        timeout_s: how long the start, and later each `fund` or cheatcode, may take.
        """
        self._program = find_program()
        self._timeout_s = timeout_s
        temporary = tempfile.mkdtemp(prefix="sundog-localnet-")
        self.directory = Path(directory or Path(temporary, "localnet")).absolute()
        command = [self._program, "localnet", "--dir", str(self.directory), "--rpc-port", str(rpc_port)]
        command += to_flags(validators=validators, fast=bool(fast), faults=bool(faults), cheatcodes=bool(cheatcodes))
        command += to_flags(instant=bool(instant), alpenglow=bool(alpenglow), reset=bool(reset))
        environment = dict(os.environ)
        if isinstance(fork, str) and not fork.startswith("env:"):
            # A fork's URL can hold an API key, and every user of the machine can read a command line.
            environment["SUNDOG_FORK_URL"] = fork
            fork = "env:SUNDOG_FORK_URL"
        command += to_flags(fork=fork, fork_cache=fork_cache and os.fspath(fork_cache))
        command += to_flags(snapshot=snapshot and os.fspath(snapshot))
        try:
            command += program_flags(programs or {}) + account_flags(accounts or {}, temporary)
        except BaseException:
            shutil.rmtree(temporary)
            raise
        self._flags = list(flags)
        self._log = Tail(Path(temporary, "localnet.log"))
        self._events = Events(Path(temporary, "events.jsonl"))
        environment["SUNDOG_EVENTS"] = str(self._events.path)
        with self._log.path.open("ab") as output:
            # In a session of its own, the keeper outlives Ctrl-C for as long as it takes to stop the localnet.
            self._keeper = subprocess.Popen(
                [sys.executable, "-I", str(KEEPER), temporary, *command, *self._flags],
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
                env=environment,
            )
        atexit.register(self.stop)
        try:
            self._wait_until_ready()
            for event in self._events.of("warning"):
                warnings.warn(coded(LocalnetWarning, worded(event, self._flags)), stacklevel=2)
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
        return [
            Node(node["name"], node["identity"], node["rpc"], node["websocket"], node.get("grpc", ""))
            for node in self._cluster()["nodes"]
        ]

    @property
    def rpc_url(self) -> str:
        """The JSON-RPC URL for apps: node 0's, or the gateway's with `--conditions`."""
        return self._app_url("rpc")

    @property
    def ws_url(self) -> str:
        """The WebSocket URL for apps: node 0's, or the gateway's with `--conditions`."""
        return self._app_url("websocket")

    @property
    def dashboard_url(self) -> str:
        """The dashboard's URL."""
        return str(self._cluster()["page"])

    def status(self) -> Status:
        """Whether the cluster is healthy, and why not. Takes a second."""
        return parse_status(json.loads(self.order("status", "--json", "--measure=1")))

    def explain(self, signature: object = None, *, idls: Iterable[File] = ()) -> str:
        """Says why a transaction failed or where it went, as text. Without a signature, lists the recent failures.

        idls: Anchor IDL files that name instructions and errors, besides those in `target/idl`.
        """
        subject = [] if signature is None else [str(signature)]
        return self._command("explain", *subject, *(f"--idl={os.fspath(file)}" for file in idls))

    def add(self, *, binary: File | None = None, settings: Settings | None = None) -> Node:
        """Adds an unstaked node, such as an RPC node, and returns it. It catches up by itself within seconds.

        The options are those of `restart`.
        """
        index = len(self.nodes)
        self.order("add", *setup_flags(binary, settings))
        return self.nodes[index]

    def client(self, name: str, *, region: str | None = None) -> list[Node]:
        """Gives a client a place in the network, and returns the nodes with the URLs at which it reaches them."""
        self.order("client", name, *([f"--region={region}"] if region else []))
        placed = next(client for client in self._cluster()["clients"] if client["name"] == name.strip().lower())
        return [
            Node(node.name, node.identity, route["rpc"], route["websocket"], route["grpc"])
            for node, route in zip(self.nodes, placed["nodes"], strict=True)
        ]

    def fund(self, address: object, lamports: int = LAMPORTS_PER_SOL) -> str:
        """Pays lamports to an address, and waits until that is confirmed. Returns the transaction's signature.

        The address is its base58 text, or an object that prints as that, such as a `Pubkey` of `solders`.
        """
        if not ADDRESS.fullmatch(str(address)):
            raise LocalnetError(f'cannot fund "{address}", which is not an address; pass base58 text or a Pubkey')
        node = self._running_node("fund an address")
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

    def save(self, name: str) -> None:
        """Saves the state of all nodes under a name."""
        self.order("save", name)

    def restore(self, name: str) -> None:
        """Returns all nodes to a saved state, on the same ports."""
        self.order("restore", name)

    def order(self, verb: str, *words: str | int) -> str:
        """Runs any `sundog localnet` command, such as `order("logs", 2, "-n", 100)`. Returns its output."""
        return self._command("localnet", verb, *map(str, words))

    def _command(self, *words: str) -> str:
        command = [self._program, *words, "--dir", str(self.directory)]
        with (
            tempfile.TemporaryDirectory(prefix="sundog-command-") as temporary,
            contextlib.closing(Events(Path(temporary, "events.jsonl"))) as events,
        ):
            environment = {**os.environ, "SUNDOG_EVENTS": str(events.path)}
            done = subprocess.run(
                command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace"
            )

        if done.returncode == 0:
            return done.stdout.rstrip()
        if errors := events.of("error"):
            raise coded(LocalnetError, worded(errors[0], words), errors[0])
        raise LocalnetError(done.stderr.strip() or f"{' '.join(words)} ended with {done.returncode}")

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
        self._log.close()
        self._events.close()
        atexit.unregister(self.stop)

    def _wait_until_ready(self) -> None:
        deadline = time.monotonic() + self._timeout_s
        while not self._events.of("ready"):
            if self._keeper.poll() is not None:
                raise self._failed("the localnet did not start")
            if time.monotonic() > deadline:
                raise self._failed(f"the localnet was not ready within {self._timeout_s:g} s")
            time.sleep(ASK_EVERY_S)

    def _failed(self, what: str) -> LocalnetError:
        output, cause = self._log.text(), Worded("")
        if errors := self._events.of("error"):
            cause = worded(errors[0], self._flags)
            # The lines before the error can say why a node exited.
            output = output.partition(errors[0]["message"])[0] + cause.message
        last = "\n".join(output.splitlines()[-LAST_LINES:])
        return coded(LocalnetError, cause._replace(message=f"{what}; the program's last lines:\n{last}"))

    def _cluster(self) -> Any:
        """What `cluster.json` says now: nodes come, go and move while the localnet runs."""
        self._require_running()
        try:
            return json.loads(Path(self.directory, "cluster.json").read_bytes())
        except FileNotFoundError:
            raise self._failed(NOT_RUNNING) from None

    def _require_running(self) -> None:
        """A localnet that was killed leaves `cluster.json` behind, and another one may have its ports by now."""
        # Its processes hold this lock. Some file systems grant every lock, so the keeper must have ended too.
        try:
            with Path(self.directory, "lock").open("rb") as lock:
                fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return
        except OSError:
            pass
        if self._keeper.poll() is not None:
            raise self._failed(NOT_RUNNING)

    def _app_url(self, service: str) -> str:
        cluster = self._cluster()
        return str(cluster.get("gateway", cluster["nodes"][0])[service])

    def _running_node(self, purpose: str) -> Any:
        cluster = self._cluster()
        paused = cluster.get("network", {}).get("paused", [])
        running = [node for number, node in enumerate(cluster["nodes"]) if node["pid"] and number not in paused]
        if not running:
            raise LocalnetError(f"no node is running that could {purpose}; restart or resume one")
        # The gateway responds once its lagging nodes have the change too, so it needs a cluster without faults.
        if "gateway" in cluster and "network" not in cluster and running == cluster["nodes"]:
            return {**running[0], "rpc": cluster["gateway"]["rpc"]}
        return running[0]

    def _cheat(self, name: str, *params: object) -> Any:
        given = [param for param in params if param is not None]
        return self._request(self._running_node("apply a cheatcode")["rpc"], f"surfnet_{name}", given)

    def _request(self, url: str, method: str, params: list[Any]) -> Any:
        self._require_running()
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).encode()
        request = urllib.request.Request(url, body, {"content-type": "application/json"})
        # No proxy can reach this machine's own addresses.
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(request, timeout=self._timeout_s) as response:
                answer = json.load(response)
        except urllib.error.HTTPError as refusal:
            text = refusal.read().decode(errors="replace").strip()
            raise LocalnetError(f"{method}: HTTP {refusal.code} {text or refusal.reason}") from refusal
        if error := answer.get("error"):
            if error["code"] == METHOD_NOT_FOUND and method.startswith("surfnet_"):
                remedy = "cheatcodes=True, reset=True"
                message = f"{method}: Method not found: cheatcodes need a chain created with `{remedy}`"
                raise coded(LocalnetError, Worded(message, "cheatcodes-off", remedy))
            # Time travel reports "Internal error", with the cause in `data`.
            cause = f": {error['data']}" if isinstance(error.get("data"), str) else ""
            raise LocalnetError(f"{method}: {error['message']}{cause}")
        return answer["result"]

"""The real binary, driven through its commands and JSON-RPC."""

import contextlib
import json
import os
import subprocess
from http.client import HTTPConnection, HTTPException
from pathlib import Path

import psutil
from failure import TIMEOUT_S, Failure, require, until
from solders.keypair import Keypair

CONFIRMED = {"commitment": "confirmed"}
BLOCK_ENGINE = "/api/v1/bundles"


def keypair(wallet):
    return Keypair.from_seed(wallet.encode().ljust(32))


def address(wallet):
    return str(keypair(wallet).pubkey())


def address_in(keypair_file: Path) -> str:
    return str(Keypair.from_json(keypair_file.read_text()).pubkey())


class Rpc:
    def __init__(self, name, url):
        self.name, self.url = name, url

    def post(self, path: str, method: str, *params: object, headers: dict | None = None) -> tuple[int, dict]:
        """The HTTP status and the body of a call's response."""
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
        with contextlib.closing(HTTPConnection(self.url.removeprefix("http://"), timeout=TIMEOUT_S)) as connection:
            try:
                connection.request("POST", path, body, {"content-type": "application/json", **(headers or {})})
                response = connection.getresponse()
                return response.status, json.load(response)
            except (OSError, HTTPException, ValueError) as error:
                raise Failure("RPC stays up", f"{self.name}, {method}: {error!r}") from None

    def call(self, method, *params, headers=None, path="/"):
        _, response = self.post(path, method, *params, headers=headers)
        require("result" in response, f"{method} succeeds", f"{self.name}, {params}: {response.get('error')}")
        return response["result"]

    def ledger_call(self, method, *params):
        """A call that sees the ledger's own slots and real finality, whatever the cheats did."""
        return self.call(method, *params, headers={"Sundog-Ledger-View": "1"})

    def ledger_slot(self, commitment):
        return self.ledger_call("getSlot", {"commitment": commitment})

    def slot(self):
        return self.call("getSlot", CONFIRMED)

    def slots_traveled(self) -> int:
        """How far RPC's slot numbers are ahead of the ledger's."""

        def same_block() -> list[int]:
            shown, real = (call("getLatestBlockhash", CONFIRMED) for call in (self.call, self.ledger_call))
            is_same = shown["value"]["blockhash"] == real["value"]["blockhash"]
            return [shown["context"]["slot"], real["context"]["slot"]] if is_same else []

        number, slot = until("both views of RPC show one chain", same_block)
        return number - slot

    def balance(self, wallet):
        return self.call("getBalance", address(wallet), CONFIRMED)["value"]

    def blockhash(self, slot):
        return self.call("getBlock", slot, {**CONFIRMED, "transactionDetails": "none", "rewards": False})["blockhash"]


def has_exited(process):
    try:
        return process.status() == psutil.STATUS_ZOMBIE and process.num_threads() <= 1
    except psutil.NoSuchProcess:
        return True


class Localnet:
    def __init__(self, directory):
        self.directory = directory
        self.supervisor = None

    def command_line(self, command, *words):
        return [os.environ["SUNDOG_PROGRAM"], command, "--dir", str(self.directory), *map(str, words)]

    def run(self, *words, variables=None):
        """Returns a command's exit code and output."""
        done = self.complete(*words, variables=variables)
        return done.returncode, done.stdout + done.stderr

    def complete(self, *words: object, variables: dict[str, str] | None = None) -> subprocess.CompletedProcess[str]:
        """Runs a command, and keeps its result apart from its warnings, such as about a node that is down."""
        command = self.command_line(*words)
        environment = os.environ | (variables or {})
        try:
            return subprocess.run(command, env=environment, input="", capture_output=True, text=True, timeout=180)
        except subprocess.TimeoutExpired as late:
            raise Failure("commands end", f"{late}\n{late.stderr}") from None

    def order(self, verb, *words, variables=None):
        code, output = self.run("localnet", verb, *words, variables=variables)
        require(code == 0, f"`{verb}` succeeds", output)
        return output

    def start(self, *flags, variables):
        self.order("start", "--rpc-port", 0, "--wait", TIMEOUT_S, *flags, variables=variables)
        self.supervisor = psutil.Process(json.loads((self.directory / "control.json").read_text())["pid"])

    def stop(self):
        self.order("stop")
        self.supervisor = None

    def cluster(self):
        return json.loads((self.directory / "cluster.json").read_text())

    def node(self, number):
        return Rpc(f"node {number}", self.cluster()["nodes"][number]["rpc"])

    def kill(self):
        """Kills all processes. They are suspended first, because a node stops cleanly when its supervisor dies."""
        if self.supervisor is None:
            return

        processes = []
        with contextlib.suppress(psutil.NoSuchProcess):
            processes = [self.supervisor, *self.supervisor.children()]
        for action in (psutil.Process.suspend, psutil.Process.kill):
            for process in processes:
                with contextlib.suppress(psutil.NoSuchProcess):
                    action(process)

        until("killed processes exit", lambda: all(map(has_exited, processes)))
        self.supervisor = None

    def close(self):
        self.kill()
        # An interrupted start leaves a supervisor that we never learned of.
        self.run("localnet", "stop")

"""A program that `--watch` follows. Each build fails with an error code of its own."""

import base64
import struct
from pathlib import Path

from failure import require, until
from localnet import CONFIRMED, Localnet, Rpc, address, keypair
from solders.hash import Hash
from solders.instruction import Instruction
from solders.transaction import Transaction

ENTRYPOINT = 1 << 32


def elf(code: int) -> bytes:
    """An SBPF v3 program of two instructions, which returns `code`."""
    return link(struct.pack("<4I", 0xB7, code, 0x95, 0))


def link(text: bytes) -> bytes:
    """The ELF file of these SBPF v3 instructions."""
    header = struct.pack("<16sHHIQQQI6H", b"\x7fELF\2\1\1", 3, 247, 1, ENTRYPOINT, 64, 0, 3, 64, 56, 1, 64, 0, 0)
    segment = struct.pack("<II6Q", 1, 1, 120, ENTRYPOINT, ENTRYPOINT, len(text), len(text), 8)
    return header + segment + text


class WatchedProgram:
    def __init__(self, folder: Path) -> None:
        self.file = folder / "watched.so"
        self.flags = ["--watch", "--bpf-program", address("program"), self.file]
        self.code = 0
        self.calls = 0
        self.build()

    def build(self) -> None:
        self.code += 1
        self.file.write_bytes(elf(self.code))

    def call(self, node: Rpc) -> tuple[str, object]:
        """Returns a call's signature and error. Preflight rejects every call, so no balance changes."""
        self.calls += 1
        blockhash = Hash.from_string(node.call("getLatestBlockhash", CONFIRMED)["value"]["blockhash"])
        instruction = Instruction(keypair("program").pubkey(), str(self.calls).encode(), [])
        transaction = Transaction.new_signed_with_payer([instruction], keypair("a").pubkey(), [keypair("a")], blockhash)

        config = {"encoding": "base64", "preflightCommitment": "confirmed"}
        _, response = node.post("/", "sendTransaction", base64.b64encode(bytes(transaction)).decode(), config)
        require("error" in response, "preflight rejects a failing call", str(response))
        return str(transaction.signatures[0]), response["error"].get("data", {}).get("err")

    def check(self, localnet: Localnet, nodes: list[Rpc]) -> None:
        expected = {"InstructionError": [0, {"Custom": self.code}]}
        until("every node runs the newest build", lambda: all(self.call(node)[1] == expected for node in nodes))

        signature, _ = self.call(nodes[0])
        done = localnet.complete("explain", signature, "--folded")
        units = sum(int(line.split()[-1]) for line in done.stdout.splitlines()) if done.returncode == 0 else None
        require(units == 2, "`explain` profiles a rejected call", done.stdout + done.stderr)

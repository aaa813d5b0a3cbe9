"""Heavy transactions, and nodes that get little CPU time. Neither may stop the chain."""

import base64
import contextlib
import json
import os
import random
import signal
import struct
import time
from pathlib import Path

from checks import is_confirmed
from failure import require, until
from localnet import CONFIRMED, Rpc, address, keypair
from model import SOL
from programs import link
from solders.compute_budget import set_compute_unit_limit
from solders.hash import Hash
from solders.instruction import Instruction
from solders.transaction import Transaction
from source import system_account

CALLS = 40
UNITS = 1_400_000
# Each takes 25,000 units. The hash of the syscall's name is its number.
RECOVERIES = 55
SOL_SECP256K1_RECOVER = 0x17E40350
STARVED_S = 6


def recovering_program() -> bytes:
    """Recovers a key from the hash and the signature in its instruction data, again and again."""

    def point(register: int, offset: int) -> list[tuple[int, int, int, int]]:
        return [(0xBF, 0x60 | register, 0, 0), (0x07, register, 0, offset)]

    # Register 6 keeps the input. The key goes to the stack, below register 10.
    arguments = [*point(1, 16), (0xB7, 2, 0, 0), *point(3, 48), (0xBF, 0xA4, 0, 0), (0x07, 4, 0, -64)]
    recover = [*arguments, (0x85, 0, 0, SOL_SECP256K1_RECOVER)]
    code = [(0xBF, 0x16, 0, 0), *recover * RECOVERIES, (0x95, 0, 0, 0)]
    return link(b"".join(struct.pack("<BBhi", *instruction) for instruction in code))


def genesis_flags(folder: Path) -> list[object]:
    """The program, and a payer whose balance the model does not follow. `--watch` ignores accounts from files."""
    data = base64.b64encode(recovering_program()).decode()
    loader = "BPFLoader2111111111111111111111111111111111"
    program = system_account(SOL) | {"data": [data, "base64"], "owner": loader, "executable": True}
    program["space"] = len(recovering_program())

    flags: list[object] = []
    for name, account in {"heavy": program, "spender": system_account(SOL)}.items():
        file = folder / f"{name}.json"
        file.write_text(json.dumps({"pubkey": address(name), "account": account}))
        flags += ["--account", address(name), file]
    return flags


def send_burst(node: Rpc) -> list[str]:
    blockhash = Hash.from_string(node.call("getLatestBlockhash", CONFIRMED)["value"]["blockhash"])
    payer, signatures = keypair("spender"), []
    for _ in range(CALLS):
        # Any hash has a key for the signature (1, 1).
        call = Instruction(keypair("heavy").pubkey(), os.urandom(32) + 2 * (1).to_bytes(32, "big"), [])
        instructions = [set_compute_unit_limit(UNITS), call]
        wire = bytes(Transaction.new_signed_with_payer(instructions, payer.pubkey(), [payer], blockhash))
        config = {"encoding": "base64", "skipPreflight": True}
        signatures.append(node.call("sendTransaction", base64.b64encode(wire).decode(), config))
    return signatures


def wait_for_burst(node: Rpc, signatures: list[str]) -> None:
    def statuses() -> list[dict]:
        found = node.call("getSignatureStatuses", signatures, {"searchTransactionHistory": True})["value"]
        return found if all(map(is_confirmed, found)) else []

    errors = [status["err"] for status in until("a heavy burst lands", statuses) if status["err"]]
    require(not errors, "a heavy burst succeeds", str(errors))


def starve(groups: list[list[int]]) -> None:
    """Lets each group of processes run for about a quarter of the time. The localnet is not told."""
    dice, end = random.Random(0), time.monotonic() + STARVED_S
    try:
        while time.monotonic() < end:
            for group in groups:
                send(group, signal.SIGCONT if dice.random() < 0.25 else signal.SIGSTOP)
            time.sleep(dice.uniform(0.05, 0.3))
    finally:
        for group in groups:
            send(group, signal.SIGCONT)


def send(pids: list[int], which: signal.Signals) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, which)

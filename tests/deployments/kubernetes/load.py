"""Transfers that run throughout a test, and the record of what the cluster said about them."""

import base64
import contextlib
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from threading import Event
from typing import Any

from cluster import Cluster, Unavailable, until
from solders.hash import Hash
from solders.keypair import Keypair
from solders.system_program import transfer
from solders.transaction import Transaction

RPC = "services/sundog-rpc"
VALIDATORS = "services/sundog-validators"
TRANSFERS_PER_SECOND = 20
# Each transfer adds its number to this, which makes it unique. It is enough to make the recipient rent-exempt.
LAMPORTS = 1_000_000
STATUSES_MAX = 256
# A transfer that is not confirmed by then has an expired blockhash, unless the chain was halted.
PENDING_S = 120
# A restarting leader's slots are skipped, and a root takes 32 blocks in a row. A halt lasts longer than this.
STALL_S = 45


class Load:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.payer = Keypair()
        self.recipient = Keypair().pubkey()
        self.sent = 0
        self.pending: dict[str, tuple[float, int]] = {}
        # The slot and the lamports of each transfer that a node reported as confirmed.
        self.confirmed: dict[str, tuple[int, int]] = {}
        self.finalized_slot = 0
        self.finalized_times: list[float] = []

    def send(self) -> None:
        blockhash = self.cluster.call(RPC, "getLatestBlockhash", {"commitment": "confirmed"})["value"]["blockhash"]
        for _ in range(TRANSFERS_PER_SECOND):
            self.sent += 1
            lamports = LAMPORTS + self.sent
            pay = transfer({"from_pubkey": self.payer.pubkey(), "to_pubkey": self.recipient, "lamports": lamports})
            signed = Transaction.new_signed_with_payer([pay], None, [self.payer], Hash.from_string(blockhash))
            self.pending[str(signed.signatures[0])] = time.monotonic(), lamports
            options = {"encoding": "base64", "skipPreflight": True}
            self.cluster.call(RPC, "sendTransaction", base64.b64encode(bytes(signed)).decode(), options)

    def statuses(self, target: str, signatures: list[str], history: bool) -> Iterator[tuple[str, Any]]:
        for start in range(0, len(signatures), STATUSES_MAX):
            batch = signatures[start : start + STATUSES_MAX]
            response = self.cluster.call(target, "getSignatureStatuses", batch, {"searchTransactionHistory": history})
            yield from zip(batch, (status or {} for status in response["value"]), strict=True)

    def record_confirmations(self) -> None:
        for signature, status in self.statuses(RPC, list(self.pending), history=False):
            sent_at, lamports = self.pending[signature]
            if status.get("confirmationStatus") in ("confirmed", "finalized"):
                assert status["err"] is None, f"{signature} failed: {status['err']}"
                self.confirmed[signature] = status["slot"], lamports
            if signature in self.confirmed or time.monotonic() - sent_at > PENDING_S:
                del self.pending[signature]

    def record_finality(self) -> None:
        slot = self.cluster.call(VALIDATORS, "getSlot", {"commitment": "finalized"})
        if slot > self.finalized_slot:
            self.finalized_slot = slot
            self.finalized_times.append(time.monotonic())

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        payer, stop = str(self.payer.pubkey()), Event()
        self.cluster.call(RPC, "requestAirdrop", payer, 1000 * 10**9)
        until("the airdrop is finalized", 120, lambda: self.cluster.call(RPC, "getBalance", payer)["value"])

        def every_second(*steps: Callable[[], None]) -> None:
            while not stop.is_set():
                started = time.monotonic()
                for step in steps:
                    # The tests stop nodes on purpose. `progress` fails if too little gets through.
                    with contextlib.suppress(Unavailable):
                        step()
                stop.wait(started + 1 - time.monotonic())

        with ThreadPoolExecutor() as threads:
            tasks = [
                threads.submit(every_second, self.send, self.record_confirmations),
                threads.submit(every_second, self.record_finality),
            ]
            try:
                yield
            finally:
                stop.set()
                for task in tasks:
                    task.result()

    @contextlib.contextmanager
    def progress(self, may_halt: bool = False) -> Iterator[None]:
        """Checks that the chain keeps finalizing during a step, and confirms new transfers after it."""
        started, before = time.monotonic(), len(self.confirmed)
        yield

        newest = LAMPORTS + self.sent

        def has_finalized_a_new_transfer() -> bool:
            transfers = list(self.confirmed.values())
            return any(lamports > newest and slot <= self.finalized_slot for slot, lamports in transfers)

        until("a new transfer is finalized", 180, has_finalized_a_new_transfer)
        times = [started, *(at for at in self.finalized_times if at > started), time.monotonic()]
        stall = max(later - earlier for earlier, later in zip(times, times[1:], strict=False))
        count = len(self.confirmed) - before
        print(f"    {times[-1] - started:.0f} s, {count} transfers confirmed, longest wait for a root {stall:.0f} s")
        assert may_halt or stall < STALL_S, f"nothing was finalized for {stall:.0f} s"

    def audit(self, with_history: list[str]) -> None:
        """Every node has the lamports of the confirmed transfers, and the named pods have each in its original slot."""
        confirmed = dict(self.confirmed)
        last_slot = max(slot for slot, _ in confirmed.values())
        total = sum(lamports for _, lamports in confirmed.values())

        for pod in self.cluster.nodes():
            self.cluster.await_root(pod, last_slot)
            balance = self.cluster.call(f"pods/{pod}", "getBalance", str(self.recipient))["value"]
            assert balance >= total, f"{total} lamports were confirmed, but {pod} has {balance}"

        for pod in with_history:
            for signature, status in self.statuses(f"pods/{pod}", list(confirmed), history=True):
                slot = confirmed[signature][0]
                is_final = status.get("slot") == slot and status["confirmationStatus"] == "finalized"
                assert is_final, f"{signature} was confirmed in slot {slot}, but {pod} has {status}"
        print(f"    all {len(confirmed)} confirmed transfers are finalized, of {self.sent} sent")

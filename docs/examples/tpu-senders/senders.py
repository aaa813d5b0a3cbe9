"""Two senders make the same transfers, straight to the leaders. Usage: senders.py RPC_URL [SECONDS]"""

import asyncio
import sys
import time
from collections.abc import Callable

from solders.hash import Hash
from solders.keypair import Keypair
from solders.system_program import transfer
from solders.transaction import Transaction
from tpu import Validators, rpc

SLOT_SECONDS = 0.4
TRANSFERS_PER_SECOND = 4
# How long the stale sender trusts what it has looked up.
CACHE_SECONDS = 10
# How many leaders the tracking sender gives each transaction to.
FANOUT = 2
# The schedule is fetched once, so it must outlast the run.
SCHEDULE_SLOTS = 2_000
CONFIRMED = {"commitment": "confirmed"}


class Chain:
    """The leader schedule, a recent blockhash, and an estimate of the current slot."""

    def __init__(self, url: str, first_slot: int, leaders: list[str]) -> None:
        self.url = url
        self.first_slot = first_slot
        self.leaders = leaders
        self.blockhash = Hash.default()
        self.seen_slot = first_slot
        self.seen_at = time.monotonic()

    async def refresh(self) -> None:
        slot, latest = await asyncio.gather(
            rpc(self.url, "getSlot", {"commitment": "processed"}), rpc(self.url, "getLatestBlockhash", CONFIRMED)
        )
        self.blockhash = Hash.from_string(latest["value"]["blockhash"])
        if slot > self.seen_slot:
            self.seen_slot = slot
            self.seen_at = time.monotonic()

    async def follow(self) -> None:
        while True:
            await asyncio.sleep(SLOT_SECONDS / 4)
            await self.refresh()

    def upcoming_leaders(self) -> list[str]:
        """The leaders from the current slot on. RPC's slot stands still while a leader is dead, so this counts on."""
        slot = self.seen_slot + 1 + int((time.monotonic() - self.seen_at) / SLOT_SECONDS)
        return self.leaders[slot - self.first_slot :]


Strategy = Callable[[Chain, Validators], list[str]]


class Stale:
    """Looks up the leader, and then trusts the answer for ten seconds. A leader lasts for four slots."""

    leader = ""
    expires = 0.0

    def __call__(self, chain: Chain, validators: Validators) -> list[str]:
        if time.monotonic() >= self.expires:
            self.leader = chain.upcoming_leaders()[0]
            self.expires = time.monotonic() + CACHE_SECONDS
        return [self.leader]


def tracking(chain: Chain, validators: Validators) -> list[str]:
    """Sends to the next two leaders that are up, in case the first one's slots end before the transaction arrives."""
    distinct = dict.fromkeys(chain.upcoming_leaders())
    return [leader for leader in distinct if validators.is_up(leader)][:FANOUT]


async def fund(url: str, payer: Keypair) -> None:
    await rpc(url, "requestAirdrop", str(payer.pubkey()), 1_000_000_000)
    while (await rpc(url, "getBalance", str(payer.pubkey()), CONFIRMED))["value"] == 0:
        await asyncio.sleep(SLOT_SECONDS)


async def run(name: str, strategy: Strategy, chain: Chain, payer: Keypair, seconds: int) -> None:
    """Sends each transfer once. The payer's key is also the sender's identity on the TPU."""
    validators = Validators(payer)
    nodes = await rpc(chain.url, "getClusterNodes")
    tasks = [
        asyncio.create_task(validators.stay_connected(node["pubkey"], node["tpuQuic"]))
        for node in nodes
        if node["tpuQuic"]
    ]
    await asyncio.sleep(2)

    count = seconds * TRANSFERS_PER_SECOND
    for lamports in range(count):
        instruction = transfer({"from_pubkey": payer.pubkey(), "to_pubkey": payer.pubkey(), "lamports": lamports})
        transaction = Transaction.new_signed_with_payer([instruction], payer.pubkey(), [payer], chain.blockhash)
        for leader in strategy(chain, validators):
            validators.send(leader, bytes(transaction))
        await asyncio.sleep(1 / TRANSFERS_PER_SECOND)

    # The last transfers are still on their way.
    await asyncio.sleep(1)
    for task in tasks:
        task.cancel()
    print(f"{name} sent {count} as {payer.pubkey()}")


async def main(url: str, seconds: int) -> None:
    strategies: dict[str, Strategy] = {"stale": Stale(), "tracking": tracking}
    payers = {name: Keypair() for name in strategies}
    await asyncio.gather(*(fund(url, payer) for payer in payers.values()))

    first_slot = await rpc(url, "getSlot", CONFIRMED)
    chain = Chain(url, first_slot, await rpc(url, "getSlotLeaders", first_slot, SCHEDULE_SLOTS))
    await chain.refresh()
    following = asyncio.create_task(chain.follow())
    await asyncio.gather(*(run(name, strategy, chain, payers[name], seconds) for name, strategy in strategies.items()))
    following.cancel()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], int(sys.argv[2]) if len(sys.argv) > 2 else 30))

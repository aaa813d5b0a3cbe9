"""Measures how a cluster's TPUs treat a stock QUIC client. The cluster may be Sundog's or Agave's."""

import asyncio
import contextlib
import sys
import time
from pathlib import Path

from solders.hash import Hash
from solders.system_program import transfer
from solders.transaction import Transaction

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "docs/examples/tpu-senders"))
from tpu import configuration, dial, rpc  # noqa: E402

CONFIRMED = {"commitment": "confirmed"}
WAIT_SECONDS = 180


async def until(probe):
    deadline = time.monotonic() + WAIT_SECONDS
    while not (found := await probe()):
        assert time.monotonic() < deadline, f"{probe.__name__} did not happen"
        await asyncio.sleep(0.1)
    return found


async def wait_slots(url, count):
    last = await rpc(url, "getSlot", CONFIRMED) + count

    async def slots_passed():
        return await rpc(url, "getSlot", CONFIRMED) >= last

    await until(slots_passed)


async def wait_until_far(url, identity):
    """Waits until a validator leads in none of the slots that a probe can take."""

    async def is_far():
        return identity not in await rpc(url, "getSlotLeaders", await rpc(url, "getSlot", CONFIRMED), 64)

    await until(is_far)


async def fund(url, payer):
    await rpc(url, "requestAirdrop", str(payer.pubkey()), 1_000_000_000)

    async def funded():
        return (await rpc(url, "getBalance", str(payer.pubkey())))["value"]

    await until(funded)


async def transfers(url, payer, count):
    blockhash = Hash.from_string((await rpc(url, "getLatestBlockhash", CONFIRMED))["value"]["blockhash"])
    own = {"from_pubkey": payer.pubkey(), "to_pubkey": payer.pubkey()}
    return [
        Transaction.new_signed_with_payer([transfer({**own, "lamports": lamports})], payer.pubkey(), [payer], blockhash)
        for lamports in range(count)
    ]


@contextlib.asynccontextmanager
async def connected(address, identity):
    """A connection whose handshake has succeeded or failed."""
    transport, connection = await dial(address, configuration(identity))

    async def settled():
        return connection.is_open or connection.has_ended

    try:
        await until(settled)
        yield connection
    finally:
        connection.close()
        transport.close()


async def landed_slots(url, transactions):
    slots = []
    for start in range(0, len(transactions), 256):
        signatures = [str(each.signatures[0]) for each in transactions[start : start + 256]]
        statuses = await rpc(url, "getSignatureStatuses", signatures)
        slots += [status["slot"] for status in statuses["value"] if status]
    return slots


async def landed_through(url, address, identity, payer):
    """How many of 80 transfers land within 16 slots, if only this TPU gets them."""
    sent = await transfers(url, payer, 80)
    async with connected(address, identity) as connection:
        for transaction in sent:
            connection.send(bytes(transaction))
        connection.keep_alive()
        await wait_slots(url, 4)
    await wait_slots(url, 12)
    return len(await landed_slots(url, sent))


async def seconds_to_send(address, identity, count):
    """How long the TPU takes to grant this many streams. It grants a new one for each that it has read."""
    async with connected(address, identity) as connection:
        started = time.monotonic()
        for number in range(count):
            connection.send(number.to_bytes(200, "little"))

        async def all_read():
            assert connection.is_open
            connection.keep_alive()
            return connection._quic._remote_max_streams_uni >= count

        await until(all_read)
        return time.monotonic() - started


async def connections_accepted(address, new_identity, attempts):
    """How many connections from one address succeed before the first that does not."""
    accepted = 0
    while accepted < attempts:
        async with connected(address, new_identity()) as connection:
            if not connection.is_open:
                break
        accepted += 1
    return accepted

"""The set-up of the generated solana-py tests."""

import asyncio
import os
from types import SimpleNamespace

from solana.rpc.async_api import AsyncClient
from solana.rpc.commitment import Confirmed
from solders.keypair import Keypair


async def confirm(client, signature):
    last_height = (await client.get_latest_blockhash()).value.last_valid_block_height
    statuses = await client.confirm_transaction(signature, sleep_seconds=0.1, last_valid_block_height=last_height)
    assert statuses.value[0].err is None


def run(steps, is_shared):
    async def with_order():
        url, payer = os.environ["SOLANA_RPC_URL"], Keypair()
        async with AsyncClient(url, Confirmed) as client, AsyncClient(url, Confirmed) as other:
            await confirm(client, (await client.request_airdrop(payer.pubkey(), 10**9)).value)
            order = SimpleNamespace(client=client if is_shared else other, payer=payer, to=Keypair().pubkey())
            order.lamports, order.websocket_url = 10**8, os.environ["SOLANA_WS_URL"]
            await steps(order)

    asyncio.run(with_order())

import asyncio
import os

from solana.rpc.async_api import AsyncClient
from solana.rpc.commitment import Confirmed
from solders.keypair import Keypair


async def use_product() -> None:
    async with AsyncClient(os.environ.get("SOLANA_RPC_URL", "http://127.0.0.1:8899"), Confirmed) as client:
        wallet = Keypair()
        airdrop = await client.request_airdrop(wallet.pubkey(), 10_000_000_000)
        await client.confirm_transaction(airdrop.value, Confirmed)

        # Import your product, and call it here with this client and wallet:
        # await pay(client, wallet)


def test_the_product_sends_a_transaction() -> None:
    asyncio.run(use_product())

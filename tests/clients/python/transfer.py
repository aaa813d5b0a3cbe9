"""Confirms a transfer over a WebSocket, like a user's first script. Arguments: RPC_URL WEBSOCKET_URL"""

import asyncio
import sys

from solana.rpc.async_api import AsyncClient
from solana.rpc.commitment import Confirmed
from solana.rpc.websocket_api import SolanaWsClient
from solders.keypair import Keypair
from solders.message import MessageV0
from solders.system_program import TransferParams, transfer
from solders.transaction import VersionedTransaction

SOL = 1_000_000_000


async def main(rpc, websocket):
    payer, recipient = Keypair(), Keypair().pubkey()
    async with AsyncClient(rpc, commitment=Confirmed, timeout=30) as client, SolanaWsClient(websocket) as socket:
        await client.confirm_transaction((await client.request_airdrop(payer.pubkey(), 2 * SOL)).value, Confirmed)
        blockhash = (await client.get_latest_blockhash()).value.blockhash
        instruction = transfer(TransferParams(from_pubkey=payer.pubkey(), to_pubkey=recipient, lamports=SOL))
        transaction = VersionedTransaction(MessageV0.try_compile(payer.pubkey(), [instruction], [], blockhash), [payer])
        await socket.signature_subscribe(signature=transaction.signatures[0], commitment=Confirmed)
        await client.send_transaction(transaction)
        await socket.recv()
        print("received", (await client.get_balance(recipient)).value)


asyncio.run(main(*sys.argv[1:]))

from solana.rpc.async_api import AsyncClient
from solana.rpc.commitment import Confirmed
from solders.keypair import Keypair
from solders.message import MessageV0
from solders.system_program import TransferParams, transfer
from solders.transaction import VersionedTransaction


async def pay(client: AsyncClient, wallet: Keypair) -> None:
    blockhash = (await client.get_latest_blockhash()).value.blockhash
    instruction = transfer(TransferParams(from_pubkey=wallet.pubkey(), to_pubkey=Keypair().pubkey(), lamports=10**9))
    transaction = VersionedTransaction(MessageV0.try_compile(wallet.pubkey(), [instruction], [], blockhash), [wallet])
    await client.confirm_transaction((await client.send_transaction(transaction)).value, Confirmed)

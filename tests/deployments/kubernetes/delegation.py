"""Stake that a user delegates with their own key."""

import base64
import struct

from checks import SOL
from cluster import Cluster, until
from load import VALIDATORS
from solders.hash import Hash
from solders.instruction import AccountMeta, Instruction
from solders.keypair import Keypair
from solders.pubkey import Pubkey
from solders.system_program import create_account
from solders.sysvar import CLOCK, RENT, STAKE_HISTORY
from solders.transaction import Transaction

STAKE = Pubkey.from_string("Stake11111111111111111111111111111111111111")
STAKE_CONFIG = Pubkey.from_string("StakeConfig11111111111111111111111111111111")
ACCOUNT_BYTES = 200
INITIALIZE, DELEGATE = struct.pack("<I", 0), struct.pack("<I", 2)
NO_LOCKUP = bytes(48)
# A stake account has its vote account here, and its deactivation epoch there.
VOTER, DEACTIVATION = slice(124, 156), slice(172, 180)


def delegations(cluster: Cluster) -> dict[str, tuple[bytes, bytes]]:
    """The vote account and deactivation epoch of each stake account. Rewards change neither."""
    options = {"encoding": "base64", "commitment": "confirmed", "filters": [{"dataSize": ACCOUNT_BYTES}]}
    accounts = until(
        "a validator responds", 60, lambda: cluster.call(VALIDATORS, "getProgramAccounts", str(STAKE), options)
    )
    data = {account["pubkey"]: base64.b64decode(account["account"]["data"][0]) for account in accounts}
    return {address: (state[VOTER], state[DEACTIVATION]) for address, state in data.items()}


def delegate(cluster: Cluster, vote_account: str, sol: int) -> None:
    wallet, account = Keypair(), Keypair()
    user, stake = wallet.pubkey(), account.pubkey()
    until("the faucet pays", 60, lambda: cluster.call(VALIDATORS, "requestAirdrop", str(user), (sol + 1) * SOL))
    confirmed = {"commitment": "confirmed"}
    until("the user is funded", 120, lambda: cluster.call(VALIDATORS, "getBalance", str(user), confirmed)["value"])

    def reads(*addresses: Pubkey) -> list[AccountMeta]:
        return [AccountMeta(stake, False, True), *(AccountMeta(address, False, False) for address in addresses)]

    delegating = reads(Pubkey.from_string(vote_account), CLOCK, STAKE_HISTORY, STAKE_CONFIG)
    instructions = [
        create_account(
            {"from_pubkey": user, "to_pubkey": stake, "lamports": sol * SOL, "space": ACCOUNT_BYTES, "owner": STAKE}
        ),
        Instruction(STAKE, INITIALIZE + bytes(user) * 2 + NO_LOCKUP, reads(RENT)),
        Instruction(STAKE, DELEGATE, [*delegating, AccountMeta(user, True, False)]),
    ]

    # The stake program rejects everything while an epoch's rewards are paid, so this sends until the account exists.
    def is_delegated() -> bool:
        if str(stake) in delegations(cluster):
            return True
        blockhash = Hash.from_string(cluster.call(VALIDATORS, "getLatestBlockhash", confirmed)["value"]["blockhash"])
        signed = Transaction.new_signed_with_payer(instructions, user, [wallet, account], blockhash)
        options = {"encoding": "base64", "preflightCommitment": "confirmed"}
        cluster.call(VALIDATORS, "sendTransaction", base64.b64encode(bytes(signed)).decode(), options)
        return False

    until("the user has delegated", 120, is_delegated)

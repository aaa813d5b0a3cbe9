"""Parquet exports: one that `export` steps extend, and one that follows the chain through everything."""

import signal
import subprocess
from itertools import pairwise

import duckdb
from failure import TIMEOUT_S, require, until
from localnet import CONFIRMED, address

COMPLETE = "an export that exits 0 has its data"


def rows(destination, table, columns):
    files = [str(file) for file in destination.glob(f"slots-*/{table}.parquet")]
    return duckdb.read_parquet(files).order("slot").select(columns).fetchall() if files else []


def exported_chain(destination):
    """Checks that the blocks form one chain, and returns their hashes by slot."""
    blocks = rows(destination, "blocks", "slot, blockhash, parent_slot, parent_blockhash")
    for parent, child in pairwise(blocks):
        require(parent[0] != child[0], "an export has one block for each slot", f"slot {child[0]} has two")
    for parent, child in pairwise(blocks):
        require(parent[:2] == child[2:], "an export is one chain", f"{child} does not follow {parent}")
    return {slot: blockhash for slot, blockhash, *_ in blocks}


class Export:
    def __init__(self, localnet, destination):
        self.localnet, self.destination = localnet, destination
        self.blocks = {}
        # Once the chain has dropped blocks that the export may hold, refusing to continue is right.
        self.may_refuse = False

    def extend(self, state):
        """Exports up to the confirmed slot. Returns False if the command refused, and was right to."""
        node = self.localnet.node(0)
        tip = node.slot()
        code, output = self.localnet.run("export", self.destination, "--to-slot", tip)
        earlier, self.blocks = self.blocks, exported_chain(self.destination)
        require(earlier.items() <= self.blocks.items(), "an export only grows", output)

        first = node.call("getFirstAvailableBlock")
        if code != 0:
            require(earlier and (self.may_refuse or max(earlier) < first), "`export` succeeds", output)
            return False

        missing = set(node.call("getBlocks", first, tip, CONFIRMED)) - set(self.blocks)
        require(not missing, COMPLETE, f"it lacks slots {sorted(missing)}: {output}")
        require(self.blocks[tip] == node.blockhash(tip), COMPLETE, f"it has another block in slot {tip}: {output}")
        self.check_contents(state, first)
        self.may_refuse = False
        return True

    def check_contents(self, state, first):
        transactions = rows(self.destination, "transactions", "signature, slot")
        for payment in state.payments:
            count = transactions.count((payment.signature, payment.slot))
            require(count == 1 or payment.slot < first, COMPLETE, f"it has {payment} {count} times")

        written = dict(rows(self.destination, "account_writes", "address, lamports"))
        for wallet, lamports in state.balances.items():
            if address(wallet) in written or any(payment.slot >= first for payment in state.history(wallet)):
                found = written.get(address(wallet))
                require(found == lamports, COMPLETE, f"wallet {wallet} has {found} lamports, not {lamports}")

    def check_unchanged(self):
        require(exported_chain(self.destination) == self.blocks, COMPLETE, "it lost blocks after the command ended")


class Follower:
    def __init__(self, localnet, destination):
        self.destination, self.log = destination, destination.with_suffix(".log")
        self.may_refuse = False
        with self.log.open("w") as log:
            self.process = subprocess.Popen(localnet.command_line("export", destination), stdout=log, stderr=log)

    def wait_until_connected(self):
        until("`export` connects", lambda: "exporting" in self.log.read_text())

    def finish(self):
        self.process.send_signal(signal.SIGINT)
        code = self.process.wait(TIMEOUT_S)
        require(code == 0 or self.may_refuse, "`export` outlasts outages", self.log.read_text())
        exported_chain(self.destination)

    def close(self):
        self.process.kill()
        self.process.wait()

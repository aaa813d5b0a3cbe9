"""Carries out a plan's steps on a localnet and on the model, and compares the two after each."""

import base64
import json
import shutil
import time
from dataclasses import replace

from checks import LAG_SLOTS, check_conditions, check_retention, check_state, is_confirmed
from exports import Export, Follower
from failure import TIMEOUT_S, Failure, require, until
from indexer import Indexer
from localnet import CONFIRMED, Localnet, address, keypair
from model import GENESIS_BALANCES, SOL, SOURCE_BALANCE, Model, Payment
from plan import OPERATIONS, Situation, after, split
from solders.hash import Hash
from solders.keypair import Keypair
from solders.pubkey import Pubkey
from solders.system_program import transfer
from solders.transaction import Transaction
from source import system_account

# Long enough for each side to lead, and so to build its own fork.
PARTITION_S = 2.5
TIP = 1_000


class Session:
    def __init__(self, features, folder, disk, source):
        self.now = Situation(features)
        self.folder, self.disk, self.source = folder, disk, source
        self.root = disk.root if disk else folder
        self.localnet = Localnet(self.root / "localnet")
        self.model = Model("fork" in features)
        self.indexer = Indexer()
        self.exported = Export(self.localnet, self.root / "export")
        self.follower = None
        self.steps_taken = 0
        self.first_slot = 0
        # When the localnet last ran, and whether the disk has since lost writes of that run.
        self.killed_at = None
        self.lost_writes = False

    def start(self):
        profile = self.folder / "conditions.toml"
        profile.write_text(f'base = "calm"\n[faults]\nstale = {{ percent = 50, lengths = [{LAG_SLOTS}] }}\n')
        self.source.funded.add(address("c"))
        flags_of = {
            "alpenglow": ["--alpenglow"],
            "instant": ["--instant"],
            "cheats": ["--cheatcodes"],
            "fork": ["--fork", self.source.url],
            "conditions": ["--conditions", profile],
            "limit": ["--limit-ledger-size", 1_000],
            "long-blockhash": ["--blockhash-blocks", 600],
            "trace": [],
        }

        flags = ["--fast", "--faults"]
        for feature in sorted(self.now.features):
            flags += flags_of[feature]
        for wallet, lamports in GENESIS_BALANCES.items():
            file = self.folder / f"{wallet}.json"
            file.write_text(json.dumps({"pubkey": address(wallet), "account": system_account(lamports)}))
            flags += ["--account", address(wallet), file]

        self.localnet.start(*flags)
        self.first_slot = self.node.ledger_call("getFirstAvailableBlock")
        self.check()

    def take(self, step):
        name, argument = split(step)
        before, self.now = self.now, after(self.now, step)
        self.steps_taken += 1

        watched = set(before.live_nodes) & set(self.now.live_nodes) if OPERATIONS[name].is_watched else []
        with self.indexer.watching([self.localnet.node(number) for number in watched]):
            getattr(self, name.replace("-", "_"))(argument)

        self.check()
        if name in ("resume", "restore", "reset", "heal", "restart-node"):
            self.check_settings()

    def finish(self):
        if self.follower:
            self.follower.finish()

    def close(self):
        if self.follower:
            self.follower.close()
        self.localnet.close()

    @property
    def node(self):
        return self.localnet.node(0)

    def current_nodes(self):
        return [self.localnet.node(number) for number in self.now.current_nodes]

    def check(self):
        for node in self.current_nodes():
            check_state(node, self.model.state, self.model.signatures)
            check_retention(node, self.first_slot, "limit" in self.now.features)
            self.indexer.read(node)
        self.exported.check_unchanged()

    def check_settings(self):
        if "fork" in self.now.features:
            wallet = f"unread {self.steps_taken}"
            self.source.funded.add(address(wallet))
            lamports = self.node.balance(wallet)
            require(lamports == SOURCE_BALANCE, "a fork keeps its source", f"7 SOL read as {lamports} lamports")
        if "conditions" in self.now.features:
            check_conditions(self.localnet)

    def wait_for(self, commitment, slot):
        nodes = self.current_nodes()
        until(f"new blocks are {commitment}", lambda: all(node.ledger_slot(commitment) >= slot for node in nodes))

    def wait_for_new_block(self, commitment):
        self.wait_for(commitment, max(node.ledger_slot("processed") for node in self.current_nodes()) + 1)

    def confirmed(self, state):
        """Records a change that node 0 has confirmed, and lets the others reach its slot."""
        self.model.confirmed(state, time.monotonic())
        self.wait_for("confirmed", self.node.ledger_slot("confirmed"))

    def history_was_rewritten(self):
        self.indexer.forget()
        self.exported.may_refuse = True
        if self.follower:
            self.follower.may_refuse = True

    def sign(self, payer, amounts):
        """A transaction that pays each address its amount."""
        blockhash = Hash.from_string(self.node.call("getLatestBlockhash", CONFIRMED)["value"]["blockhash"])
        source = keypair(payer).pubkey()
        instructions = [
            transfer({"from_pubkey": source, "to_pubkey": Pubkey.from_string(to), "lamports": lamports})
            for to, lamports in amounts.items()
        ]
        return Transaction.new_signed_with_payer(instructions, None, [keypair(payer)], blockhash)

    def send_bundle(self, payer, payee, amounts, expected):
        """Sends one tipped payment for each amount, and returns them once the bundle has the expected status."""
        tip_account = self.node.call("getTipAccounts")[0]
        transactions = [self.sign(payer, {address(payee): lamports, tip_account: TIP}) for lamports in amounts]
        signatures = [str(transaction.signatures[0]) for transaction in transactions]
        self.model.signatures += signatures
        encoded = [base64.b64encode(bytes(transaction)).decode() for transaction in transactions]
        bundle = self.node.call("sendBundle", encoded, {"encoding": "base64"})

        def final_status():
            [status] = self.node.call("getInflightBundleStatuses", [bundle])["value"]
            return status["status"] != "Pending" and status

        status = until("bundles land or fail", final_status)
        report = self.node.call("sundog_getBundle", bundle)
        require(status["status"] == expected, "exactly the valid bundles land", str(report))
        sent = zip(signatures, amounts, strict=True)
        return [Payment(signature, status["landed_slot"], payer, payee, lamports, TIP) for signature, lamports in sent]

    # The operations.

    def pay(self, wallets):
        payer, payee = wallets.split(">")
        # No two steps pay the same amount, so a restored chain cannot see one signature twice.
        lamports = SOL + self.steps_taken
        transaction = self.sign(payer, {address(payee): lamports})

        config = {"encoding": "base64", "preflightCommitment": "confirmed"}
        signature = self.node.call("sendTransaction", base64.b64encode(bytes(transaction)).decode(), config)
        self.model.signatures.append(signature)

        def confirmed_status():
            [status] = self.node.call("getSignatureStatuses", [signature])["value"]
            return is_confirmed(status) and status

        slot = until("payments are confirmed", confirmed_status)["slot"]
        self.confirmed(self.model.state.paid(Payment(signature, slot, payer, payee, lamports)))

        if "trace" in self.now.features:
            code, output = self.localnet.run("trace", signature, "--until", "confirmed")
            is_whole = all(words in output for words in ("over RPC", "mixing in", "FEC set", "voted"))
            require(code == 0 and is_whole, "`trace` follows a payment through every mechanism", output)

    def bundle(self, wallets):
        payer, payee = wallets.split(">")
        lamports = SOL // 4 + self.steps_taken
        self.send_bundle(payer, payee, [3 * lamports, 10_000 * lamports], "Failed")
        first, second = self.send_bundle(payer, payee, [lamports, 2 * lamports], "Landed")
        # The model has no state between the two, so no crash may leave one.
        self.confirmed(self.model.state.paid(first).paid(second))

    def cheat(self, wallet):
        lamports = 50 * SOL + self.steps_taken
        self.localnet.order("set-account", address(wallet), "--lamports", lamports)
        self.confirmed(replace(self.model.state, balances={**self.model.state.balances, wallet: lamports}))

    def travel(self, slots):
        destination = self.node.call("getSlot", {"commitment": "processed"}) + int(slots)
        self.localnet.order("time-travel", "--slot", destination)
        self.confirmed(replace(self.model.state, slot_min=destination))

    def reset(self, _):
        self.node.call("surfnet_resetNetwork")
        self.history_was_rewritten()
        self.confirmed(self.model.genesis)

    def finalize(self, _):
        self.wait_for_new_block("finalized")

    def outgrow_limit(self, _):
        def is_purging():
            return self.node.ledger_call("getFirstAvailableBlock") > self.first_slot

        until("a ledger limit purges blocks", is_purging, 3 * TIMEOUT_S)

    def export(self, _):
        if not self.exported.extend(self.model.state):
            self.exported = Export(self.localnet, self.root / f"export-{self.steps_taken}")
            self.exported.extend(self.model.state)

    def follow(self, _):
        # Its destination stands for another machine, which keeps its power.
        self.follower = Follower(self.localnet, self.folder / "followed")
        self.follower.wait_until_connected()

    def save(self, name):
        self.localnet.order("save", name)
        self.model.saves[name] = self.model.state

    def restore(self, name):
        self.localnet.order("restore", name)
        self.history_was_rewritten()
        self.model.flushed(self.model.saves[name])

    def partition(self, node):
        self.localnet.order("partition", node)
        time.sleep(PARTITION_S)

    def heal(self, _):
        self.localnet.order("heal")
        self.wait_for_new_block("confirmed")

    def stall_disk(self, _):
        """Pays while node 2 needs two seconds for each durable write."""
        self.localnet.order("slow-disk", 2, 2_000)
        self.pay("a>b")
        self.check()
        self.heal("")

    def kill_node(self, node):
        self.localnet.order("kill", node)

    def restart_node(self, _):
        [node] = [node for node in self.localnet.cluster()["nodes"] if not node.get("pid")]
        self.localnet.order("restart", node["name"])
        self.wait_for_new_block("confirmed")

    def add_validator(self, _):
        code, output = self.localnet.run("localnet", "add", "--stake", 50)
        has_traveled = self.node.slot() > self.node.ledger_slot("confirmed")
        require(code == 0 or (has_traveled and "time travel" in output), "`add --stake` succeeds", output)

    def fail_over(self, _):
        """Moves node 1's first identity to a new node. Node 0 still needs only one other validator."""
        directory = self.localnet.directory
        staked, unstaked = directory / "node-1/identity.json", self.folder / "unstaked.json"
        unstaked.write_text(keypair(f"unstaked {self.steps_taken}").to_json())
        identity = str(Keypair.from_json(staked.read_text()).pubkey())

        self.localnet.order("add")
        *others, spare = self.localnet.cluster()["nodes"]
        [primary] = [node for node in others if node["identity"] == identity]
        slot = self.node.ledger_slot("confirmed")
        until("a spare catches up", lambda: self.localnet.node(len(others)).ledger_slot("confirmed") > slot)

        self.localnet.order("set-identity", primary["name"], unstaked)
        for file in (directory / primary["ledger"]).glob("tower-*"):
            shutil.copy(file, directory / spare["ledger"])
        self.localnet.order("set-identity", spare["name"], "--require-tower", staked)

        def last_vote():
            config = {**CONFIRMED, "votePubkey": primary["vote_account"]}
            return sum(account["lastVote"] for account in self.node.ledger_call("getVoteAccounts", config)["current"])

        moved_at = self.node.ledger_slot("processed")
        until("a moved identity votes", lambda: last_vote() > moved_at)

    def stop(self, _):
        self.localnet.stop()
        self.model.flushed(self.model.state)

    def kill(self, _):
        self.killed_at = time.monotonic()
        self.localnet.kill()

    def power_cut(self, moment):
        if self.localnet.supervisor:
            self.kill("")
        if self.disk:
            self.disk.cut_power(after_journal=moment == "after-journal")
            self.lost_writes = self.killed_at is not None

    def resume(self, _):
        self.localnet.start()
        if self.lost_writes:
            self.history_was_rewritten()
            self.wait_for_new_block("finalized")
            self.model.flushed(self.surviving_state())
        self.killed_at, self.lost_writes = None, False

    def surviving_state(self):
        mismatches = []
        for state in self.model.survivors(self.killed_at):
            try:
                check_state(self.node, state, self.model.signatures)
                return state
            except Failure as mismatch:
                mismatches.append(str(mismatch))
        raise Failure("a power cut loses only the last changes", "\n".join(mismatches))

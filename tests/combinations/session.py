"""Carries out a plan's steps on a localnet and on the model, and compares the two after each."""

import base64
import json
import re
import shutil
import sys
import time
from dataclasses import replace
from pathlib import Path

from checks import (
    LAG_SLOTS,
    LEDGER_SLOTS,
    WORKERS,
    check_conditions,
    check_retention,
    check_state,
    check_workers,
    is_confirmed,
    kept_slots,
)
from exports import Export, Follower
from failure import TIMEOUT_S, Failure, require, until
from gates import GATES, check_gates
from indexer import Indexer
from load import genesis_flags, send_burst, starve, wait_for_burst
from localnet import BLOCK_ENGINE, CONFIRMED, Localnet, address, address_in, keypair
from model import GENESIS_BALANCES, SOL, SOURCE_BALANCE, Model, Payment
from plan import NODES, OPERATIONS, Situation, after, split
from programs import WatchedProgram
from solders.hash import Hash
from solders.pubkey import Pubkey
from solders.system_program import transfer
from solders.transaction import Transaction
from source import system_account
from validators import Delegation, Validators, wait_for_new_vote
from views import Views

# Long enough for each side to lead, and so to build its own fork.
PARTITION_S = 2.5
TIP = 1_000
ADDED_SOL = 50
# A limit that no small cluster reaches.
ROLLED_SETTING = "gossip-prunes-per-peer"
# How far a leader may be from the slot that node 0 has confirmed. Every time travel goes further.
LEAD_SLOTS_MAX = 128


class Session:
    def __init__(self, features, folder, disk, source):
        self.now = Situation(features)
        self.folder, self.disk, self.source = folder, disk, source
        self.root = disk.root if disk else folder
        self.localnet = Localnet(self.root / "localnet")
        self.model = Model("fork" in features)
        self.validators = Validators()
        self.indexer = Indexer()
        self.exported = Export(self.localnet, self.root / "export")
        self.follower = None
        self.program = WatchedProgram(folder) if "watch" in features else None
        self.steps_taken = 0
        self.first_slot = 0
        # By node, the value of the setting that the last rolling restart gave it.
        self.rolled: dict[int, str] = {}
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
            "fork": ["--fork", "env:PROVIDER" if "env-fork" in self.now.features else self.source.url],
            "conditions": ["--conditions", profile],
            "limit": ["--limit-ledger-size", 1_000],
            "long-blockhash": ["--blockhash-blocks", 600],
            "regions": ["--regions", "frankfurt,london,warsaw"],
            "trace": [],
            "watch": self.watch_flags(),
        }

        flags = ["--fast", "--faults", *genesis_flags(self.folder)]
        for feature in sorted(self.now.features):
            flags += [] if feature.startswith("env-") else flags_of[feature]
        for wallet, lamports in GENESIS_BALANCES.items():
            file = self.folder / f"{wallet}.json"
            file.write_text(json.dumps({"pubkey": address(wallet), "account": system_account(lamports)}))
            flags += ["--account", address(wallet), file]

        self.localnet.start(*flags, variables=self.variables(is_resume=False))
        for number in NODES:
            self.adopt(number)
        self.first_slot = self.node.ledger_call("getFirstAvailableBlock")
        self.check()

    def watch_flags(self) -> list[object]:
        """A localnet does not remember these, so a resume passes them too."""
        return self.program.flags if self.program else []

    def variables(self, is_resume: bool) -> dict[str, str]:
        """A resume gets only the variables that a localnet does not remember."""
        by_feature = {"env-workers": ("SUNDOG_WORKERS", WORKERS), "env-fork": ("PROVIDER", self.source.url)}
        if not is_resume:
            by_feature |= {"env-slots": ("SUNDOG_LEDGER_SLOTS", LEDGER_SLOTS), "env-mib": ("SUNDOG_LEDGER_MIB", 1)}
        return {name: str(value) for feature, (name, value) in by_feature.items() if feature in self.now.features}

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

    def views(self) -> Views:
        return Views(self.localnet, self.now.current_nodes)

    def check_views(self) -> None:
        """Each step asks about one payment that the chain holds and one that it lacks, and the steps take turns."""
        payments = self.model.state.payments
        if payments:
            self.views().check_payment(payments[self.steps_taken % len(payments)], is_new=False)

        landed = {payment.signature for payment in payments}
        if absent := [signature for signature in self.model.signatures if signature not in landed]:
            self.views().check_absent(absent[self.steps_taken % len(absent)])

    def check(self, lagging: int | None = None) -> None:
        for node in self.current_nodes():
            check_state(node, self.model.state, self.model.signatures)
            check_gates(node, self.model.state)
            check_retention(node, self.first_slot, kept_slots(self.now.features))
            self.indexer.read(node)
        self.exported.check_unchanged()

        if self.now.running:
            self.validators.check_identities(self.localnet, self.now.killed)
            self.check_views()
        if self.now.confirms:
            self.validators.check_delegations(self.node)
        if self.now.confirms and self.program:
            # A node that is behind refuses to run preflight, as in Agave. The check at the end of the step includes it.
            healthy = [self.localnet.node(number) for number in self.now.current_nodes if number != lagging]
            self.program.check(self.localnet, healthy)
        # Only Linux lists a process's threads by name.
        if self.now.running and "env-workers" in self.now.features and sys.platform == "linux":
            for number in self.validators.identities.keys() - {self.now.killed}:
                check_workers(self.localnet.cluster()["nodes"][number]["pid"])

    def check_settings(self):
        if "fork" in self.now.features:
            wallet = f"unread {self.steps_taken}"
            self.source.funded.add(address(wallet))
            lamports = self.node.balance(wallet)
            require(lamports == SOURCE_BALANCE, "a fork keeps its source", f"7 SOL read as {lamports} lamports")
        if "conditions" in self.now.features:
            check_conditions(self.localnet)
        self.validators.check_moved_identity_votes(self.node)

        builds = self.localnet.cluster()["builds"]
        kept = {number: builds[number].get("settings", {}).get(ROLLED_SETTING) for number in self.rolled}
        require(kept == self.rolled, "nodes keep their own settings", f"they have {kept}, not {self.rolled}")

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
        bundle = self.node.call("sendBundle", encoded, {"encoding": "base64"}, path=BLOCK_ENGINE)

        def final_status():
            [status] = self.node.call("getInflightBundleStatuses", [bundle])["value"]
            return status["status"] != "Pending" and status

        status = until("bundles land or fail", final_status)
        report = self.node.call("sundog_getBundle", bundle)
        require(status["status"] == expected, "exactly the valid bundles land", str(report))
        listed = self.node.call("getBundleStatuses", [bundle], path=BLOCK_ENGINE)["value"]
        require(len(listed) == int(expected == "Landed"), "the block engine lists only landed bundles", str(listed))
        sent = zip(signatures, amounts, strict=True)
        return [Payment(signature, status["landed_slot"], payer, payee, lamports, TIP) for signature, lamports in sent]

    def send_refused_bundles(self, payer: str) -> None:
        tip = {self.node.call("getTipAccounts")[0]: TIP}
        expired = self.sign(payer, tip)
        expired.sign([keypair(payer)], Hash.hash(b"expired"))
        voters = self.node.call("getVoteAccounts")
        locking = self.sign(payer, {**tip, (voters["current"] + voters["delinquent"])[0]["votePubkey"]: 1})

        for transaction, cause in [(expired, "expired blockhash"), (locking, "vote accounts")]:
            encoded = base64.b64encode(bytes(transaction)).decode()
            status, response = self.node.post(BLOCK_ENGINE, "sendBundle", [encoded], {"encoding": "base64"})
            require(status == 400 and cause in str(response), "bundles are refused as by Jito", f"{status} {response}")

    def key_file(self, number: int, name: str) -> Path:
        return self.localnet.directory / f"node-{number}/{name}.json"

    def adopt(self, number: int) -> None:
        self.validators.identities[number] = address_in(self.key_file(number, "identity"))

    def add_spare(self) -> int:
        spare = len(self.localnet.cluster()["nodes"])
        self.localnet.order("add")
        self.adopt(spare)

        slot = self.node.ledger_slot("confirmed")
        until("a spare catches up", lambda: self.localnet.node(spare).ledger_slot("confirmed") > slot)
        return spare

    def identity_moved(self, primary: int, spare: int, replacement: str) -> None:
        identities = self.validators.identities
        require(replacement not in identities.values(), "identities match", f"node {primary} reuses {replacement}")
        identities[spare] = identities[primary]
        identities[primary] = replacement

        self.validators.moved = address_in(self.key_file(1, "vote-account"))
        self.validators.check_moved_identity_votes(self.node)

    # The operations.

    def pay(self, wallets):
        self.check_payment(self.send_payment(wallets))

    def send_payment(self, wallets: str) -> Payment:
        """Returns once node 0 has confirmed it."""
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
        return Payment(signature, slot, payer, payee, lamports)

    def check_payment(self, payment: Payment) -> None:
        """Adds a payment to the model, and waits for every current node to show it."""
        self.confirmed(self.model.state.paid(payment))
        self.views().check_payment(payment, is_new=True)

        if "trace" in self.now.features:
            code, output = self.localnet.run("trace", payment.signature, "--until", "confirmed")
            is_whole = all(words in output for words in ("over RPC", "mixing in", "FEC set", "voted"))
            require(code == 0 and is_whole, "`trace` follows a payment through every mechanism", output)

    def bundle(self, wallets):
        payer, payee = wallets.split(">")
        lamports = SOL // 4 + self.steps_taken
        self.send_refused_bundles(payer)
        began = self.node.slot()
        failed = self.send_bundle(payer, payee, [3 * lamports, 10_000 * lamports], "Failed")
        self.views().check_failed_bundle(
            failed[0].signature, range(began - LEAD_SLOTS_MAX, self.node.slot() + LEAD_SLOTS_MAX)
        )

        first, second = self.send_bundle(payer, payee, [lamports, 2 * lamports], "Landed")
        # The model has no state between the two, so no crash may leave one.
        self.confirmed(self.model.state.paid(first).paid(second))
        self.views().check_payment(second, is_new=True)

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
        # No cheat takes a feature gate back.
        state = self.model.state
        self.confirmed(
            replace(self.model.genesis, requested_gates=state.requested_gates, active_gates=state.active_gates)
        )

    def activate(self, how: str) -> None:
        gate = list(GATES)[self.steps_taken % len(GATES)]
        self.localnet.order("activate-feature", gate, *(["--travel"] if how == "travel" else []))
        state = self.model.state
        active = state.active_gates | {gate} if how == "travel" else state.active_gates
        self.confirmed(replace(state, requested_gates=state.requested_gates | {gate}, active_gates=active))

    def roll(self, _: str) -> None:
        """Restarts all nodes in turn, with a setting that they must still have after any later restart."""
        value = str(1_000 + self.steps_taken)
        self.localnet.order("restart", "--rolling", "--set", f"{ROLLED_SETTING}={value}")
        self.rolled = dict.fromkeys(range(len(self.localnet.cluster()["nodes"])), value)
        self.wait_for_new_block("confirmed")

    def rebuild(self, _: str) -> None:
        self.program.build()

    def finalize(self, _):
        self.wait_for_new_block("finalized")

    def outgrow_limit(self, _):
        # An earlier purge says nothing about the limit that a node has now.
        oldest = {node: node.ledger_call("getFirstAvailableBlock") for node in self.current_nodes()}

        def is_purging():
            return all(node.ledger_call("getFirstAvailableBlock") > slot for node, slot in oldest.items())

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
        self.validators.saved_identities[name] = dict(self.validators.identities)

    def restore(self, name):
        self.localnet.order("restore", name)
        self.history_was_rewritten()
        self.model.flushed(self.model.saves[name])

        # An identity belongs with its tower, which is in the save. Newer nodes start over with their own.
        for number in self.validators.identities:
            self.adopt(number)
        self.validators.identities |= self.validators.saved_identities[name]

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
        self.check(lagging=2)
        self.heal("")

    def burst(self, _: str) -> None:
        """Pays right behind many slots' worth of heavy calls."""
        signatures = send_burst(self.node)
        self.pay("a>b")
        wait_for_burst(self.node, signatures)

    def starve(self, how: str) -> None:
        """Takes the CPU from the nodes while they have a heavy burst to work through."""
        pids = [node["pid"] for node in self.localnet.cluster()["nodes"] if node["pid"]]
        signatures = send_burst(self.node)
        starve([pids] if how == "together" else [[pid] for pid in pids])
        wait_for_burst(self.node, signatures)
        self.finalize("")

    def slow_cpu(self, _: str) -> None:
        """Pays behind a heavy burst while node 2 computes 200 times slower."""
        self.localnet.order("slow-cpu", 2, 200)
        signatures = send_burst(self.node)
        payment = self.send_payment("a>b")
        wait_for_burst(self.node, signatures)

        # Node 2 would need minutes to replay the burst, and a ledger limit would strand it by then.
        self.heal("")
        self.check_payment(payment)
        self.finalize("")

    def spoil(self, flaw: str) -> None:
        """Has node 2 sign invalid blocks until node 0 rejects one."""
        log = self.localnet.directory / self.localnet.cluster()["nodes"][0]["log"]
        earlier = log.stat().st_size
        self.localnet.order("spoil", 2, flaw)
        dead = until(
            "invalid blocks are rejected", lambda: re.search(rb"\bdead slot=(\d+)", log.read_bytes()[earlier:])
        )
        self.heal("")
        self.views().check_invalid_block(int(dead[1]) + self.node.slots_traveled(), flaw)

    def kill_node(self, node):
        self.localnet.order("kill", node)

    def restart_node(self, _):
        [node] = [node for node in self.localnet.cluster()["nodes"] if not node.get("pid")]
        self.localnet.order("restart", node["name"])
        self.wait_for_new_block("confirmed")

    def add_validator(self, _):
        number = len(self.localnet.cluster()["nodes"])
        code, output = self.localnet.run("localnet", "add", "--stake", ADDED_SOL)
        has_traveled = self.node.slot() > self.node.ledger_slot("confirmed")
        require(code == 0 or (has_traveled and "time travel" in output), "`add --stake` succeeds", output)
        if code != 0:
            require(len(self.localnet.cluster()["nodes"]) == number, "a refused `add` adds no node", output)
            return

        self.adopt(number)
        delegation = Delegation(address_in(self.key_file(number, "vote-account")), ADDED_SOL * SOL)
        self.validators.delegations[address_in(self.key_file(number, "stake-account"))] = delegation

    def fail_over(self, _):
        """Moves node 1's first identity to a new node. Node 0 still needs only one other validator."""
        staked = self.key_file(1, "identity")
        unstaked = self.folder / "unstaked.json"
        unstaked.write_text(keypair(f"unstaked {self.steps_taken}").to_json())
        primary = self.validators.holder(address_in(staked))
        spare = self.add_spare()

        self.localnet.order("set-identity", primary, unstaked)
        for file in self.localnet.directory.glob(f"node-{primary}/ledger/tower-*"):
            shutil.copy(file, self.localnet.directory / f"node-{spare}/ledger")
        self.localnet.order("set-identity", spare, "--require-tower", staked)
        self.identity_moved(primary, spare, address_in(unstaked))

    def take_over(self, _: str) -> None:
        """Moves that identity from a dead node, without its tower, while the cluster is halted for lack of it."""
        staked = self.key_file(1, "identity")
        primary = self.validators.holder(address_in(staked))
        spare = self.add_spare()

        # The spare misses a tower only if votes have landed. Once their slots are final, it cannot contradict them.
        wait_for_new_vote("votes land", self.node, address_in(self.key_file(1, "vote-account")))
        self.localnet.order("kill", primary)
        tip = self.node.ledger_slot("processed")
        until("new blocks are finalized", lambda: self.localnet.node(spare).ledger_slot("finalized") > tip + 4)
        self.localnet.order("kill", 2)

        report = self.localnet.order("set-identity", spare, "--do-not-require-vote-history", staked)
        if "--vote-without-tower" in report:
            self.localnet.order("restart", spare, "--vote-without-tower")
        tip = self.node.ledger_slot("processed")
        until("`set-identity` ends a halt or names the fix", lambda: self.node.ledger_slot("confirmed") > tip)

        for number in (2, primary):
            self.localnet.order("restart", number)
        self.wait_for_new_block("confirmed")
        self.identity_moved(primary, spare, self.localnet.cluster()["nodes"][primary]["identity"])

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
        self.localnet.start(*self.watch_flags(), variables=self.variables(is_resume=True))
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
                check_gates(self.node, state)
                return state
            except Failure as mismatch:
                mismatches.append(str(mismatch))
        raise Failure("a power cut loses only the last changes", "\n".join(mismatches))

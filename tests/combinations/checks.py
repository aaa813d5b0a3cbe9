"""Compares what a node reports with the model."""

import contextlib
from pathlib import Path

from failure import Failure, require, until
from localnet import CONFIRMED, Rpc, address

# A ledger limit spares this many slots below the root.
KEPT_SLOTS_MIN = 512
# Far enough above that minimum to tell the two apart, although the root trails the newest slot.
LEDGER_SLOTS = 600
LAG_SLOTS = 24
# The default is the number of cores, which is rarely five.
WORKERS = 5


def check_state(node, state, signatures):
    """`signatures` are those of all payments ever made. The node must know exactly the ones in `state`."""
    balances = {wallet: node.balance(wallet) for wallet in state.balances}
    require(balances == state.balances, "balances match", f"{node.name} has {balances}, not {state.balances}")
    require(node.slot() >= state.slot_min, "time travel lasts", f"{node.name} is before slot {state.slot_min}")

    # Each item holds a method, the (signature, slot) pairs that it reported, and the payments that it had to report.
    reports = []
    for wallet in state.balances:
        rows = node.call("getSignaturesForAddress", address(wallet), CONFIRMED)
        pairs = [(row["signature"], row["slot"]) for row in rows]
        reports.append(("getSignaturesForAddress", pairs, state.history(wallet)))

    statuses = node.call("getSignatureStatuses", signatures, {"searchTransactionHistory": True})["value"]
    statuses = [status if is_confirmed(status) else None for status in statuses]
    transactions = [node.call("getTransaction", signature, CONFIRMED) for signature in signatures]
    for method, rows in [("getSignatureStatuses", statuses), ("getTransaction", transactions)]:
        pairs = [(signature, row["slot"]) for signature, row in zip(signatures, rows, strict=True) if row]
        reports.append((method, pairs, state.payments))

    # This comes last, because the node may purge blocks at any moment.
    first = node.call("getFirstAvailableBlock")
    for method, pairs, payments in reports:
        expected = [(payment.signature, payment.slot) for payment in payments]
        expected = [pair for pair in expected if pair[1] >= first or pair in pairs]
        require(pairs == expected, "histories match", f"{method} of {node.name} gave {pairs}, not {expected}")


def is_confirmed(status):
    return status is not None and status["confirmationStatus"] != "processed"


def kept_slots(features: frozenset[str]) -> int | None:
    """How many slots of history a node owes, or None for all of them."""
    if features & {"limit", "env-mib"}:
        return KEPT_SLOTS_MIN
    return LEDGER_SLOTS if "env-slots" in features else None


def check_retention(node, first_slot, kept):
    """Keeps a node from excusing lost history by calling it purged."""
    first = node.ledger_call("getFirstAvailableBlock")
    kept_from = max(first_slot, node.ledger_slot("processed") - kept if kept else 0)
    if first <= kept_from:
        return

    # The slots in between may have been skipped. The oldest block's parent is the newest one that is gone.
    try:
        purged = node.ledger_call("getBlock", first, {**CONFIRMED, "transactionDetails": "none"})["parentSlot"]
    except Failure:
        if node.ledger_call("getFirstAvailableBlock") == first:
            raise
        return check_retention(node, first_slot, kept)
    require(purged < kept_from, "only a limit purges blocks", f"{node.name} must keep slot {purged}")


def check_workers(pid: int) -> None:
    def count() -> int:
        names = []
        for thread in Path(f"/proc/{pid}/task").iterdir():
            # Other threads come and go.
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                names.append((thread / "comm").read_text())
        # An unnamed thread, such as one of the BLS library, inherits the name of the worker that starts it.
        return sum(name.startswith("work-") for name in set(names))

    until("variables reach every node", lambda: count() == WORKERS)


def check_conditions(localnet):
    rule = "conditions stay in force"
    urls = localnet.cluster().get("gateway")
    require(urls, rule, "cluster.json has no gateway")

    node, gateway = localnet.node(0), Rpc("the gateway", urls["rpc"])
    until(rule, lambda: height(node) - height(gateway) >= LAG_SLOTS // 3)

    _, report = localnet.run("status")
    require("localnet heal" not in report, rule, report)


def height(node):
    return node.call("getBlockHeight", CONFIRMED)

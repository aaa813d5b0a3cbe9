"""Feature gates that a plan requests on the running chain."""

import base64

from failure import require
from localnet import CONFIRMED, Rpc
from model import State

# Neither changes what the other steps do. The second lowers the rent.
GATES = {
    "enable_big_mod_exp_syscall": "expH2ppKPW2ANEdEmAjfhSEcnBQJfmoX4FjuNpe9ttg",
    "set_lamports_per_byte_to_696": "rntTjNZ9boq8owDxjGVFHPfWNQPDaKiM5JcjxmDGg47",
}
RENT_GATE = "set_lamports_per_byte_to_696"
LOWERED_RENT = 128 * 696


def check_gates(node: Rpc, state: State) -> None:
    accounts = node.call("getMultipleAccounts", list(GATES.values()), {**CONFIRMED, "encoding": "base64"})["value"]
    requested = {name for name, account in zip(GATES, accounts, strict=True) if account}
    active = {
        name
        for name, account in zip(GATES, accounts, strict=True)
        if account and base64.b64decode(account["data"][0])[0]
    }
    found = f"{node.name} has {sorted(requested)} requested and {sorted(active)} active"
    require(requested == state.requested_gates and active >= state.active_gates, "feature gates match", found)

    if RENT_GATE in active:
        rent = node.call("getMinimumBalanceForRentExemption", 0, CONFIRMED)
        require(rent == LOWERED_RENT, "an active gate has its effect", f"{node.name} asks for {rent} lamports")

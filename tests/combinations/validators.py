"""Which node has which identity, and what was delegated. A restore undoes failovers, and nothing undoes stake."""

from dataclasses import dataclass, field

from failure import require, until
from localnet import CONFIRMED, Localnet, Rpc

NEVER = str(2**64 - 1)


@dataclass(frozen=True)
class Delegation:
    vote_account: str
    lamports: int


@dataclass
class Validators:
    # By node number. The lagging nodes of --conditions are left out, because they restart by themselves.
    identities: dict[int, str] = field(default_factory=dict)
    saved_identities: dict[str, dict[int, str]] = field(default_factory=dict)
    # By stake account.
    delegations: dict[str, Delegation] = field(default_factory=dict)
    # The vote account whose identity has moved, if any.
    moved: str | None = None

    def holder(self, identity: str) -> int:
        [number] = [number for number, held in self.identities.items() if held == identity]
        return number

    def check_identities(self, localnet: Localnet, killed: int | None) -> None:
        listed = localnet.cluster()["nodes"]
        for number, identity in self.identities.items():
            require(number < len(listed), "added nodes stay", f"cluster.json lacks node {number}")
            found = {listed[number]["identity"]}
            if number != killed:
                found.add(localnet.node(number).call("getIdentity")["identity"])
            require(found == {identity}, "identities match", f"node {number} has {found}, not {identity}")

    def check_delegations(self, node: Rpc) -> None:
        """Waits, because the localnet has to send a rolled-back delegation again."""
        expected = self.delegations
        until("added stake stays delegated", lambda: {key: delegation(node, key) for key in expected} == expected)

    def check_moved_identity_votes(self, node: Rpc) -> None:
        if self.moved:
            wait_for_new_vote("a moved identity votes", node, self.moved)


def wait_for_new_vote(rule: str, node: Rpc, vote_account: str) -> None:
    def last_vote() -> int:
        accounts = node.ledger_call("getVoteAccounts", {**CONFIRMED, "votePubkey": vote_account})
        return sum(account["lastVote"] for account in accounts["current"])

    tip = node.ledger_slot("processed")
    until(rule, lambda: last_vote() > tip)


def delegation(node: Rpc, stake_account: str) -> Delegation | None:
    account = node.ledger_call("getAccountInfo", stake_account, {**CONFIRMED, "encoding": "jsonParsed"})["value"]
    # An account that is only funded has no parsed data.
    if account is None or "parsed" not in account["data"] or account["data"]["parsed"]["type"] != "delegated":
        return None

    found = account["data"]["parsed"]["info"]["stake"]["delegation"]
    return Delegation(found["voter"], int(found["stake"])) if found["deactivationEpoch"] == NEVER else None

"""Asks `trace`, `explain`, `poh`, `turbine` and the explorer what happened, and compares that with the model.

A view reads what the nodes have written and published, which can trail RPC. So a check waits until the view has an
answer, and then that answer must be right.
"""

import contextlib
import json
import re
from collections.abc import Callable
from functools import partial
from http.client import HTTPConnection, HTTPException
from typing import Any
from urllib.parse import urlsplit

from failure import TIMEOUT_S, Failure, require, until
from localnet import CONFIRMED, Localnet, address
from model import Payment

LANDED = ("confirmed", "finalized")


def agree(view: str, shown: object, expected: object) -> None:
    require(shown == expected, f"{view} agrees with the chain", f"it shows {shown}, not {expected}")


class Views:
    def __init__(self, localnet: Localnet, nodes: list[int]) -> None:
        """`nodes` are those that know every confirmed change."""
        self.localnet, self.nodes = localnet, nodes
        self.rpc = localnet.node(nodes[0])
        # The slot of the block that is being checked.
        self.slot: int | None = None

    def command(self, *words: object) -> Any:
        """A command's JSON. It is empty if the command found nothing."""
        code, output = self.localnet.run(*words, "--json")
        require(code in (0, 1), f"`{words[0]}` does not crash", output)
        return json.JSONDecoder().raw_decode(output)[0] if code == 0 else {}

    def trace(self, signature: str) -> Any:
        return self.command("trace", signature, "--timeout", 0)

    def explore(self, node: int, path: str) -> Any:
        host = urlsplit(self.localnet.cluster()["nodes"][node]["metrics"]).netloc
        with contextlib.closing(HTTPConnection(host, timeout=TIMEOUT_S)) as connection:
            try:
                connection.request("GET", f"/watch/{path}")
                [answer] = json.load(connection.getresponse())
            except (OSError, HTTPException, ValueError) as error:
                raise Failure("the explorer stays up", f"node {node}, {path}: {error!r}") from None
        return answer["facts"]

    def is_purged(self) -> bool:
        oldest = (self.localnet.node(node).call("getFirstAvailableBlock") for node in self.nodes)
        return self.slot is not None and self.slot < max(oldest)

    def wait(self, view: str, ask: Callable[[], Any], is_ready: Callable[[Any], object] = bool) -> Any:
        rule = f"{view} agrees with the chain"
        answer = None

        def has_answer() -> object:
            nonlocal answer
            require(not self.is_purged(), rule, "the block is purged")
            answer = ask()
            return is_ready(answer)

        try:
            until(rule, has_answer)
        except Failure as failure:
            failure.args = (f"{failure}; slot {self.slot}, last answer {str(answer)[:2_000]}",)
            raise
        return answer

    def check_payment(self, payment: Payment, is_new: bool) -> None:
        """Only a new payment is sure to have its whole path, which a restart forgets."""
        self.slot = payment.slot
        try:
            block = self.rpc.call("getBlock", payment.slot, {**CONFIRMED, "transactionDetails": "none"})
            self.check_commands(payment, block)
            for node in self.nodes:
                self.check_explorer(node, payment, block)
            if is_new:
                self.check_path(payment)
        except (Failure, LookupError, TypeError):
            # A ledger limit may purge the block at any moment, and the next answer then lacks its fields.
            if not self.is_purged():
                raise

    def check_commands(self, payment: Payment, block: dict[str, Any]) -> None:
        trace = self.wait("`trace`", lambda: self.trace(payment.signature), lambda it: it.get("status") in LANDED)
        agree("`trace`", trace["summary"].split(",")[0], f"It succeeded in slot {payment.slot}")
        agree("`trace`", trace["slot"], payment.slot)

        story = self.wait(
            "`explain`",
            lambda: self.command("explain", payment.signature),
            lambda it: it.get("summary", "").endswith(LANDED),
        )
        agree("`explain`", (story["status"], story["slot"]), ("succeeded", payment.slot))
        if story.get("bundle", {}).get("status") == "Landed":
            agree("`explain`", story["bundle"]["landed_slot"], payment.slot)

        poh = self.wait("`poh`", lambda: self.command("poh", payment.slot), lambda it: it.get("standing") in LANDED)
        agree("`poh`", (poh["slot"], poh["invalid"]), (payment.slot, None))
        agree("`poh`", poh["entries"][-1]["hash"], block["blockhash"])
        agree("`poh`", poh["parent"], block["parentSlot"])

    def check_explorer(self, node: int, payment: Payment, block: dict[str, Any]) -> None:
        def landed(path: str, key: str) -> list[int]:
            rows = [row for row in self.explore(node, path)[key] if row["standing"] in LANDED]
            return [row["slot"] for row in rows if row.get("signature", payment.signature) == payment.signature]

        page = f"explore/block/{payment.slot}"
        for place in [
            (f"transaction/{payment.signature}", "blocks"),
            (f"explore/history/{address(payment.payer)}?commitment=confirmed", "rows"),
            (f"explore/feed?commitment=confirmed&before={payment.slot + 1}.0", "rows"),
        ]:
            agree("the explorer", self.wait("the explorer", partial(landed, *place)), [payment.slot])

        facts = self.wait("the explorer", partial(self.explore, node, page), lambda it: "block" in it)
        shown = (facts["slot"], facts["invalid"], facts["block"]["blockhash"], landed(page, "rows"))
        agree("the explorer", shown, (payment.slot, None, block["blockhash"], [payment.slot]))

    def check_path(self, payment: Payment) -> None:
        def is_whole(trace: Any) -> bool:
            lines = [f"{step['text']}; {step['detail']}" for step in trace.get("steps", [])]
            wanted = ["over RPC; in bundle" if payment.tip else "over RPC", f"executed it in slot {payment.slot};"]
            return all(any(words in line for line in lines) for words in wanted)

        self.wait("`trace`", lambda: self.trace(payment.signature), is_whole)

        # A block with a few transfers is mostly padding. Two nodes have it, since it is confirmed.
        spread = self.wait(
            "`turbine`", lambda: self.command("turbine", payment.slot), lambda it: it and it["nodes"][1:]
        )
        agree("`turbine`", (spread["slot"], spread["invalid"]), (payment.slot, None))
        recovered = max(node["data_shreds"].get("recovered", 0) for node in spread["nodes"])
        is_apart = 0 < spread["padding_shreds"] <= spread["data_shreds"] - recovered
        require(is_apart, "`turbine` does not call padding recovered", str(spread))

    def check_absent(self, signature: str) -> None:
        """A transaction that never landed, or that was undone. A lagging node needs a moment to undo it too."""
        self.wait("`trace`", lambda: self.trace(signature), lambda it: it.get("slot") is None)
        self.wait("`explain`", lambda: self.command("explain", signature), lambda it: it.get("slot") is None)
        for node in self.nodes:
            blocks = self.explore(node, f"transaction/{signature}")["blocks"]
            agree("the explorer", [block["slot"] for block in blocks if block["standing"] in LANDED], [])

    def check_failed_bundle(self, signature: str, slots: range) -> None:
        """A transaction of a bundle that node 0 has just given up on, in one of these slots."""
        trace = self.wait("`trace`", lambda: self.trace(signature), lambda it: it and "node-0" not in it["silent"])
        agree("`trace`", (trace["status"], trace["slot"], "bundle" in trace["summary"]), ("dropped", None, True))

        story = self.wait(
            "`explain`", lambda: self.command("explain", signature), lambda it: it.get("status") == "dropped"
        )
        agree("`explain`", (story["slot"], story["bundle"]["status"]), (None, "Failed"))
        self.wait("`explain`", lambda: [row for row in self.command("explain") if row["signature"] == signature])

        facts = self.explore(0, f"transaction/{signature}")
        agree("the explorer", (facts["bundle"]["status"], facts["blocks"]), ("failed", []))
        for why in (trace["summary"], story["bundle"]["why"], facts["bundle"]["why"]):
            named = [int(slot) for slot in re.findall(r"in slot (\d+)", why)]
            require(all(slot in slots for slot in named), "a bundle fails in a slot of RPC", f"{why}, not in {slots}")

    def check_invalid_block(self, slot: int, flaw: str) -> None:
        """A block that node 0 has rejected."""
        facts = self.wait("the explorer", partial(self.explore, 0, f"explore/block/{slot}"), lambda it: it["invalid"])
        agree("the explorer", (facts["slot"], facts["absence"]), (slot, "dead"))

        poh = self.wait("`poh`", lambda: self.command("poh", slot), lambda it: it.get("rejected_by"))
        agree("`poh`", (poh["slot"], bool(poh["invalid"])), (slot, True))
        if flaw == "hash":
            agree("`poh`", poh["invalid"]["entry"], 0)

        spread = self.wait("`turbine`", lambda: self.command("turbine", slot), lambda it: it.get("invalid"))
        agree("`turbine`", spread["slot"], slot)

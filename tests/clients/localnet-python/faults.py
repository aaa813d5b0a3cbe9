"""Every fault method of the Python package, checked against the binary's own description of what it did."""

import json
import os
import re
import subprocess
import unittest
from collections.abc import Callable

from sundog_localnet import Localnet, LocalnetError

LINK = {"loss_percent": 0.5, "delay_ms": 1, "jitter_ms": 2, "duplicate_percent": 3, "rate_kbit": 900}
# Node 1 is unstaked, so the cluster survives them all.
CALLS: list[tuple[Callable[[Localnet], None], str]] = [
    (lambda net: net.partition([0], [1], duration="1h"), r"0 \| 1.* 3600 s"),
    (
        lambda net: net.link(0, 1, one_way=True, protocols=["gossip", "votes"], duration="1h", **LINK),
        "^link 0 to 1: .*0.5 %, 1 ms.* 2 ms.* 3 %, 900 kbit.*gossip, votes.* 3600 s$",
    ),
    (lambda net: net.link("all", 1, block=True), "0 to 1: blocked\n.*1 to 0: blocked"),
    (lambda net: net.equivocate(1, to=[0], duration="1h"), "node-1 signs duplicate blocks.* to 0.* 3600 s"),
    (lambda net: net.spoil(1, "ticks", duration="1h"), r"node-1 signs invalid blocks \(ticks\).* 3600 s"),
    (lambda net: net.skip(1, duration="1h"), "node-1 skips.* 3600 s"),
    (lambda net: net.withhold(1, "votes", duration="1h"), "node-1 withholds votes.* 3600 s"),
    (lambda net: net.flood("repair", source=1, rate=5, duration="1h"), "node-1 floods.* repair, 5 per.* 3600 s"),
    (
        lambda net: net.congest("US517G5965aydkZ46HS38QLi7UQiSojurfbQfKCELFx", source=1, price=7, duration="1h"),
        "node-1 congests US517.* at 7 .* 3600 s",
    ),
    (lambda net: net.client("bot"), "bot reaches the nodes at"),
    (lambda net: net.link("bot", 1, delay_ms=5), "link bot to 1: 5 ms late"),
    (lambda net: net.skew(1, -20, duration="1h"), "node-1 .* -20 ms.* 3600 s"),
    (lambda net: net.slow_disk(1, 5, duration="1h"), "node-1 has a slow disk: 5 ms.* 3600 s"),
    (lambda net: net.slow_cpu(1, 2, duration="1h"), "node-1 has a slow CPU: .* 2 times.* 3600 s"),
    (lambda net: net.lag(1, 9, duration="9000 slots"), "node-1 lags 9 slots.* 9000 slots"),
    (lambda net: net.hang_up(1, duration="1h"), "node-1 closes its WebSockets.* 3600 s"),
    (lambda net: net.truncate(1, 5, duration="1h"), "node-1 truncates 5 %.* 3600 s"),
    (lambda net: net.forge(1, duration="1h"), "node-1 serves forged accounts.* 3600 s"),
    (lambda net: net.downgrade(1, duration="1h"), "node-1 acts like an older client.* 3600 s"),
    (lambda net: net.diverge(1, duration="1h"), "node-1 computes divergent bank hashes.* 3600 s"),
    (lambda net: net.heal(), "all faults are cleared"),
    (lambda net: net.pause(1, duration="1h"), "node-1 is paused.* 3600 s"),
    (lambda net: net.resume(1), "node-1 has resumed"),
    (lambda net: net.stop_node(1, duration="1h"), "node-1 was stopped.* 3600 s"),
    (lambda net: net.full_disk(1, duration="1h"), "node-1 has a full disk.* 3600 s"),
    (lambda net: net.corrupt(1, duration="1h"), "node-1 has a corrupt byte.* 3600 s"),
    (lambda net: net.foreign(1, duration="1h"), "node-1 has the genesis of another cluster.* 3600 s"),
    (lambda net: net.heal(), "all faults are cleared"),
    (lambda net: net.lose(1, "ledger"), "node-1 has lost its ledger"),
    (lambda net: net.restart(1, vote_without_tower=True), "node-1 has started"),
    (lambda net: net.kill(1, duration="1h"), "node-1 was killed.* 3600 s"),
    (lambda net: net.hard_fork(), "restarted at slot"),
]


class Faults(unittest.TestCase):
    def test_every_fault_method_gives_its_command_the_arguments_that_it_was_given(self) -> None:
        responses: list[str] = []

        class Recorded(Localnet):
            def order(self, verb: str, *words: str | int) -> str:
                responses.append(super().order(verb, *words))
                return responses[-1]

        with Recorded(validators=1, fast=True, faults=True) as localnet:
            self.assertEqual(localnet.add().name, "node-1")
            for call, expected in CALLS:
                call(localnet)
                self.assertRegex(responses[-1], expected)
            with self.assertRaisesRegex(LocalnetError, "`soon` is not a duration"):
                localnet.lag(1, duration="soon")

        text = subprocess.check_output([os.environ["SUNDOG_PROGRAM"], "localnet", "--help"], text=True)
        listed = re.findall("^  ([a-z-]+)", text[text.index("\nNodes:") : text.index("\nOptions:")], re.MULTILINE)
        # These two share the groups, but are neither faults nor cheatcodes.
        commands = [command for command in listed if command not in ("set-identity", "save-dashboard")]
        missing = [command for command in commands if not hasattr(Localnet, command.replace("-", "_"))]
        self.assertEqual(missing, [], "these commands have no method")

    def test_an_upgrade_is_rehearsed_with_a_gate_settings_for_one_node_and_a_rolling_restart(self) -> None:
        with Localnet(validators=1, fast=True, alpenglow=True, cheatcodes=True) as localnet:
            localnet.activate_feature("enable_big_mod_exp_syscall")
            self.assertIn("enable_big_mod_exp_syscall is pending", localnet.order("status", "--measure=1"))
            localnet.activate_feature("enable_big_mod_exp_syscall", travel=True)
            again = localnet.order("activate-feature", "enable_big_mod_exp_syscall")
            self.assertIn("has been active since epoch 1", again)

            localnet.add(binary=os.environ["SUNDOG_PROGRAM"], settings={"ledger-slots": 512, "known-peers": False})
            localnet.rolling_restart(settings={"workers": 1})
            localnet.restart(0, defaults=True)
            builds = json.loads((localnet.directory / "cluster.json").read_text())["builds"]
            expected = [None, {"ledger-slots": "512", "known-peers": "false", "workers": "1"}]
            self.assertEqual([build.get("settings") for build in builds], expected)

"""The parts of the generated test that need no localnet."""

import unittest
from itertools import combinations
from types import SimpleNamespace

from checks import KEPT_SLOTS_MIN, check_retention, kept_slots
from failure import Failure
from indexer import BLOCKS_MAX, Indexer
from model import LOSS_MAX_S, Model, State
from plan import FEATURES, INDEPENDENT_FEATURES, OPERATIONS, Plan, split
from session import Session
from shrink import shrink
from views import Views

PLANS = [Plan.generate(seed) for seed in range(200)]


class Plans(unittest.TestCase):
    def test_a_seed_gives_one_plan_that_can_be_typed_back(self):
        self.assertEqual(len(set(PLANS)), len(PLANS))
        for seed, plan in enumerate(PLANS):
            self.assertEqual(Plan.parse(str(Plan.generate(seed))), plan)

    def test_every_operation_meets_every_feature_and_every_other_operation(self):
        met = set()
        for plan in PLANS:
            met.update(combinations(sorted(plan.features | {split(step)[0] for step in plan.steps}), 2))
        self.assertEqual(set(combinations(sorted({*FEATURES, *INDEPENDENT_FEATURES, *OPERATIONS}), 2)) - met, set())

    def test_every_operation_is_implemented(self):
        self.assertEqual([name for name in OPERATIONS if not hasattr(Session, name.replace("-", "_"))], [])

    def test_an_impossible_plan_is_refused(self):
        for text in ["", "start slow", "start; cheat a", "start; restore one", "start; stop; pay a>b", "start; pay"]:
            with self.assertRaises(ValueError, msg=text):
                Plan.parse(text)

    def test_a_failure_shrinks_to_its_cause(self):
        def fails(plan):
            return "fork" in plan.features and "resume" in plan.steps

        plan = Plan.parse("start fork instant; pay a>b; save one; partition 2; stop; resume; restore one; export")
        self.assertEqual(str(shrink(plan, fails)), "start fork; stop; resume")


class PowerCuts(unittest.TestCase):
    def test_only_recent_unflushed_changes_may_be_lost(self):
        model = Model(is_fork=False)
        old, recent = State({"a": 1}), State({"a": 2})
        model.confirmed(old, 100)
        model.confirmed(recent, 100 + LOSS_MAX_S)
        self.assertEqual(model.survivors(101 + LOSS_MAX_S), [recent, old])

        model.flushed(recent)
        self.assertEqual(model.survivors(101 + LOSS_MAX_S), [recent])


class Retention(unittest.TestCase):
    def check(self, parent, features):
        results = {"getFirstAvailableBlock": 12, "getBlock": {"parentSlot": parent}}
        node = SimpleNamespace(name="node", ledger_slot=lambda _: 11 + KEPT_SLOTS_MIN)
        node.ledger_call = lambda method, *params: results[method]
        check_retention(node, 0, kept_slots(features))

    def test_a_skipped_slot_passes_but_a_block_that_was_purged_too_early_is_found(self):
        self.check(parent=10, features={"limit"})
        self.assertRaises(Failure, self.check, parent=11, features={"limit"})
        self.assertRaises(Failure, self.check, parent=10, features=set())

    def test_a_limit_in_slots_owes_more_history_unless_a_size_limit_applies_too(self):
        self.assertRaises(Failure, self.check, parent=10, features={"env-slots"})
        self.check(parent=10, features={"env-slots", "env-mib"})


class VanishingBlocks(unittest.TestCase):
    def check(self, first_available):
        """The explorer has the block of slot 7 for one request, and the node then reports this oldest block."""
        row = {"standing": "confirmed", "slot": 7}
        page = {"slot": 7, "invalid": None}
        pages = [{**page, "block": {"blockhash": "hash"}, "rows": [row]}, {**page, "absence": "purged"}]

        def call(method, *params):
            return {"blockhash": "hash"} if method == "getBlock" else 0 if pages else first_available

        views = Views(SimpleNamespace(node=lambda _: SimpleNamespace(call=call)), [0])
        views.check_commands = lambda *_: None
        views.explore = lambda _, path: pages.pop(0) if "block/" in path else {"rows": [row], "blocks": [row]}
        views.check_payment(SimpleNamespace(slot=7, signature="signature", payer="a"), is_new=False)

    def test_only_a_purge_excuses_a_block_that_vanishes_between_two_requests(self):
        self.check(first_available=8)
        self.assertRaises(KeyError, self.check, first_available=7)


class FakeNode:
    name = "node"

    def __init__(self, tip, listed, blockhash="hash"):
        self.slot = lambda: tip
        self.blockhash = lambda slot: blockhash
        self.call = lambda method, *params: listed if method == "getBlocks" else 0


class Indexing(unittest.TestCase):
    def test_a_denied_or_replaced_block_is_found(self):
        for later in [FakeNode(4, [4]), FakeNode(6, [5]), FakeNode(6, [6]), FakeNode(6, [5, 6], "other")]:
            indexer = Indexer()
            indexer.read(FakeNode(5, [5]))
            with self.assertRaises(Failure):
                indexer.read(later)

    def test_only_the_newest_blocks_are_remembered(self):
        indexer = Indexer()
        for tip in range(2 * BLOCKS_MAX):
            indexer.read(FakeNode(tip, range(tip + 1)))
        self.assertEqual(list(indexer.blockhashes["node"]), list(range(BLOCKS_MAX, 2 * BLOCKS_MAX)))

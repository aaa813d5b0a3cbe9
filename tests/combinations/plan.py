"""Plans: the features that a localnet starts with, and the steps that follow. A seed always gives the same plan."""

import random
from collections.abc import Callable
from dataclasses import dataclass, replace
from itertools import accumulate

# Each feature with the share of plans that have it.
FEATURES = {"alpenglow": 0.4, "instant": 0.5, "cheats": 0.5, "fork": 0.3, "conditions": 0.25, "limit": 0.3}
# These have dice of their own, so that adding one keeps each seed's steps.
INDEPENDENT_FEATURES = {
    "long-blockhash": 0.3,
    "trace": 0.3,
    "watch": 0.3,
    "regions": 0.25,
    "env-slots": 0.15,
    "env-mib": 0.15,
    "env-workers": 0.3,
    "env-fork": 0.5,
}
ENVIRONMENT_LIMITS = {"env-slots", "env-mib"}
LIMITS = {"limit", *ENVIRONMENT_LIMITS}
# Likewise, each of these is inserted once into its share of the plans.
INDEPENDENT_STEPS = {
    "add-validator": 0.4,
    "fail-over": 0.3,
    "take-over": 0.25,
    "spoil hash": 0.2,
    "spoil ticks": 0.1,
    "spoil transaction": 0.1,
}
BUNDLE_SHARE = 0.3
# These are inserted last, so that the other steps of a seed stay as they are.
LOAD_STEPS = {"burst": 0.5, "starve together": 0.25, "starve apart": 0.25, "slow-cpu": 0.3}
# And these after them.
UPGRADE_STEPS = {"activate pending": 0.4, "activate travel": 0.5, "roll": 0.4}
REBUILDS = 2
STEPS = 16
NODES = (0, 1, 2)


@dataclass(frozen=True)
class Situation:
    """What decides whether a step is possible. It follows from the plan alone."""

    features: frozenset
    running: bool = True
    isolated: int | None = None
    killed: int | None = None
    following: bool = False
    saves: frozenset = frozenset()

    @property
    def whole(self):
        return self.running and self.isolated is None and self.killed is None

    @property
    def confirms(self):
        """Node 0 has half of the stake, so it needs one other node."""
        return self.running and 0 not in (self.isolated, self.killed)

    @property
    def cheats(self):
        return self.confirms and bool(self.features & {"cheats", "fork"})

    @property
    def live_nodes(self):
        return [node for node in NODES if self.running and node != self.killed]

    @property
    def current_nodes(self):
        """The nodes that must know every confirmed change."""
        return [node for node in self.live_nodes if node != self.isolated or not self.confirms]


@dataclass(frozen=True)
class Operation:
    """One kind of step. The method of `Session` with the same name carries it out."""

    weight: int
    is_possible: Callable
    arguments: tuple = ("",)
    changes: Callable = lambda now, argument: {}
    # Whether RPC stays up and history stays valid, so that an indexer can read all the while.
    is_watched: bool = True


def ended(now, argument):
    return {"running": False, "isolated": None, "killed": None}


OPERATIONS = {
    "pay": Operation(12, lambda now, _: now.confirms, ("a>b", "b>a", "a>c", "b>c")),
    # Never drawn: `generate` turns some payments into bundles, which keeps each seed's other steps.
    "bundle": Operation(0, lambda now, _: now.confirms, ("a>b", "b>a", "a>c", "b>c")),
    "cheat": Operation(4, lambda now, _: now.cheats, ("a", "b", "c")),
    "travel": Operation(4, lambda now, _: now.cheats, ("300", "20000")),
    "reset": Operation(4, lambda now, _: now.cheats and now.whole, is_watched=False),
    "finalize": Operation(2, lambda now, _: now.confirms),
    "outgrow-limit": Operation(1, lambda now, _: now.whole and bool(now.features & LIMITS)),
    "export": Operation(5, lambda now, _: now.confirms),
    "follow": Operation(
        2, lambda now, _: now.confirms and not now.following, changes=lambda now, _: {"following": True}
    ),
    "save": Operation(4, lambda now, _: now.confirms, ("one", "two"), lambda now, name: {"saves": now.saves | {name}}),
    "restore": Operation(20, lambda now, name: now.whole and name in now.saves, ("one", "two"), is_watched=False),
    "partition": Operation(5, lambda now, _: now.whole, ("0", "1", "2"), lambda now, node: {"isolated": int(node)}),
    "heal": Operation(16, lambda now, _: now.isolated is not None, changes=lambda now, _: {"isolated": None}),
    "stall-disk": Operation(2, lambda now, _: now.whole),
    "kill-node": Operation(2, lambda now, _: now.whole, ("0", "1", "2"), lambda now, node: {"killed": int(node)}),
    "restart-node": Operation(16, lambda now, _: now.killed is not None, changes=lambda now, _: {"killed": None}),
    "stop": Operation(3, lambda now, _: now.running, changes=ended),
    "kill": Operation(2, lambda now, _: now.running, changes=ended),
    "power-cut": Operation(4, lambda now, _: True, ("", "after-journal"), ended),
    "resume": Operation(16, lambda now, _: not now.running, changes=lambda now, _: {"running": True}),
    "spoil": Operation(0, lambda now, _: now.whole, ("hash", "ticks", "transaction")),
    "burst": Operation(0, lambda now, _: now.confirms),
    "starve": Operation(0, lambda now, _: now.whole, ("together", "apart")),
    "slow-cpu": Operation(0, lambda now, _: now.whole),
    "activate": Operation(0, lambda now, _: now.cheats, ("pending", "travel")),
    "roll": Operation(0, lambda now, _: now.whole, is_watched=False),
    "rebuild": Operation(0, lambda now, _: "watch" in now.features),
    "add-validator": Operation(0, lambda now, _: now.whole),
    "fail-over": Operation(0, lambda now, _: now.whole),
    "take-over": Operation(0, lambda now, _: now.whole, is_watched=False),
}


def split(step):
    name, _, argument = step.partition(" ")
    return name, argument


def after(now, step):
    """The situation after a step, or None if the step is impossible."""
    name, argument = split(step)
    operation = OPERATIONS.get(name)
    if operation is None or argument not in operation.arguments or not operation.is_possible(now, argument):
        return None
    return replace(now, **operation.changes(now, argument))


def insert_steps(shares: dict[str, float], steps: list[str], features: frozenset[str], seed: int) -> None:
    """Inserts each of these steps into its share of the plans, somewhere that it is possible."""
    for name, share in shares.items():
        dice = random.Random(f"{name}{seed}")
        situations = accumulate(steps, after, initial=Situation(features))
        places = [at for at, then in enumerate(situations) if after(then, name)]
        if dice.random() < share and places:
            steps.insert(dice.choice(places), name)


@dataclass(frozen=True)
class Plan:
    features: frozenset
    steps: tuple

    def __str__(self):
        return "; ".join([" ".join(["start", *sorted(self.features)]), *self.steps])

    @classmethod
    def parse(cls, text):
        first, *steps = [" ".join(part.split()) for part in text.split(";")]
        word, *features = first.split(" ")
        if word != "start" or not set(features) <= {*FEATURES, *INDEPENDENT_FEATURES}:
            raise ValueError(f"a plan begins with `start` and any of: {' '.join(FEATURES | INDEPENDENT_FEATURES)}")

        now = Situation(frozenset(features))
        for number, step in enumerate(steps, 1):
            now = after(now, step)
            if now is None:
                raise ValueError(f"step {number}, `{step}`, is unknown or impossible there; see OPERATIONS in plan.py")
        return cls(now.features, tuple(steps))

    @classmethod
    def generate(cls, seed):
        dice = random.Random(seed)
        now = Situation(frozenset(name for name, share in FEATURES.items() if dice.random() < share))
        weights = [operation.weight for operation in OPERATIONS.values()]

        # A plan ends on a whole cluster, so that recovery from its last fault is checked too.
        steps = []
        while len(steps) < STEPS or not now.whole:
            [name] = dice.choices(list(OPERATIONS), weights)
            step = f"{name} {dice.choice(OPERATIONS[name].arguments)}".strip()
            if following := after(now, step):
                now = following
                steps.append(step)

        insert_steps(INDEPENDENT_STEPS, steps, now.features, seed)

        dice = random.Random(f"bundle{seed}")
        steps = [step.replace("pay ", "bundle ") if dice.random() < BUNDLE_SHARE else step for step in steps]

        more = {name for name, share in INDEPENDENT_FEATURES.items() if random.Random(f"{name}{seed}").random() < share}
        if "fork" not in now.features:
            more.discard("env-fork")
        if "watch" in more:
            dice = random.Random(f"rebuild{seed}")
            for _ in range(REBUILDS):
                steps.insert(dice.randrange(len(steps)), "rebuild")
        insert_steps(LOAD_STEPS, steps, now.features | more, seed)
        insert_steps(UPGRADE_STEPS, steps, now.features | more, seed)
        # Only a purge shows that such a limit has outlasted the plan's restarts.
        if more & ENVIRONMENT_LIMITS:
            steps.append("outgrow-limit")
        return cls(now.features | more, (*steps, "finalize"))

    def pruned(self):
        """This plan without its impossible steps."""
        now, steps = Situation(self.features), []
        for step in self.steps:
            if following := after(now, step):
                now = following
                steps.append(step)
        return Plan(self.features, tuple(steps))

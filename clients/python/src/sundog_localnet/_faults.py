"""A method for each fault command of `sundog localnet`."""

import os
from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping, Sequence
from typing import Literal

from ._error import LocalnetError, coded
from ._genesis import File
from ._wording import FAULT_OPTIONS, worded

Endpoint = int | str
Flaw = Literal["hash", "ticks", "transaction", "erasure"]
Flood = Literal["transactions", "heavy", "programs", "duplicates", "votes", "gossip", "proofs", "repair", "shreds"]
Protocol = Literal["gossip", "turbine", "repair", "votes", "transactions", "sync"]
Settings = Mapping[str, str | int | bool]
Withheld = Literal["shreds", "votes"]


class FaultCommands(ABC):
    """Builds command lines, which a subclass runs.

    `duration` undoes a fault after that long, such as "10s" or "20 slots"; the call does not wait for that.
    `partition` and the methods after it need the option `faults`.
    """

    @abstractmethod
    def order(self, verb: str, *words: str | int) -> str:
        """Runs a `sundog localnet` command."""

    def kill(self, node: int, *, duration: str | None = None) -> None:
        """Kills a node at once, as in a crash."""
        self._run("kill", node, duration=duration)

    def stop_node(self, node: int, *, duration: str | None = None) -> None:
        """Stops one node cleanly."""
        self._run("stop", node, duration=duration)

    def restart(
        self,
        node: int,
        *,
        vote_without_tower: bool = False,
        binary: File | None = None,
        settings: Settings | None = None,
        defaults: bool = False,
    ) -> None:
        """Starts a node that was killed, or restarts a running one. It catches up by itself, which may take seconds.

        vote_without_tower: lets it vote although its tower file is missing or stale.
        binary: another `sundog` for this node. It keeps that and its settings, also through a resume.
        settings: those of `sundog validator`, such as `{"ledger-slots": 512}`.
        defaults: forgets the node's own binary and settings first.
        """
        setup = setup_flags(binary, settings)
        self._run("restart", node, *setup, vote_without_tower=vote_without_tower, defaults=defaults)

    def rolling_restart(
        self, *, binary: File | None = None, settings: Settings | None = None, defaults: bool = False
    ) -> None:
        """Restarts all nodes in turn, and waits for each to vote again. The options are those of `restart`."""
        self._run("restart", *setup_flags(binary, settings), rolling=True, defaults=defaults)

    def activate_feature(self, gate: object, *, wait: bool = False, travel: bool = False) -> None:
        """Makes a feature gate pending, so that the next epoch activates it. It needs `cheatcodes` or `fork`.

        gate: its name or address.
        wait: returns only once it has taken effect.
        travel: also moves the clock there.
        """
        self._run("activate-feature", str(gate), wait=wait, travel=travel)

    def hard_fork(self, slot: int | None = None) -> None:
        """Restarts the whole cluster from a slot; by default the latest confirmed one."""
        self._run("restart", hard_fork=True if slot is None else slot)

    def pause(self, node: int, *, duration: str | None = None) -> None:
        """Suspends a node's process."""
        self._run("pause", node, duration=duration)

    def resume(self, node: int) -> None:
        """Resumes a paused node."""
        self._run("resume", node)

    def lose(self, node: int, what: Literal["tower", "votes", "ledger"]) -> None:
        """Moves aside a stopped node's tower file, the votes of its last run, or its ledger."""
        self._run("lose", node, what)

    def partition(self, *groups: Sequence[int], duration: str | None = None) -> None:
        """Splits the network into groups that cannot reach each other, such as `partition([0, 1], [2])`.

        Nodes that are not named form one more group.
        """
        self._run("partition", *groups, duration=duration)

    def link(
        self,
        source: Endpoint,
        destination: Endpoint,
        *,
        one_way: bool = False,
        protocols: Sequence[Protocol] | None = None,
        block: bool = False,
        loss_percent: float | None = None,
        delay_ms: int | None = None,
        jitter_ms: int | None = None,
        duplicate_percent: float | None = None,
        rate_kbit: int | None = None,
        duration: str | None = None,
    ) -> None:
        """Degrades the traffic on a link. Without options, restores the link.

        source, destination: a node, "all" nodes, a client's name, or "feed".
        one_way: affects only what `source` sends to `destination`.
        protocols: affects only these. "sync" can only be blocked.
        jitter_ms: adds a random delay of up to this much to each packet, which reorders some.
        rate_kbit: limits each protocol to this many kilobits per second.
        """
        self._run(
            "link",
            source,
            destination,
            one_way=one_way,
            protocol=protocols,
            block=block,
            loss=loss_percent,
            delay=delay_ms,
            jitter=jitter_ms,
            duplicate=duplicate_percent,
            rate=rate_kbit,
            duration=duration,
        )

    def equivocate(self, node: int, *, to: Sequence[int] | None = None, duration: str | None = None) -> None:
        """Makes a leader sign a duplicate block in each of its slots, for the nodes in `to` or every second peer."""
        self._run("equivocate", node, to=to, duration=duration)

    def spoil(self, node: int, how: Flaw = "transaction", *, duration: str | None = None) -> None:
        """Makes a leader sign blocks with a flaw."""
        self._run("spoil", node, how, duration=duration)

    def skip(self, node: int, *, duration: str | None = None) -> None:
        """Makes a leader skip its slots. It keeps voting."""
        self._run("skip", node, duration=duration)

    def withhold(self, node: int, what: Withheld = "shreds", *, duration: str | None = None) -> None:
        """Makes a node withhold its shreds or its votes."""
        self._run("withhold", node, what, duration=duration)

    def flood(
        self,
        kind: Flood = "transactions",
        *,
        source: int = 0,
        rate: int = 1000,
        price: int = 0,
        duration: str | None = None,
    ) -> None:
        """Makes the node `source` flood the others.

        rate: packets per second, up to 50,000.
        price: the compute unit price of its transactions, in micro-lamports.
        """
        self._run("flood", kind, f"--from={source}", rate=rate, price=price, duration=duration)

    def congest(
        self, *accounts: object, source: int = 0, price: int | None = None, duration: str | None = None
    ) -> None:
        """Fills the compute limit of these accounts in every leader's blocks, at the expense of the node `source`.

        price: the compute unit price of the competing transactions, in micro-lamports. Default: 1,000,000.
        """
        self._run("congest", *map(str, accounts), f"--from={source}", price=price, duration=duration)

    def skew(self, node: int, ms: int, *, duration: str | None = None) -> None:
        """Sets a node's wall clock ahead, or behind if `ms` is negative."""
        self._run("skew", node, ms, duration=duration)

    def slow_disk(self, node: int, ms: int = 200, *, duration: str | None = None) -> None:
        """Delays each of a node's durable writes, by up to 2,000 ms."""
        self._run("slow-disk", node, ms, duration=duration)

    def slow_cpu(self, node: int, factor: int = 200, *, duration: str | None = None) -> None:
        """Makes a node's computing take 2 to 1,000 times as long. The others skip its late blocks."""
        self._run("slow-cpu", node, factor, duration=duration)

    def full_disk(self, node: int, *, duration: str | None = None) -> None:
        """Makes a node's writes fail. It exits, and is restarted when the fault ends."""
        self._run("full-disk", node, duration=duration)

    def corrupt(self, node: int, *, duration: str | None = None) -> None:
        """Flips a byte in a stopped node's ledger. It refuses to start until the fault ends."""
        self._run("corrupt", node, duration=duration)

    def foreign(self, node: int, *, duration: str | None = None) -> None:
        """Gives a stopped node another cluster's genesis. It refuses to start until the fault ends."""
        self._run("foreign", node, duration=duration)

    def lag(self, node: int, slots: int = 20, *, duration: str | None = None) -> None:
        """Keeps a node up to 200 slots behind the others, like a lagging node in an RPC pool."""
        self._run("lag", node, slots, duration=duration)

    def hang_up(self, node: int, *, duration: str | None = None) -> None:
        """Closes a node's WebSocket connections, including new ones."""
        self._run("hang-up", node, duration=duration)

    def truncate(self, node: int, percent: int = 10, *, duration: str | None = None) -> None:
        """Truncates a share of the packets that a node sends."""
        self._run("truncate", node, percent, duration=duration)

    def diverge(self, node: int, *, duration: str | None = None) -> None:
        """Makes a node's bank hashes diverge. It stops voting until it is restarted without the fault."""
        self._run("diverge", node, duration=duration)

    def forge(self, node: int, *, duration: str | None = None) -> None:
        """Makes a node serve forged accounts to joining nodes."""
        self._run("forge", node, duration=duration)

    def downgrade(self, node: int, *, duration: str | None = None) -> None:
        """Makes a node act like an older client: no block ids in its votes, and no bulk sync."""
        self._run("downgrade", node, duration=duration)

    def heal(self) -> None:
        """Ends the partition and all other faults. Killed, stopped and paused nodes stay that way."""
        self._run("heal")

    def _run(self, command: str, *positionals: object, duration: str | None = None, **options: object) -> None:
        try:
            self.order(command, *map(_word, positionals), *to_flags(**options, **{"for": duration}))
        except LocalnetError as error:
            if error._event is None:
                raise
            names = FAULT_OPTIONS | {"--rate": "rate_kbit" if command == "link" else "rate"}
            raise coded(LocalnetError, worded(error._event, own=names)) from None


def to_flags(**options: object) -> list[str]:
    """Leaves out what is None or False, so that the defaults are the binary's."""
    given = {name.replace("_", "-"): value for name, value in options.items() if value is not None}
    return [
        f"--{name}" if value is True else f"--{name}={_word(value)}"
        for name, value in given.items()
        if value is not False
    ]


def setup_flags(binary: File | None, settings: Settings | None) -> list[str]:
    """The flags that give a node its own build and settings."""
    flags = [] if binary is None else [f"--binary={os.fspath(binary)}"]
    for key, value in (settings or {}).items():
        flags.append(f"--set={key}={str(value).lower() if isinstance(value, bool) else value}")
    return flags


def _word(value: object) -> str:
    if isinstance(value, Iterable) and not isinstance(value, str):
        return ",".join(map(str, value))
    return str(value)

"""What the chain must hold: a list of states, one for each confirmed change."""

from dataclasses import dataclass, replace

SOL = 10**9
FEE = 5_000
GENESIS_BALANCES = {"a": 100 * SOL, "b": 100 * SOL}
# Wallet c exists only at a fork's source.
SOURCE_BALANCE = 7 * SOL
# A localnet flushes every second. The rest allows for a busy disk.
LOSS_MAX_S = 10


@dataclass(frozen=True)
class Payment:
    signature: str
    slot: int
    payer: str
    payee: str
    lamports: int
    tip: int = 0


@dataclass(frozen=True)
class State:
    balances: dict
    payments: tuple = ()
    # The destination of the last time travel.
    slot_min: int = 0
    # The feature gates that were requested, and those of them that must be active. An epoch may have activated others.
    requested_gates: frozenset = frozenset()
    active_gates: frozenset = frozenset()

    def paid(self, payment):
        balances = dict(self.balances)
        balances[payment.payer] -= payment.lamports + payment.tip + FEE
        balances[payment.payee] += payment.lamports
        return replace(self, balances=balances, payments=(*self.payments, payment))

    def history(self, wallet):
        """The wallet's payments, newest first."""
        return [payment for payment in reversed(self.payments) if wallet in (payment.payer, payment.payee)]


class Model:
    def __init__(self, is_fork):
        self.genesis = State({**GENESIS_BALANCES, "c": SOURCE_BALANCE if is_fork else 0})
        self.saves = {}
        # Includes the payments that were rolled back, which must not reappear.
        self.signatures = []
        self.flushed(self.genesis)

    @property
    def state(self):
        return self.log[-1][1]

    def confirmed(self, state, now):
        self.log.append((now, state))

    def flushed(self, state):
        """Makes this the current state, and one that no power cut may undo."""
        self.log = [(0, state)]

    def survivors(self, now):
        """The states that a power cut at this time may leave, newest first."""
        states = []
        for confirmed_at, state in reversed(self.log):
            states.append(state)
            if now - confirmed_at > LOSS_MAX_S:
                break
        return states

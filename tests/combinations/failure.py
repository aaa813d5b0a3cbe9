"""How a check fails, and how it waits."""

import time

# The longest wait for anything, even on a busy machine.
TIMEOUT_S = 120
POLL_S = 0.05


class Failure(Exception):
    """A broken rule. The shrinker keeps only plans that break the same one."""

    def __init__(self, rule, detail):
        super().__init__(f"{rule}: {detail}")
        self.rule = rule


def require(holds, rule, detail):
    if not holds:
        raise Failure(rule, detail)


def until(rule, probe, seconds=TIMEOUT_S):
    """Polls until `probe` returns a true value, and returns that value."""
    deadline = time.monotonic() + seconds
    while not (value := probe()):
        require(time.monotonic() < deadline, rule, f"not within {seconds} s")
        time.sleep(POLL_S)
    return value

"""The package's exception and warning."""

from typing import TypeVar

from ._events import Event
from ._wording import Worded


class Coded(Exception):
    code: str | None = None
    """The kind of problem, such as `node-down`, if the program reported one. Codes never change."""
    remedy: str | None = None
    """The option or call that fixes it, such as `restart(2)`, if a single one does."""
    _event: Event | None = None


class LocalnetError(Coded):
    """A localnet operation failed.

    The message says why, mostly in the words of the `sundog` program.
    """

    # Tracebacks and pickles use the public name.
    __module__ = "sundog_localnet"


class LocalnetWarning(Coded, UserWarning):
    """An option was accepted but not applied."""

    __module__ = "sundog_localnet"


Kind = TypeVar("Kind", bound=Coded)


def coded(kind: type[Kind], words: Worded, event: Event | None = None) -> Kind:
    """Keeps the `event`, so that a method can word it again in terms of its own parameters."""
    problem = kind(words.message)
    problem.code, problem.remedy, problem._event = words.code, words.remedy, event
    return problem

"""Supports a binary from before JSON events, which SUNDOG_PROGRAM or PATH may still name."""

import warnings

from ._error import LocalnetWarning, coded
from ._events import Events
from ._wording import Worded


def is_old_and_ready(events: Events, output: str) -> bool:
    """Whether such a binary is ready. Its own warnings cannot be passed on, so this warns about that."""
    if events.of("starting") or "\nlocalnet ready" not in output:
        return False
    message = "this sundog binary is too old to report ignored options; upgrade it"
    warnings.warn(coded(LocalnetWarning, Worded(message, "old-binary")), stacklevel=4)
    return True

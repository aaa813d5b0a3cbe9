"""Tells calls into product code apart by their frames, and traces those frames to see how each call ends."""

from __future__ import annotations

import dis
import inspect
import os
import sys
import threading
import traceback
from os import urandom
from types import FrameType
from typing import Any

from .outcomes import raised, returned
from .run import emit, guarded
from .sources import relative

# Beyond this many unfinished calls in a thread, the oldest is forgotten and reports no outcome.
CALLS_MAX = 4096
# For how many profiler events an exception is looked for.
LOOKS_MAX = 2000


class Call:
    def __init__(self, frame: FrameType) -> None:
        self.id = f"{os.getpid()}.{urandom(6).hex()}"
        self.entry = f"{relative(frame.f_code.co_filename)}:{frame.f_code.co_firstlineno}"
        self.test: str | None = None
        self.has_request = False
        self.exception: BaseException | None = None
        self.looks_left = LOOKS_MAX
        self.raised_at: int | None = None

    def report(self, outcome: dict[str, object]) -> None:
        if self.has_request:
            emit(event="call", call=self.id, test=self.test, **outcome)


class _Unfinished(threading.local):
    def __init__(self) -> None:
        self.calls: dict[FrameType, Call] = {}
        # The last call that raised, while its exception is unknown.
        self.unexplained: tuple[FrameType, Call] | None = None


_unfinished = _Unfinished()


def call_of(frame: FrameType) -> Call:
    """The call whose outermost product frame this is. Tracing is on only while there is one."""
    calls = _unfinished.calls
    if frame in calls:
        return calls[frame]
    if len(calls) == CALLS_MAX:
        del calls[next(iter(calls))]
    calls[frame] = Call(frame)

    if sys.gettrace() in (None, _trace_nothing):
        frame.f_trace = _observe
        frame.f_trace_lines = False
        sys.settrace(_trace_nothing)
    elif sys.getprofile() is None:
        # Coverage or a debugger is tracing. A profiler sees that a frame raised, though not what.
        sys.setprofile(_observe)
    return calls[frame]


def _trace_nothing(frame: FrameType, event: str, value: object) -> None:
    """Python calls a frame's own trace function only while the thread has one too."""


def _observe(frame: FrameType, event: str, value: Any) -> Any:
    if _unfinished.unexplained:
        with guarded():
            _look_for_exception(*_unfinished.unexplained)

    call = _unfinished.calls.get(frame)
    if call is None:
        return None
    with guarded():
        # Every `await` ends with a StopIteration.
        if event == "exception" and not issubclass(value[0], (StopIteration, StopAsyncIteration)):
            call.exception, call.raised_at = value[1], frame.f_lasti
        elif event == "return":
            _leave(frame, call, value)
    return _observe


def _leave(frame: FrameType, call: Call, value: object) -> None:
    """Python reports returning, raising and suspending alike, so the last instruction must tell them apart."""
    code, offset = frame.f_code.co_code, frame.f_lasti
    instruction = dis.opname[code[offset]]
    # Before Python 3.11, a suspended frame points just before its YIELD_FROM.
    following = dis.opname[code[min(offset + 2, len(code) - 2)]]
    is_at_yield = instruction in ("YIELD_VALUE", "RESUME") or following == "YIELD_FROM"
    if is_at_yield and (value is not None or call.raised_at != offset):
        call.raised_at = None
        return

    del _unfinished.calls[frame]
    if instruction.startswith("RETURN_"):
        if not inspect.isawaitable(value):
            call.report(returned(value))
    elif not isinstance(call.exception, GeneratorExit):
        call.report(raised(call.exception))
        if call.exception is None:
            _unfinished.unexplained = (frame, call)
    call.exception = None
    _stop_tracing()


def _stop_tracing() -> None:
    if _unfinished.calls:
        return
    if sys.gettrace() is _trace_nothing:
        sys.settrace(None)
    if sys.getprofile() is _observe and _unfinished.unexplained is None:
        sys.setprofile(None)


def _look_for_exception(frame: FrameType, call: Call) -> None:
    """A profiler learns what a frame raised only once some caller handles it. The call is then reported again."""
    error = sys.exc_info()[1]
    is_found = error is not None and any(passed is frame for passed, _ in traceback.walk_tb(error.__traceback__))
    if is_found:
        call.report(raised(error))

    call.looks_left -= 1
    if is_found or call.looks_left == 0:
        _unfinished.unexplained = None
        _stop_tracing()

"""Tells calls into product code apart by their frames, and traces those frames to see how each call ends."""

from __future__ import annotations

import dis
import inspect
import os
import sys
import threading
from os import urandom
from types import FrameType, GetSetDescriptorType, MemberDescriptorType
from typing import Any

from .run import emit, error_text, guarded
from .sources import relative

# Beyond this many unfinished calls in a thread, the oldest is forgotten and reports no outcome.
CALLS_MAX = 4096


class Call:
    def __init__(self, frame: FrameType) -> None:
        self.id = f"{os.getpid()}.{urandom(6).hex()}"
        self.entry = f"{relative(frame.f_code.co_filename)}:{frame.f_code.co_firstlineno}"
        self.test: str | None = None
        self.has_request = False
        self.exception = "raised an exception"
        self.raised_at: int | None = None

    def report(self, error: str | None) -> None:
        if self.has_request:
            emit(event="call", call=self.id, test=self.test, failed=error is not None, error=error)


class _Unfinished(threading.local):
    def __init__(self) -> None:
        self.calls: dict[FrameType, Call] = {}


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
    call = _unfinished.calls.get(frame)
    if call is None:
        return None
    with guarded():
        # Every `await` ends with a StopIteration.
        if event == "exception" and not issubclass(value[0], (StopIteration, StopAsyncIteration)):
            call.exception, call.raised_at = error_text(value[1]), frame.f_lasti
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
    if not _unfinished.calls:
        if sys.gettrace() is _trace_nothing:
            sys.settrace(None)
        if sys.getprofile() is _observe:
            sys.setprofile(None)

    if instruction.startswith("RETURN_"):
        if not inspect.isawaitable(value):
            call.report(_evident_failure(value))
    elif call.exception != "GeneratorExit":
        call.report(call.exception)


def _field(value: object, name: str) -> object:
    """Reads stored data only, because the product's properties could have side effects."""
    if isinstance(value, dict):
        return dict.get(value, name)
    found = inspect.getattr_static(value, name, None)
    if isinstance(value, tuple) or isinstance(found, (GetSetDescriptorType, MemberDescriptorType)):
        found = getattr(value, name, None)
    return None if callable(found) or hasattr(type(found), "__get__") else found


def _evident_failure(value: object) -> str | None:
    """Describes a returned value that plainly means failure."""
    if value is False:
        return "returned False"
    if isinstance(value, BaseException):
        return error_text(value)
    if error := _field(value, "error") or _field(value, "err"):
        return error_text(error)

    status = _field(value, "status") or _field(value, "status_code")
    if isinstance(status, int) and status >= 400:
        return f"returned status {status}"
    if isinstance(status, str) and status.lower() in ("failed", "error", "expired"):
        return f"returned status {status}"
    for name in ("ok", "success"):
        if _field(value, name) is False:
            return f"returned {name}: False"
    return None

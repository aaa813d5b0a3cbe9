"""Moves this process's clocks forward."""

from __future__ import annotations

import datetime
import functools
import gc
import sys
import time
from collections.abc import Callable
from typing import Any

from .imports import before_import

real_sleep = time.sleep
_real_monotonic = time.monotonic
_real_now = vars(datetime.datetime)["now"]
# Python 3.10 has no `datetime.UTC`.
_UTC = datetime.timezone(datetime.timedelta())


class _State:
    offset_seconds = 0.0
    # Each of these puts back one function that was replaced.
    undo: list[Callable[[], None]] = []


class _Builtin:
    """Like a builtin, and unlike a function or a partial, this does not turn into a method when a class stores it."""

    def __init__(self, original: Callable[..., Any], replacement: Callable[..., Any]) -> None:
        functools.update_wrapper(self, original)
        self._replacement = replacement

    def __call__(self, *args: Any) -> Any:
        return self._replacement(*args)


def can_advance() -> bool:
    return bool(_State.undo)


def advance(seconds: float) -> None:
    _State.offset_seconds += seconds


def monotonic() -> float:
    return _read(_real_monotonic)


def _read(clock: Callable[[], float]) -> float:
    return clock() + _State.offset_seconds


def _read_ns(clock: Callable[[], int]) -> int:
    return clock() + round(_State.offset_seconds * 1e9)


def _now(cls: type[datetime.datetime], tz: datetime.tzinfo | None = None) -> Any:
    return _real_now(cls, tz) + datetime.timedelta(seconds=_State.offset_seconds)


def _utcnow(cls: type[datetime.datetime]) -> Any:
    return _now(cls, _UTC).replace(tzinfo=None)


def _replace_in_time(name: str, replacement: Callable[..., Any]) -> None:
    original = getattr(time, name)
    setattr(time, name, _Builtin(original, replacement))
    _State.undo.append(lambda: setattr(time, name, original))


def _set_in_datetime(name: str, method: object) -> None:
    """The class is read-only. A subclass in its place would break `type(value) is datetime` and compiled modules."""
    import ctypes

    gc.get_referents(vars(datetime.datetime))[0][name] = method
    ctypes.pythonapi.PyType_Modified(ctypes.py_object(datetime.datetime))


def _replace_in_datetime(name: str, replacement: Callable[..., Any]) -> None:
    original = vars(datetime.datetime)[name]
    _set_in_datetime(name, classmethod(functools.wraps(original)(replacement)))
    _State.undo.append(lambda: _set_in_datetime(name, original))


def _restore() -> None:
    while _State.undo:
        _State.undo.pop()()


def install(sleep: Callable[[float], None]) -> None:
    # CPython's datetime reads the system clock in C. Elsewhere, it calls `time.time`.
    if sys.implementation.name == "cpython":
        try:
            _replace_in_datetime("now", _now)
            _replace_in_datetime("utcnow", _utcnow)
        except ImportError:
            # Without ctypes the clocks could not all move, so none does.
            return
    for name in ("time", "monotonic", "perf_counter"):
        _replace_in_time(name, functools.partial(_read, getattr(time, name)))
        _replace_in_time(f"{name}_ns", functools.partial(_read_ns, getattr(time, f"{name}_ns")))
    _replace_in_time("sleep", sleep)
    # time-machine patches the C code behind these functions, and crashes Python if it finds anything else there.
    before_import("_time_machine", _restore)

"""Notices when a test only waits, and asks the gateway to skip that time."""

from __future__ import annotations

import asyncio
import base64
import contextlib
import functools
import selectors
import socket
import threading
from collections.abc import Callable, Iterator
from typing import Any

from . import clock, scopes, work
from .flows import around
from .run import SETTINGS, emit, to_json

# How long nothing must happen before the process counts as idle, and how long it waits after the gateway has declined.
QUIET_SECONDS = 0.003
BACKOFF_SECONDS = 0.04
# A shorter wait is not worth a request.
WAIT_MIN_SECONDS = 0.02
WAIT_MAX_SECONDS = 60.0


class _State:
    in_flight = 0
    # The gateway that got the last request.
    gateway: tuple[str, int] | None = None


def note_gateway(host: str, port: int) -> None:
    _State.gateway = (host, port)


@contextlib.contextmanager
def in_flight() -> Iterator[None]:
    _State.in_flight += 1
    try:
        yield
    finally:
        _State.in_flight -= 1


def _may_skip(seconds: float) -> bool:
    # Another thread's wait says nothing about whether the test is busy.
    is_in_test = threading.current_thread() is threading.main_thread() and not scopes.current().is_hook
    return is_in_test and clock.can_advance() and _State.in_flight == 0 and seconds >= WAIT_MIN_SECONDS


def _skip(seconds: float) -> bool:
    """Returns whether the gateway skipped any of this time. A suite's HTTP mocks do not see a bare socket."""
    if _State.gateway is None:
        return False
    test = scopes.current().test
    origin = base64.b64encode(to_json({"test": test, "role": "test"})).decode()
    headers = f"host: sundog\r\nconnection: close\r\nx-sundog-origin: {origin}\r\n"
    try:
        with socket.create_connection(_State.gateway, WAIT_MAX_SECONDS) as stream, stream.makefile("rb") as response:
            stream.sendall(f"GET /sundog/skip/{round(seconds * 1000)} HTTP/1.1\r\n{headers}\r\n".encode())
            ms = int(response.read().partition(b"\r\n\r\n")[2])
    except (OSError, ValueError):
        return False

    if ms > 0:
        clock.advance(ms / 1000)
        emit(event="skip", test=test, ms=ms)
    return ms > 0


def _sleep(seconds: float) -> None:
    if not _may_skip(seconds):
        return clock.real_sleep(seconds)
    due = clock.monotonic() + seconds
    while (left := due - clock.monotonic()) > 0:
        if not _may_skip(left) or work.is_pending() or not _skip(left):
            clock.real_sleep(min(left, BACKOFF_SECONDS))


def _select(original: Callable[..., Any], selector: object, timeout: float | None = None) -> Any:
    """An event loop waits here until its next timer, and simply comes back if it is woken early."""
    seconds = WAIT_MAX_SECONDS if timeout is None else timeout
    if getattr(asyncio._get_running_loop(), "_selector", None) is not selector or not _may_skip(seconds):
        return original(selector, timeout)
    # This comes first, so that the result of work that has just ended is among the events below.
    if work.is_pending():
        return original(selector, min(seconds, BACKOFF_SECONDS))
    if events := original(selector, QUIET_SECONDS):
        return events
    return original(selector, 0 if _skip(seconds) else min(seconds, BACKOFF_SECONDS))


@functools.cache
def install() -> None:
    if not SETTINGS.get("skips_time"):
        return
    work.install()
    clock.install(_sleep)
    around(selectors.DefaultSelector, "select", _select)

"""Knows whether another thread or process is working. Its clock stays real, so no time may be skipped meanwhile."""

from __future__ import annotations

import re
import subprocess
import sys
import threading
import weakref
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from .flows import around

# A validator that the suite starts is part of the cluster, and skips time with it.
VALIDATOR = re.compile(r"\b(solana-test-validator|surfpool)(['\"\s]|$)")
# The innermost function of a pool's thread that has no job.
IDLE_WORKER = ("concurrent.futures.thread", "_worker")
# The same for a daemon thread that serves a queue or a socket.
IDLE_DAEMONS = {
    ("threading", "wait"),
    ("selectors", "select"),
    ("socket", "accept"),
    ("websockets.sync.connection", "recv_events"),
}

# These hold no more than the app does, because each entry leaves when its job ends or its process is forgotten.
_jobs: set[Future[Any]] = set()
_children: set[weakref.ref[subprocess.Popen[Any]]] = set()


def _submit(original: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
    job = original(*args, **options)
    _jobs.add(job)
    job.add_done_callback(_jobs.discard)
    return job


def _spawn(original: Callable[..., Any], child: subprocess.Popen[Any], /, *args: Any, **options: Any) -> None:
    original(child, *args, **options)
    if not VALIDATOR.search(str(child.args)):
        _children.add(weakref.ref(child, _children.discard))


def _has_running_child() -> bool:
    # Polling a child would take its exit status away from asyncio.
    children = [reference() for reference in _children.copy()]
    if any(child is not None and child.returncode is None for child in children):
        return True
    return "multiprocessing" in sys.modules and bool(sys.modules["multiprocessing"].active_children())


def _has_working_thread() -> bool:
    frames = sys._current_frames()
    for thread in threading.enumerate():
        # Python did not start a dummy thread, and never learns that it has ended. pytest-xdist has some.
        if thread is threading.current_thread() or isinstance(thread, threading._DummyThread):
            continue
        frame = frames.get(thread.ident or 0)
        function = frame and (frame.f_globals.get("__name__"), frame.f_code.co_name)
        is_server = thread.daemon and not isinstance(thread, threading.Timer)
        if function != IDLE_WORKER and not (is_server and function in IDLE_DAEMONS):
            return True
    return False


def is_pending() -> bool:
    return bool(_jobs) or _has_running_child() or _has_working_thread()


def install() -> None:
    around(ThreadPoolExecutor, "submit", _submit)
    around(subprocess.Popen, "__init__", _spawn)

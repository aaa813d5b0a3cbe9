"""Finds who is making a request. The stack ends at its task or thread, so those remember who started them."""

from __future__ import annotations

import asyncio
import functools
import inspect
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from . import scopes
from .calls import Call, call_of
from .imports import on_import
from .run import emit, guarded, to_json
from .sources import kind_of, relative

STOCK_CLIENTS = ("solana.", "spl.", "anchorpy.")


class Flow(NamedTuple):
    # None while test code acts by itself.
    call: Call | None = None
    site: str | None = None
    # The function of a stock client that the site called.
    client: str | None = None
    # The line of the product that called the site's function.
    via: str | None = None


_flows: WeakKeyDictionary[object, Flow] = WeakKeyDictionary()


def _current_task() -> asyncio.Task[Any] | None:
    try:
        return asyncio.current_task()
    except RuntimeError:
        return None


def _current_flow() -> Flow:
    task = _current_task()
    is_known_task = task is not None and task in _flows
    inherited = _flows.get(task if is_known_task else threading.current_thread(), Flow())
    task_root = getattr(task.get_coro(), "cr_frame", None) if task and is_known_task else None

    product, test = [], []
    client = None
    frame = inspect.currentframe()
    # Whatever started pytest or the event loop is not the caller.
    while frame and frame.f_globals.get("__name__") != "pluggy._callers":
        kind = kind_of(frame.f_code.co_filename)
        if kind == "product":
            product.append(frame)
        elif kind == "test":
            test.append(frame)
        elif not product and frame.f_globals.get("__name__", "").startswith(STOCK_CLIENTS):
            client = frame.f_code.co_name
        frame = None if frame is task_root else frame.f_back

    # Test code that runs within a call is a spy or a transport wrapper.
    if not product and (inherited.call or not test):
        return inherited
    site, *outer = (f"{relative(each.f_code.co_filename)}:{each.f_lineno}" for each in product[:2] or test[:1])
    return Flow((inherited.call or call_of(product[-1])) if product else None, site, client, next(iter(outer), None))


def origin() -> bytes:
    """The origin of the current request, as JSON."""
    call, site, client, via = _current_flow()
    test, is_hook = scopes.current()
    if call is None:
        return to_json({"test": test, "role": "test", "site": site, "entry": None, "call": None})

    if not call.has_request:
        call.has_request, call.test = True, test
    role = "hook" if is_hook else "product"
    place = {"site": site, "via": via, "entry": call.entry}
    return to_json({"test": test, "role": role, **place, "call": call.id, "client": client})


def around(owner: type, name: str, wrapper: Callable[..., Any]) -> None:
    """Replaces a method with a wrapper that receives the original as its first argument."""
    original = getattr(owner, name)

    def method(*args: Any, **options: Any) -> Any:
        return wrapper(original, *args, **options)

    async def async_method(*args: Any, **options: Any) -> Any:
        return await wrapper(original, *args, **options)

    setattr(owner, name, functools.wraps(original)(async_method if inspect.iscoroutinefunction(original) else method))


def _create_task(original: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
    task = original(*args, **options)
    with guarded():
        _flows[task] = _current_flow()
    return task


@functools.cache
def _note_uvloop() -> None:
    """uvloop connects in C, so a hard-coded port cannot be led to another job's gateway."""
    emit(event="uvloop")


def _create_uvloop_task(original: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
    _note_uvloop()
    return _create_task(original, *args, **options)


def _start_thread(original: Callable[..., Any], thread: threading.Thread) -> Any:
    with guarded():
        _flows[thread] = _current_flow()
    return original(thread)


def _submit(original: Callable[..., Any], pool: object, job: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
    flow = Flow()
    with guarded():
        flow = _current_flow()

    def run_job() -> Any:
        _flows[threading.current_thread()] = flow
        return job(*args, **options)

    return original(pool, run_job)


@functools.cache
def install() -> None:
    around(asyncio.BaseEventLoop, "create_task", _create_task)
    on_import({"uvloop": lambda module: around(module.Loop, "create_task", _create_uvloop_task)})
    around(threading.Thread, "start", _start_thread)
    around(ThreadPoolExecutor, "submit", _submit)

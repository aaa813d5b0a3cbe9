"""Tracks which test or fixture is running, and shares that with the Node processes that the suite spawns."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from typing import NamedTuple

from .run import DIRECTORY, to_json


class Scope(NamedTuple):
    test: str | None
    is_hook: bool


OUTSIDE_TESTS = Scope(None, is_hook=True)
OWN_FILE = DIRECTORY / f"running.{os.getpid()}"

_open = [OUTSIDE_TESTS]


def current() -> Scope:
    return _open[-1]


@contextlib.contextmanager
def running(scope: Scope) -> Iterator[None]:
    _open.append(scope)
    _publish()
    try:
        yield
    finally:
        _open.pop()
        _publish()


def _publish() -> None:
    os.environ["_SUNDOG_RUNNING"] = str(OWN_FILE)
    scope = {"test": current().test, "isHook": current().is_hook}
    draft = DIRECTORY / f"{OWN_FILE.name}.new"
    # A test may have mocked the file system.
    with contextlib.suppress(Exception):
        for file, value in ((OWN_FILE, scope), (DIRECTORY / "running", scope if len(_open) > 1 else None)):
            draft.write_bytes(to_json(value))
            draft.replace(file)

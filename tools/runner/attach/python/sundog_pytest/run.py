"""The directory that `sundog test` shares with the suite: settings and ports come in, and events go out."""

from __future__ import annotations

import contextlib
import json
import os
import re
from collections.abc import Iterator
from pathlib import Path

ERROR_CHARS = 300
# Further problems in one process are dropped.
PROBLEMS_MAX = 16
LOOPBACK = re.compile(r"localhost\.?|127(\.\d+){3}|0\.0\.0\.0|::1?", re.IGNORECASE)

DIRECTORY = Path(os.environ["_SUNDOG_ATTACH"])
SETTINGS = json.loads((DIRECTORY / "settings.json").read_bytes())
ROOT: str = os.path.realpath(SETTINGS["root"])

_events = os.open(DIRECTORY / "events.jsonl", os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o666)
_problems: set[str] = set()


def to_json(value: object) -> bytes:
    """Serializes without lone surrogates, which strict JSON parsers reject."""
    return json.dumps(value, ensure_ascii=False).encode(errors="replace")


def emit(**event: object) -> None:
    with contextlib.suppress(OSError):
        os.write(_events, to_json(event) + b"\n")


def problem(message: str) -> None:
    if message not in _problems and len(_problems) < PROBLEMS_MAX:
        _problems.add(message)
        emit(event="problem", message=message)


@contextlib.contextmanager
def guarded() -> Iterator[None]:
    """Reports a failure of our own code as a problem, instead of raising it into the suite."""
    try:
        yield
    except Exception as error:
        problem(f"the pytest plugin failed: {error_text(error)}")


def error_text(error: object) -> str:
    """The start of an error's message, without colors."""
    text = ""
    with contextlib.suppress(Exception):
        text = re.sub(r"\x1b\[[\d;]*m|[\x00-\x09\x0b-\x1f]", "", str(error))
    return text[:ERROR_CHARS] or type(error).__name__


def is_gateway(host: str | None, port: int | None) -> bool:
    return bool(LOOPBACK.fullmatch(host or "")) and os.access(f"{DIRECTORY}/ports/{port or 80}", os.F_OK)

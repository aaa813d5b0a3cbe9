"""Reads the JSON events that the binary appends to the file in SUNDOG_EVENTS."""

import json
from pathlib import Path
from typing import Any, Literal

Event = dict[str, Any]


class Tail:
    """A file that the binary appends to. Its content outlives the file."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._file = path.open("w+b")
        self._bytes = b""

    @property
    def closed(self) -> bool:
        return self._file.closed

    def text(self) -> str:
        if not self.closed:
            self._bytes += self._file.read()
        return self._bytes.decode(errors="replace")

    def close(self) -> None:
        self.text()
        self._file.close()


class Events(Tail):
    def of(self, kind: Literal["starting", "ready", "warning", "error"]) -> list[Event]:
        # What follows the last line break is still being written.
        lines = self.text().split("\n")[:-1]
        return [event for event in map(json.loads, lines) if event["event"] == kind]

"""Words the binary's errors and warnings in terms of this package's options and methods."""

from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from ._events import Event

# The option of `Localnet` for each flag.
START_OPTIONS = {
    "--fast": "fast=True",
    "--instant": "instant=True",
    "--alpenglow": "alpenglow=True",
    "--faults": "faults=True",
    "--cheatcodes": "cheatcodes=True",
    "--reset": "reset=True",
    "--validators": "validators",
    "--fork": "fork",
    "--fork-cache": "fork_cache",
    "--snapshot": "snapshot",
    "--bpf-program": "programs",
    "--upgradeable-program": "programs",
    "--account": "accounts",
    "--dir": "directory",
    "--rpc-port": "rpc_port",
}
# The parameter for each flag of the fault commands.
FAULT_OPTIONS = {
    "--for": "duration",
    "--one-way": "one_way",
    "--protocol": "protocols",
    "--block": "block",
    "--loss": "loss_percent",
    "--delay": "delay_ms",
    "--jitter": "jitter_ms",
    "--duplicate": "duplicate_percent",
    "--from": "source",
    "--to": "to",
    "--price": "price",
    "--hard-fork": "slot",
    "--vote-without-tower": "vote_without_tower",
}
# The method for each command that messages suggest.
METHODS = {name: name for name in ("restart", "resume", "heal", "save", "restore", "status")}
METHODS |= {"stop": "stop_node"}


class Worded(NamedTuple):
    message: str
    code: str | None = None
    remedy: str | None = None


def worded(event: Event, typed: Iterable[str] = (), own: Mapping[str, str] | None = None) -> Worded:
    """Words an error or a warning.

    typed: the flags that the user passed as such, and so will recognize.
    own: the parameter for each flag of the method that failed.
    """
    options = {**START_OPTIONS, **(own or {})}
    for word in typed:
        options.pop(str(word).partition("=")[0], None)

    message = ""
    for part in event["parts"]:
        name = _name_of(part, options)
        message += f"`{name}`" if name else part["text"]
    remedy = event["remedy"] or {}
    return Worded(message, event["code"], _name_of(remedy, options) or remedy.get("flag"))


def _name_of(argument: Mapping[str, Any], options: Mapping[str, str]) -> str | None:
    """The option for a flag, or the call for a command."""
    if "flag" in argument:
        return options.get(argument["flag"])
    if "command" not in argument:
        return None

    verb, *values = argument["command"]
    # Without a node, the command stops the whole localnet.
    if verb == "stop" and not values:
        return "stop()"
    quoted = [f'"{word}"' for word in argument["command"]]
    if verb not in METHODS:
        return f"order({', '.join(quoted)})"
    return f"{METHODS[verb]}({', '.join(quoted[1:] if verb in ('save', 'restore') else values)})"

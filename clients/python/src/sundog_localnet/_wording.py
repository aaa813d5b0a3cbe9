"""Rewrites the binary's messages, which name flags and commands, in terms of this package's options and methods."""

import re
from collections.abc import Iterable, Mapping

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
METHODS |= {"stop": "stop_node", "down": "stop"}

# Quoted text, or a flag, which the argument parser prints as `'--flag <VALUE>'`.
QUOTE_OR_FLAG = re.compile(r"`[^`\n]*`|'(--[a-z-]+)(?: <\w+>)*'|(?<![\w/-])(--[a-z-]+)")
COMMAND = re.compile(r"`.*? localnet (.+?)(?: --dir .*)?`")
# The argument parser's closing lines.
USAGE = re.compile(r"\s*^(?:Usage: |For more information, try ).*", re.MULTILINE | re.DOTALL)


def reworded(message: str, typed: Iterable[str] = (), options: Mapping[str, str] = START_OPTIONS) -> str:
    """`typed` has the flags that the user passed as such, and so will recognize."""
    kept = {str(word).partition("=")[0] for word in typed}

    def replacement(match: re.Match[str]) -> str:
        flag = match[1] or match[2]
        if not flag:
            return _reworded_command(match[0])
        return f"`{options[flag]}`" if flag in options and flag not in kept else match[0]

    return QUOTE_OR_FLAG.sub(replacement, USAGE.sub("", message))


def _reworded_command(text: str) -> str:
    """Leaves a command as it is if this package has no shorter way to say it."""
    match = COMMAND.fullmatch(text)
    if not match:
        return text
    words = match[1].split(" ")
    if all(word in START_OPTIONS for word in words):
        return f"`{', '.join(START_OPTIONS[word] for word in words)}`"
    command, *values = words
    if command not in METHODS or any(value.startswith("-") for value in values):
        return text
    if command in ("save", "restore"):
        values = [f'"{value}"' for value in values]
    return f"`{METHODS[command]}({', '.join(values)})`"

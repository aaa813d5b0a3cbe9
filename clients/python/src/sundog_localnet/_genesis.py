"""Turns the options `programs` and `accounts` into flags."""

import base64
import json
import os
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ._cheats import Account
from ._error import LocalnetError

File = str | os.PathLike[str]


@dataclass(frozen=True)
class Program:
    """An upgradeable program to load at genesis."""

    file: File
    """Its `.so` file."""
    authority: object = None
    """The address of its upgrade authority, if it has one."""


def program_flags(programs: Mapping[Any, File | Program]) -> list[str]:
    flags = []
    for address, program in _by_address("programs", programs):
        if isinstance(program, Program):
            authority = "none" if program.authority is None else str(program.authority)
            flags += ["--upgradeable-program", address, os.fspath(program.file), authority]
        elif isinstance(program, str | os.PathLike):
            flags += ["--bpf-program", address, os.fspath(program)]
        else:
            raise LocalnetError(f"`programs` has no file for {address}; pass the path of its .so file, or a Program")
    return flags


def account_flags(accounts: Mapping[Any, File | Account], temporary: str) -> list[str]:
    """Writes a file into the directory `temporary` for each account that is not one already."""
    flags = []
    for index, (address, account) in enumerate(_by_address("accounts", accounts)):
        if isinstance(account, Account):
            fields = {
                "lamports": account.lamports,
                "data": [base64.b64encode(account.data).decode(), "base64"],
                "owner": str(account.owner),
                "executable": account.executable,
                "rentEpoch": account.rent_epoch,
            }
            file = Path(temporary, f"account-{index}.json")
            file.write_text(json.dumps({"pubkey": address, "account": fields}))
            flags += ["--account", address, str(file)]
        elif isinstance(account, str | os.PathLike):
            flags += ["--account", address, os.fspath(account)]
        else:
            raise LocalnetError(f"`accounts` has no account for {address}; pass an Account, or the path of a file")
    return flags


def _by_address(name: str, given: object) -> list[tuple[str, object]]:
    if not isinstance(given, Mapping):
        raise LocalnetError(f'`{name}` must be a dict whose keys are addresses, such as {{address: "file"}}')
    return [(str(address), value) for address, value in given.items()]

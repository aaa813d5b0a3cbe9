"""A method for each `surfnet_*` cheatcode."""

import base64
import json
import os
from abc import ABC, abstractmethod
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal

Bytes = bytes | bytearray | memoryview


@dataclass(frozen=True)
class Account:
    """An account in a snapshot, or for the option `accounts`. `set_account(address, **vars(account))` writes it."""

    lamports: int
    data: bytes = b""
    owner: str = "11111111111111111111111111111111"
    """The owning program, base58."""
    executable: bool = False
    rent_epoch: int = 0


@dataclass(frozen=True)
class EpochInfo:
    """The position of the Clock sysvar, in the shape of `getEpochInfo`."""

    absolute_slot: int
    block_height: int
    epoch: int
    slot_index: int
    slots_in_epoch: int
    transaction_count: int | None


class Cheatcodes(ABC):
    """Builds cheatcode calls, which a subclass sends. They need the option `cheatcodes` or `fork`.

    Each goes to the first running node, and returns once that node has finalized the change. An address is its base58
    text, or an object that prints as that, such as a `Pubkey` of `solders`.
    """

    @abstractmethod
    def _cheat(self, name: str, *params: object) -> Any:
        """Calls `surfnet_NAME` and returns its result. Only the last parameter may be None, which leaves it out."""

    def set_account(
        self,
        address: object,
        *,
        lamports: int | None = None,
        data: Bytes | None = None,
        owner: object = None,
        executable: bool | None = None,
        rent_epoch: int | None = None,
    ) -> None:
        """Creates, changes or removes an account. Fields that are left out keep their values.

        lamports: 0 removes the account. A new account defaults to the rent-exempt minimum.
        data: replaces all of the data.
        owner: for a new account, the system program by default.
        """
        update = _given(
            lamports=lamports,
            data=None if data is None else memoryview(data).hex(),
            owner=_base58(owner),
            executable=executable,
            rentEpoch=rent_epoch,
        )
        self._cheat("setAccount", str(address), update)

    def set_token_account(
        self,
        owner: object,
        mint: object,
        *,
        amount: int | None = None,
        state: Literal["initialized", "frozen"] | None = None,
        delegate: object = ...,
        delegated_amount: int | None = None,
        close_authority: object = ...,
        token_program: object = None,
    ) -> None:
        """Creates or changes the owner's associated token account. Fields that are left out keep their values.

        amount: the new balance, in base units. The mint need not exist, and its supply does not change.
        delegate, close_authority: an address, or None to remove it.
        token_program: the mint's token program; by default the SPL Token program.
        """
        update = _given(
            amount=amount,
            state=state,
            delegate=_removable(delegate),
            delegatedAmount=delegated_amount,
            closeAuthority=_removable(close_authority),
        )
        self._cheat("setTokenAccount", str(owner), str(mint), update, _base58(token_program))

    def reset_account(self, address: object, *, include_owned_accounts: bool = False) -> None:
        """Removes an account, and optionally the accounts that it owns. With `fork`, they are fetched again."""
        self._cheat("resetAccount", str(address), {"includeOwnedAccounts": include_owned_accounts})

    def write_program(self, program: object, code: Bytes, *, offset: int = 0, authority: object = None) -> None:
        """Creates an upgradeable program from the contents of a `.so` file, or overwrites its code from `offset` on."""
        self._cheat("writeProgram", str(program), memoryview(code).hex(), offset, _base58(authority))

    def set_program_authority(self, program: object, authority: object) -> None:
        """Sets a program's upgrade authority. None makes the program immutable."""
        self._cheat("setProgramAuthority", str(program), _base58(authority))

    def time_travel(
        self, *, timestamp_ms: int | None = None, slot: int | None = None, epoch: int | None = None
    ) -> EpochInfo:
        """Moves the Clock sysvar forward to one of: a Unix time in milliseconds, a slot, or the start of an epoch.

        Its timestamp, slot and epoch move together. `getSlot` and `getEpochInfo` do not move.
        """
        target = _given(absoluteTimestamp=timestamp_ms, absoluteSlot=slot, absoluteEpoch=epoch)
        return _epoch_info(self._cheat("timeTravel", target))

    def pause_clock(self) -> EpochInfo:
        """Freezes the Clock sysvar's timestamp. Slots keep advancing."""
        return _epoch_info(self._cheat("pauseClock"))

    def resume_clock(self) -> EpochInfo:
        """Lets the timestamp advance again."""
        return _epoch_info(self._cheat("resumeClock"))

    def export_snapshot(
        self,
        *,
        file: str | os.PathLike[str] | None = None,
        include_program_accounts: bool = False,
        include_accounts: Iterable[object] = (),
        exclude_accounts: Iterable[object] = (),
        exclude_sysvars: bool = False,
        exclude_feature_gates: bool = False,
    ) -> dict[str, Account]:
        """Returns the cluster's accounts by address.

        file: also writes the snapshot there, for the option `snapshot` or `sundog localnet --snapshot`.
        include_program_accounts: includes programs and their program data.
        include_accounts: includes these even if another option leaves them out.
        """
        selection = {
            "includeProgramAccounts": include_program_accounts,
            "includeAccounts": [str(address) for address in include_accounts],
            "excludeAccounts": [str(address) for address in exclude_accounts],
            "excludeSysvars": exclude_sysvars,
            "excludeFeatureGates": exclude_feature_gates,
        }
        accounts = self._cheat("exportSnapshot", {"scope": "network", "filter": selection})["value"]
        if file is not None:
            Path(file).write_text(json.dumps(accounts))
        return {address: _account(fields) for address, fields in accounts.items()}


def _given(**fields: object) -> dict[str, object]:
    return {name: value for name, value in fields.items() if value is not None}


def _base58(address: object) -> str | None:
    return None if address is None else str(address)


def _removable(address: object) -> str | None:
    """A cheatcode clears an address when given the string "null"; JSON's null would keep it."""
    if address is ...:
        return None
    return "null" if address is None else str(address)


def _account(fields: dict[str, Any]) -> Account:
    data = base64.b64decode(fields["data"])
    return Account(fields["lamports"], data, fields["owner"], fields["executable"], fields["rentEpoch"])


def _epoch_info(fields: dict[str, Any]) -> EpochInfo:
    names = ("absoluteSlot", "blockHeight", "epoch", "slotIndex", "slotsInEpoch", "transactionCount")
    return EpochInfo(*(fields[name] for name in names))

//! Vote and stake accounts that programs can use, but consensus ignores (protocol/cheats.md#detached-stake).

use crate::{PROGRAM, own_account, own_address};
use solana_account::{Account, AccountSharedData, ReadableAccount as _};
use solana_sdk_ids::{stake, vote};
use sundog_types::Pubkey;

/// Whether accounts with this owner usually count in consensus.
#[must_use]
pub fn is_staking_program(owner: &Pubkey) -> bool {
    vote::check_id(owner) || stake::check_id(owner)
}

/// The account that detaches `address` from consensus for good. Its data tells it from a tombstone.
#[must_use]
pub fn marker(address: &Pubkey) -> (Pubkey, Account) {
    (own_address("detached", address.as_ref()), own_account(vec![1]))
}

/// Whether `address` has a [`marker`] among these accounts.
#[must_use]
pub fn is_detached(read: &dyn Fn(&Pubkey) -> Option<AccountSharedData>, address: &Pubkey) -> bool {
    read(&marker(address).0).is_some_and(|account| *account.owner() == PROGRAM)
}

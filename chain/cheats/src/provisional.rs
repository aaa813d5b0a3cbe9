//! Accounts that a fork funded while its source was unreachable (protocol/cheats.md#provisional-accounts).
//!
//! Offline, a new keypair looks the same as an address that the source has. So a marker records the assumption, and the
//! account's import corrects it once the source responds.

use crate::{AccountChange, PROGRAM, State, own_address};
use solana_account::{Account, ReadableAccount};
use solana_sdk_ids::system_program;
use sundog_types::Pubkey;

/// A marker's data while the local balance is in addition to the source's.
pub(crate) const CREDITED: &[u8] = b"credited";
/// A marker's data once a cheat has set the balance, which then replaces the source's.
pub(crate) const REPLACED: &[u8] = b"replaced";

pub(crate) fn marker_address(address: &Pubkey) -> Pubkey {
    own_address("provisional", address.as_ref())
}

/// Whether an account is the marker of a provisional one.
#[must_use]
pub fn is_marker(account: &impl ReadableAccount) -> bool {
    *account.owner() == PROGRAM && [CREDITED, REPLACED].contains(&account.data())
}

/// Whether this chain assumes that the source has no account at an address, and has not been able to check.
#[must_use]
pub fn is_provisional(state: &dyn State, address: &Pubkey) -> bool {
    state
        .account(&marker_address(address))
        .is_some_and(|marker| is_marker(&marker))
}

/// The change that merges the source's account into a provisional one.
pub(crate) fn merge(marker: &Account, local: &Account, source: &AccountChange) -> AccountChange {
    let source_lamports = if marker.data == CREDITED {
        source.lamports.unwrap_or(0)
    } else {
        0
    };
    let lamports = Some(local.lamports.saturating_add(source_lamports));
    if local.owner == system_program::ID && local.data.is_empty() {
        return AccountChange {
            lamports,
            ..source.clone()
        };
    }

    // This chain has initialized the account, so its state stands. A wallet's balance at the source is still owed.
    let is_wallet = source.owner == Some(system_program::ID);
    AccountChange {
        lamports: lamports.filter(|_| is_wallet),
        ..AccountChange::default()
    }
}

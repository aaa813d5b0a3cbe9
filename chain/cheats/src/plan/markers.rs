//! Writes the markers of [provisional](crate::provisional) accounts.

use super::Draft;
use crate::{
    AccountChange, own_account,
    provisional::{CREDITED, REPLACED, is_marker, marker_address},
};
use solana_account::Account;
use sundog_types::Pubkey;

/// Marks an address, unless its account has appeared since the cheat was sent.
pub(super) fn mark(draft: &mut Draft<'_>, address: &Pubkey) {
    let marker = marker_address(address);
    if draft.get(address).is_none() && !draft.get(&marker).is_some_and(|marker| is_marker(&marker)) {
        draft.put(marker, own_account(CREDITED.to_vec()));
    }
}

/// Removes an address's marker, and returns it.
pub(super) fn unmark(draft: &mut Draft<'_>, address: &Pubkey) -> Option<Account> {
    let marker = draft.get(&marker_address(address)).filter(is_marker)?;
    draft.put(marker_address(address), Account::default());
    Some(marker)
}

/// Records how much of a provisional account a cheat has overwritten.
pub(super) fn note_change(draft: &mut Draft<'_>, address: &Pubkey, change: &AccountChange) {
    if change.lamports.is_some() && unmark(draft, address).is_some() && !change.is_whole() {
        draft.put(marker_address(address), own_account(REPLACED.to_vec()));
    }
}

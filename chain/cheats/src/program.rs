//! Upgradeable programs, in the loader's account layout.

use solana_account::{Account, ReadableAccount};
use solana_sdk_ids::bpf_loader_upgradeable::ID as LOADER;
use std::ops::Range;
use sundog_types::Pubkey;

/// The tags of a program account and of a program data account.
pub(crate) const PROGRAM_TAG: [u8; 4] = [2, 0, 0, 0];
pub(crate) const DATA_TAG: [u8; 4] = [3, 0, 0, 0];
/// The fields of a program data account. The code follows them.
pub(crate) const DEPLOYED: Range<usize> = 4..12;
const HAS_AUTHORITY: usize = 12;
pub(crate) const AUTHORITY: Range<usize> = 13..45;

/// The address of an upgradeable program's data account, if the account is such a program.
#[must_use]
pub fn data_address(program: &impl ReadableAccount) -> Option<Pubkey> {
    let address = program.data().strip_prefix(&PROGRAM_TAG)?.first_chunk::<32>()?;
    (*program.owner() == LOADER).then(|| Pubkey::new_from_array(*address))
}

pub(crate) fn is_program_data(account: &Account) -> bool {
    account.owner == LOADER && account.data.starts_with(&DATA_TAG) && account.data.len() >= AUTHORITY.end
}

pub(crate) fn set_authority(data: &mut Account, authority: Option<Pubkey>) {
    data.data[HAS_AUTHORITY] = authority.is_some().into();
    data.data[AUTHORITY].copy_from_slice(authority.unwrap_or_default().as_ref());
}

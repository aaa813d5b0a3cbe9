//! Upgradeable programs, in the loader's account layout.

use crate::{ACCOUNT_BYTES_MAX, Refusal, plan::Draft};
use solana_account::{Account, ReadableAccount};
use solana_sdk_ids::bpf_loader_upgradeable::ID as LOADER;
use std::ops::Range;
use sundog_types::Pubkey;

/// The tags of a program account and of a program data account.
const PROGRAM_TAG: [u8; 4] = [2, 0, 0, 0];
const DATA_TAG: [u8; 4] = [3, 0, 0, 0];
/// The fields of a program data account. The code follows them.
pub(crate) const DEPLOYED: Range<usize> = 4..12;
const HAS_AUTHORITY: usize = 12;
const AUTHORITY: Range<usize> = 13..45;

/// The address of an upgradeable program's data account, if the account is such a program.
#[must_use]
pub fn data_address(program: &impl ReadableAccount) -> Option<Pubkey> {
    let address = program.data().strip_prefix(&PROGRAM_TAG)?.first_chunk::<32>()?;
    (*program.owner() == LOADER).then(|| Pubkey::new_from_array(*address))
}

pub(crate) fn is_program_data(account: &Account) -> bool {
    account.owner == LOADER && account.data.starts_with(&DATA_TAG) && account.data.len() >= AUTHORITY.end
}

fn set_authority(data: &mut Account, authority: Option<Pubkey>) {
    data.data[HAS_AUTHORITY] = authority.is_some().into();
    data.data[AUTHORITY].copy_from_slice(authority.unwrap_or_default().as_ref());
}

impl Draft<'_> {
    pub(crate) fn write_program(
        &mut self,
        program: Pubkey,
        offset: u64,
        bytes: &[u8],
        authority: Option<Pubkey>,
    ) -> Result<(), Refusal> {
        let existing = self.get(&program).unwrap_or_default();
        let address = match data_address(&existing) {
            Some(address) => address,
            None if existing.data.is_empty() => self.create_program(program, existing.lamports)?,
            None => return Err(Refusal::NotUpgradeable(program)),
        };
        // As in Surfpool, a new program's authority is the address of zeros, for which nobody can sign.
        let header = [&DATA_TAG[..], &[0; 8], &[1], &[0; 32]].concat();
        let empty = || Account { data: header, owner: LOADER, ..Account::default() };
        let mut data = self.get(&address).filter(is_program_data).unwrap_or_else(empty);
        let start = usize::try_from(offset).unwrap_or(usize::MAX).saturating_add(AUTHORITY.end);
        let end = start.saturating_add(bytes.len());
        if end > ACCOUNT_BYTES_MAX {
            return Err(Refusal::AccountTooLarge(address));
        }
        data.data.resize(end.max(data.data.len()), 0);
        data.data[start..end].copy_from_slice(bytes);
        data.lamports = data.lamports.max(self.state.minimum_balance(data.data.len()));
        if authority.is_some() {
            set_authority(&mut data, authority);
        }
        self.set(address, data)
    }

    /// Creates a program account, and returns the address of its data account.
    fn create_program(&mut self, program: Pubkey, lamports: u64) -> Result<Pubkey, Refusal> {
        let (address, _) = Pubkey::find_program_address(&[program.as_ref()], &LOADER);
        let data = [&PROGRAM_TAG[..], address.as_ref()].concat();
        let lamports = lamports.max(self.state.minimum_balance(data.len()));
        self.set(program, Account { lamports, data, owner: LOADER, executable: true, rent_epoch: 0 })?;
        Ok(address)
    }

    pub(crate) fn set_program_authority(&mut self, program: Pubkey, authority: Option<Pubkey>) -> Result<(), Refusal> {
        let address = self.get(&program).as_ref().and_then(data_address).ok_or(Refusal::NotUpgradeable(program))?;
        let mut data = self.get(&address).filter(is_program_data).ok_or(Refusal::NotUpgradeable(program))?;
        set_authority(&mut data, authority);
        self.set(address, data)
    }
}

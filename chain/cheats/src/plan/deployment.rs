//! The cheats that write an upgradeable program's code and change its upgrade authority.

use super::Draft;
use crate::{
    ACCOUNT_BYTES_MAX, Refusal,
    program::{AUTHORITY, DATA_TAG, PROGRAM_TAG, data_address, is_program_data, set_authority},
};
use solana_account::Account;
use solana_sdk_ids::bpf_loader_upgradeable::ID as LOADER;
use sundog_types::Pubkey;

impl Draft<'_> {
    /// Writes `bytes` at `offset` in a program's code. Its accounts are created or grown as needed.
    pub(super) fn write_program(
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
        let deployment_slot = [0; 8];
        let has_authority = [1];
        let header = [&DATA_TAG[..], &deployment_slot, &has_authority, &[0; 32]].concat();
        let empty = || Account {
            data: header,
            owner: LOADER,
            ..crate::new_account()
        };
        let mut data = self.get(&address).filter(is_program_data).unwrap_or_else(empty);

        let start = usize::try_from(offset)
            .unwrap_or(usize::MAX)
            .saturating_add(AUTHORITY.end);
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
        self.set(
            program,
            Account {
                lamports,
                data,
                owner: LOADER,
                executable: true,
                rent_epoch: 0,
            },
        )?;
        Ok(address)
    }

    pub(super) fn set_program_authority(&mut self, program: Pubkey, authority: Option<Pubkey>) -> Result<(), Refusal> {
        let address = self
            .get(&program)
            .as_ref()
            .and_then(data_address)
            .ok_or(Refusal::NotUpgradeable(program))?;
        let mut data = self
            .get(&address)
            .filter(is_program_data)
            .ok_or(Refusal::NotUpgradeable(program))?;
        set_authority(&mut data, authority);
        self.set(address, data)
    }
}

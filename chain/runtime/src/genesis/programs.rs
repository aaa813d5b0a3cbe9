//! Programs that are there before the first block, as if they had been deployed in slot 0.

use super::rent::genesis_rent;
use solana_account::Account;
use solana_program_binaries::bpf_loader_upgradeable_program_accounts;
use solana_sdk_ids::{bpf_loader_upgradeable, feature};
use sundog_types::Pubkey;

/// How the data of the account with the code begins: the slot of its deployment follows.
const CODE: [u8; 4] = [3, 0, 0, 0];
/// Where that slot is.
const DEPLOYED: std::ops::Range<usize> = 4..12;

/// The two accounts of a program: the one at its address, and the one with its code. Without an authority nobody can
/// replace it.
#[must_use]
pub fn program_accounts(address: Pubkey, elf: &[u8], authority: Option<Pubkey>) -> [(Pubkey, Account); 2] {
    // An authority of zeros stands for none, as in the genesis that Agave's tools make.
    bpf_loader_upgradeable_program_accounts(&address, elf, &authority.unwrap_or_default(), &genesis_rent())
}

/// Lets a program that was copied from an older chain run on a new one: a program runs only after the slot of its
/// deployment. Other accounts stay as they are.
pub fn deployed_in_slot_zero(account: &mut Account) {
    if account.owner == bpf_loader_upgradeable::ID && account.data.starts_with(&CODE) {
        account
            .data
            .iter_mut()
            .take(DEPLOYED.end)
            .skip(DEPLOYED.start)
            .for_each(|byte| *byte = 0);
    }
}

/// The address of the account with a program's code, if the account is that of an upgradeable program.
#[must_use]
pub fn code_address(program: &Account) -> Option<Pubkey> {
    sundog_cheats::program::data_address(program)
}

/// Whether an account is a feature gate that is active: its data is the slot in which it became so.
#[must_use]
pub fn is_active_gate(account: &Account) -> bool {
    account.owner == feature::ID && account.data.first() == Some(&1)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Where a program's data account has its upgrade authority.
    const AUTHORITY: std::ops::Range<usize> = 13..45;
    use crate::genesis::minimum_lamports;

    #[test]
    fn a_program_names_its_code_and_who_may_replace_it() {
        let (address, authority) = (Pubkey::new_from_array([5; 32]), Pubkey::new_from_array([6; 32]));
        let [(at, program), (code_at, code)] = program_accounts(address, b"code", Some(authority));
        assert_eq!(
            (at, program.executable, code_address(&program)),
            (address, true, Some(code_at))
        );
        assert_eq!(
            (&code.data[AUTHORITY], &code.data[AUTHORITY.end..]),
            (authority.as_ref(), &b"code"[..])
        );
        assert_eq!(program_accounts(address, b"code", None)[1].1.data[AUTHORITY], [0; 32]);
        assert!(
            [&program, &code]
                .iter()
                .all(|account| account.lamports == minimum_lamports(account.data.len()))
        );
        assert_eq!(code_address(&code), None);
    }

    #[test]
    fn a_copied_program_counts_as_deployed_at_the_start_and_nothing_else_changes() {
        let [(_, program), (_, code)] = program_accounts(Pubkey::new_from_array([5; 32]), b"code", None);
        let mut copied = code.clone();
        copied.data[DEPLOYED].copy_from_slice(&300_000_000u64.to_le_bytes());
        deployed_in_slot_zero(&mut copied);
        assert_eq!(copied, code);
        let mut same = program.clone();
        deployed_in_slot_zero(&mut same);
        assert_eq!(same, program);
    }
}

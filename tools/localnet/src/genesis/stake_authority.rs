//! Who may deactivate and withdraw the stake that a genesis delegates.

use super::outside_stake;
use solana_address::Address;
use solana_signer::Signer as _;
use std::ops::Range;
use sundog_console::staking::StakedValidator;
use sundog_runtime::GenesisConfig;

/// Where a stake account has its staker, and then its withdrawer (protocol/banks.md#stake-accounts).
const AUTHORITIES: Range<usize> = 12..76;

/// Sets the authority of the founders' stake accounts, and returns whether that changed any. Without one, an account is
/// its own authority, and nobody has that key.
pub fn set(genesis: &mut GenesisConfig, founders: &[StakedValidator], authority: Option<Address>) -> bool {
    let mut has_changed = false;
    for (address, account) in &mut genesis.accounts {
        let voter = outside_stake::delegation(account).map(|delegation| delegation.voter_pubkey);
        if founders.iter().any(|founder| Some(founder.vote.pubkey()) == voter) {
            let both = authority.unwrap_or(*address).to_bytes().repeat(2);
            has_changed |= account.data[AUTHORITIES] != both;
            account.data[AUTHORITIES].copy_from_slice(&both);
        }
    }
    has_changed
}

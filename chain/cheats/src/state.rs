//! The chain's state as cheats see it: which accounts they must leave alone, and which were closed.

use crate::{
    PROGRAM, Refusal, TIMELINE,
    clock::{LEDGER_CLOCK, Pace},
    detached::is_staking_program,
    gate_schedule::{GATE_SCHEDULE, GateTiming},
    own_account, own_address,
};
use solana_account::{Account, AccountSharedData, ReadableAccount};
use solana_sdk_ids::{feature, native_loader, sysvar};
use sundog_types::Pubkey;

/// The owners of accounts that consensus always depends on.
const PROTECTED_OWNERS: [Pubkey; 4] = [sysvar::ID, native_loader::ID, feature::ID, PROGRAM];

/// The state that cheats apply to.
pub trait State {
    /// An account, if it has lamports.
    fn account(&self, address: &Pubkey) -> Option<AccountSharedData>;
    /// The rent-exempt minimum for this many bytes of data.
    fn minimum_balance(&self, bytes: usize) -> u64;
    /// The total supply, in lamports.
    fn capitalization(&self) -> u64;
    /// Whether consensus depends on an address whatever its owner is, as on a validator's identity.
    fn is_reserved(&self, address: &Pubkey) -> bool;
    /// How slots convert to time and to epochs.
    fn pace(&self) -> Pace;
    /// Whether a vote or stake account at this address carries weight in consensus.
    fn is_staked(&self, _address: &Pubkey) -> bool {
        true
    }
    /// When a feature gate would take effect if it were requested.
    ///
    /// # Errors
    /// If this chain cannot activate it.
    fn gate_timing(&self, gate: &Pubkey) -> Result<GateTiming, Refusal> {
        Err(Refusal::UnknownGate(*gate))
    }
    /// The vote accounts that a feature gate would leave out of the epoch stakes by raising the rent, each with the balance
    /// that it would need.
    fn underfunded_by(&self, _gate: &Pubkey) -> Vec<(Pubkey, u64)> {
        Vec::new()
    }
}

/// Whether cheats must leave an address alone, given the account that it has or would get.
#[must_use]
pub fn is_protected(state: &dyn State, address: &Pubkey, owner: Option<&Pubkey>) -> bool {
    let has_protected_owner = match owner {
        Some(owner) if is_staking_program(owner) => state.is_staked(address),
        Some(owner) => PROTECTED_OWNERS.contains(owner),
        None => false,
    };
    let is_own = [PROGRAM, LEDGER_CLOCK, TIMELINE, GATE_SCHEDULE].contains(address);
    has_protected_owner || is_own || state.is_reserved(address)
}

/// The account that records that `address` was closed, so that a fork does not bring it back.
#[must_use]
pub fn tombstone(address: &Pubkey) -> (Pubkey, Account) {
    (own_address("closed", address.as_ref()), own_account(Vec::new()))
}

/// Whether an account is a [`tombstone`]. The program's other accounts all have data.
#[must_use]
pub fn is_tombstone(account: &impl ReadableAccount) -> bool {
    *account.owner() == PROGRAM && account.data().is_empty()
}

/// Whether an account was ever closed on this chain.
#[must_use]
pub fn was_closed(state: &dyn State, address: &Pubkey) -> bool {
    state
        .account(&tombstone(address).0)
        .is_some_and(|account| *account.owner() == PROGRAM)
}

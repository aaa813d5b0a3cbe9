//! Changes validators' stake with ordinary transactions, on any running cluster.

mod adjustment;
mod delegations;
mod step;
pub mod vote_account;
mod voters;

pub use adjustment::Adjustment;

use solana_keypair::Keypair;

/// What an identity starts with: votes cost 5,000 lamports each, so this lasts for weeks.
pub const IDENTITY_SOL: u64 = 500;

/// A validator's keys, and the stake that it is to have.
pub struct StakedValidator {
    pub identity: Keypair,
    pub vote: Keypair,
    /// In lamports.
    pub stake: u64,
}

/// Whether the voting stake is more than two thirds of all stake.
pub fn has_supermajority(voting: u64, silent: u64) -> bool {
    u128::from(voting) > 2 * u128::from(silent)
}

//! Stake in a genesis that is delegated to validators of another cluster. It counts towards every threshold, but never
//! votes.

use crate::genesis::accounts::Brought;
use solana_account::Account;
use solana_sdk_ids::{stake, vote};
use solana_stake_interface::state::{Delegation, StakeStateV2};
use sundog_console::staking::has_supermajority;
use sundog_types::LAMPORTS_PER_SOL;

/// How many times the validators should outweigh outside stake. At 1 %, few leader slots are skipped, and the localnet
/// tolerates the same failures as without it.
const MAJORITY: u64 = 100;
/// The most that scaling gives the validators, in SOL. All balances together must fit into 64 bits of lamports.
const SCALED_SOL_MAX: u64 = 10_000_000_000;

/// The delegation in a stake account.
pub fn delegation(account: &Account) -> Option<Delegation> {
    let data = stake::check_id(&account.owner).then_some(&account.data)?;
    bincode::deserialize::<StakeStateV2>(data).ok()?.delegation()
}

/// The outside stake that is or will become active, in SOL. Stake counts only if its vote account exists.
pub fn sol(brought: &Brought, slots_per_epoch: u64) -> u64 {
    let first_epoch = brought.first_slot / slots_per_epoch;
    let counts = |delegation: &Delegation| {
        let voter = brought.accounts.get(&delegation.voter_pubkey);
        delegation.deactivation_epoch >= first_epoch && voter.is_some_and(|voter| vote::check_id(&voter.owner))
    };
    let delegations = brought.accounts.values().filter_map(delegation).filter(counts);
    delegations
        .map(|delegation| delegation.stake)
        .fold(0, u64::saturating_add)
        .div_ceil(LAMPORTS_PER_SOL)
}

/// The power of ten by which to multiply the validators' stake.
pub fn scale(own_sol: u64, outside_sol: u64) -> u64 {
    assert!(own_sol > 0, "the default stakes are positive");
    let mut factor = 1;
    while own_sol * factor < outside_sol * MAJORITY && own_sol * factor * 10 <= SCALED_SOL_MAX {
        factor *= 10;
    }
    factor
}

/// A warning if the validators of a genesis cannot confirm blocks beside its outside stake.
pub fn warning(own_sol: u64, outside_sol: u64) -> Option<String> {
    (outside_sol > 0 && !has_supermajority(own_sol, outside_sol)).then(|| {
        format!(
            "warning: the genesis delegates {outside_sol} SOL to outside validators and {own_sol} SOL to its own, so no \
             block is confirmed once that stake is active; give its own validators more than {} SOL",
            2 * outside_sol
        )
    })
}

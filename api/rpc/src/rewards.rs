//! How JSON-RPC and gRPC report rewards: the unit of the commission, and the number of partitions.

use crate::chain::BankView;
use crate::error::Expired;
use solana_account::ReadableAccount as _;
use solana_sdk_ids::sysvar::epoch_rewards;
use std::sync::Arc;
use sundog_ledger::SlotMeta;
use sundog_types::{Pubkey, Slot, block::AccountWrite, executed::Reward};

/// The feature gate `commission_rate_in_basis_points`.
const BASIS_POINTS_GATE: Pubkey = Pubkey::from_str_const("Eg7tXEwMZzS98xaZ1YHUbdRHsaYZiCsSaR6sKgxreoaj");

/// The unit in which a block's rewards state their commission. Agave fills in one field or the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommissionUnit {
    Percent,
    BasisPoints,
}

impl CommissionUnit {
    /// The unit for the block of `slot`. `newest_bank` is called only if one of the rewards has a commission.
    pub fn of_block(
        slot: Slot,
        rewards: &[Reward],
        newest_bank: impl FnOnce() -> Arc<dyn BankView>,
    ) -> Result<Self, Expired> {
        if rewards.iter().all(|reward| reward.commission.is_none()) {
            return Ok(Self::Percent);
        }
        let Some(gate) = newest_bank().account(&BASIS_POINTS_GATE)? else {
            return Ok(Self::Percent);
        };
        Ok(match bincode::deserialize::<Option<u64>>(gate.data()) {
            Ok(Some(activated_at)) if activated_at <= slot.get() => Self::BasisPoints,
            _ => Self::Percent,
        })
    }

    /// A reward's `commission`.
    #[must_use]
    pub fn percent(self, reward: &Reward) -> Option<u8> {
        reward.commission.filter(|_| self == Self::Percent)
    }

    /// A reward's `commissionBps`. The ledger stores whole percents, so this is rounded down to one.
    #[must_use]
    pub fn basis_points(self, reward: &Reward) -> Option<u16> {
        reward
            .commission
            .filter(|_| self == Self::BasisPoints)
            .map(|percent| 100 * u16::from(percent))
    }
}

/// The number of blocks that will pay stake rewards, if this block is the first of its epoch.
#[must_use]
pub fn partitions(meta: &SlotMeta, writes: &[AccountWrite]) -> Option<u64> {
    let sysvar = writes.iter().find(|write| write.address == epoch_rewards::ID)?;
    let (first_height, partitions): (u64, u64) = bincode::deserialize(sysvar.account.data()).ok()?;
    // The blocks that pay a partition write the sysvar too.
    (first_height == meta.block_height + 1).then_some(partitions)
}

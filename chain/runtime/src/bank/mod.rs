//! A bank: the state of one fork after (or during) one block.
//!
//! [`Bank`] executes transactions and hashes accounts. Every other job belongs to a part that never sees the bank, only
//! the accounts and stakes in `state`. The bank calls its parts at these points:
//!
//! | part | begin | check | commit | freeze |
//! |---|---|---|---|---|
//! | `Consensus` | starts an epoch | orders block markers | | |
//! | `EpochRewardStatus` | pays stake accounts | | | |
//! | each `Sysvar` | records the parent | | | records the slot |
//! | `TimeSource`, `ClockOffset` | set the clock | | | |
//! | `RecentBlocks` | | rejects expired and repeated transactions | records statuses | shares them |
//! | `CheatState` | | rejects invalid cheats | collects cheats | applies them |
//! | `CostTracker`, `Fees` | | | add up | pay the leader |
//!
//! A frozen bank goes to the store as `BankFields`, and to other nodes as a `SnapshotPackage`.

mod admission;
mod alpenglow;
mod batch;
pub mod bundle;
mod capture;
mod cheats;
mod clock_offset;
mod consensus;
mod cost_tracker;
mod deferral;
mod destake;
mod epoch_rewards;
mod execute;
pub mod failure_notes;
mod fees;
mod fields;
mod footprint;
mod gate_status;
mod gates;
mod lifecycle;
pub mod memory;
pub mod missing_syscalls;
mod parameters;
mod prepared;
mod reads;
mod recent_blocks;
pub mod reference;
mod reservation;
pub mod retained;
mod rooting;
mod searches;
pub mod snapshot;
mod state;
mod sysvars;
mod time_source;
mod unimplemented;
mod upgrades;
mod warp;

pub use crate::stakes::VoteAccount;
pub use alpenglow::markers::MarkerError;
pub use batch::{Division, graph::Graph, schedule::Schedule};
pub(crate) use cheats::CheatState;
pub use cost_tracker::Shortfall;
pub use destake::{DestakeError, destaking_blockhash};
pub use execute::{Executed, Outcomes, Simulation};
pub(crate) use fees::Fees;
pub use fields::RestoreError;
pub use gate_status::{GateMoment, GateStatus};
#[cfg(test)]
pub(crate) use lifecycle::BankError;

use crate::{
    lattice::{Elements, Lattice},
    svm::Svm,
};
use prepared::Prepared;
use std::sync::{Arc, OnceLock, RwLock, atomic::AtomicBool};
use sundog_types::{Hash, block::BlockDetails};

/// The state of one fork at one slot.
///
/// It has a single owner until it is frozen; then it is shared. Accounts that its own block did not change are read
/// from its parents, and finally from the rooted accounts.
pub struct Bank {
    state: state::BankState,
    parent: RwLock<Option<Arc<Bank>>>,
    /// Whether this bank's accounts are in the rooted accounts.
    rooted: AtomicBool,
    recent: recent_blocks::RecentBlocks,
    /// Counts commits, so that a batch cannot be committed if the bank has changed since it was executed.
    generation: u64,
    /// See [`Self::begin_replay`].
    is_replay: bool,
    svm: Svm,
    lattice: Lattice,
    sysvar_elements: Elements,
    /// Set when the bank is frozen.
    hash: Option<Hash>,
    /// See [`Self::block_id`].
    block_id: OnceLock<Hash>,
    consensus: consensus::Consensus,
    ranks: alpenglow::ranks::RankCache,
    rewards: epoch_rewards::EpochRewardStatus,
    cheats: CheatState,
    cost_tracker: cost_tracker::CostTracker,
    fees: Fees,
    /// See [`Self::prepare_details`].
    details: Prepared<BlockDetails>,
}

impl Drop for Bank {
    /// Frees a long chain of parents iteratively, since recursion could overflow the stack.
    fn drop(&mut self) {
        let take = |bank: &mut Self| bank.parent.get_mut().ok().and_then(Option::take);
        let mut next = take(self);
        while let Some(parent) = next {
            next = Arc::into_inner(parent).and_then(|mut bank| take(&mut bank));
        }
    }
}

impl std::fmt::Debug for Bank {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Bank")
            .field("slot", &self.slot().get())
            .field("hash", &self.hash)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;

//! The errors that keep a node from starting.

use crate::consensus::{alpenglow::start::HistoryError, tower::start::SavedError};
use sundog_ledger::LedgerError;
use sundog_turbine::sync::SyncConfigError;
use sundog_types::{HardForks, Hash, Pubkey, Slot, store::StoreError};

/// Why a node cannot start.
#[derive(Debug, thiserror::Error)]
pub enum BootError {
    /// The ledger cannot be used.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// The ledger's storage fails.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The rooted bank cannot be read.
    #[error("the ledger's rooted bank cannot be used: {0}")]
    Bank(String),
    /// The tower cannot be used, and voting without it could violate lockouts.
    #[error("the tower file cannot be used: {0}")]
    Tower(#[from] SavedError),
    /// There is no tower file, and one is required.
    #[error(
        "--require-tower is set, but the ledger directory has no tower file for {0}; restore the latest tower file, \
         or, if this node has never voted, start it once without --require-tower"
    )]
    NoTower(Pubkey),
    /// The cluster is restarting, and this ledger cannot follow.
    #[error(transparent)]
    Restart(#[from] RestartError),
    /// The bulk-sync limits are invalid.
    #[error(transparent)]
    Sync(#[from] SyncConfigError),
    /// The gossip settings contradict each other.
    #[error(transparent)]
    Gossip(#[from] sundog_gossip::config::ConfigError),
    /// The vote history cannot be used, and voting without it could contradict earlier votes.
    #[error("the vote history in the tower file cannot be used: {0}")]
    History(#[from] HistoryError),
}

/// A node that was built for the simulator was about to join a real network.
#[derive(Debug, thiserror::Error)]
#[error(
    "this node uses the simulator's stand-in for BLS, which anybody can forge; use the default signer and verifier"
)]
pub struct ForgeableSignatures;

/// Why a ledger cannot be restarted as ordered.
#[derive(Debug, thiserror::Error)]
pub enum RestartError {
    /// The flags name a hard fork, and the ledger went past that slot without it.
    #[error(
        "--hard-fork {slot} conflicts with the ledger, which is rooted at {root} and has these hard forks: {kept}; \
         pass the list that the cluster agreed on, or, if this node missed a restart and continued alone, replace its \
         ledger with a copy from another node"
    )]
    Conflict { slot: Slot, root: Slot, kept: HardForks },
    /// The rooted chain has no complete block at the slot. `possible` lists slots that have one.
    #[error(
        "this ledger cannot be restarted at slot {slot}: its rooted chain has no complete block there; it can be \
         restarted at {possible}; pass the slot that all operators agreed on, or replace the ledger with a copy from \
         another node"
    )]
    NotHere { slot: Slot, possible: String },
    /// Stake is to be removed at a slot that the ledger cannot go back to.
    #[error(
        "this ledger cannot go back to slot {slot}, because it is rooted or was restarted at slot {earliest}; agree on \
         that slot or a later one; nothing was changed"
    )]
    Passed { slot: Slot, earliest: Slot },
    /// The vote accounts whose stake is to be removed are wrong.
    #[error("{0}; nothing was changed")]
    Destake(sundog_runtime::DestakeError),
    /// The block is there, but is not valid.
    #[error("cannot replay slot {slot} ({why}); replace the ledger with a copy from another node")]
    Invalid { slot: Slot, why: String },
    /// The block's bank hash is not the one that the operators agreed on.
    #[error(
        "slot {slot} has bank hash {ours} on this node, but --expected-bank-hash is {expected}; compare the slot, hard \
         forks and genesis with the other operators, or replace the ledger with a copy from another node; nothing was \
         changed"
    )]
    OtherBank { slot: Slot, ours: Hash, expected: Hash },
    /// The restart is at one slot, and the wait would be at another.
    #[error(
        "--wait-for-supermajority {wait} does not match the new hard fork at slot {slot}; pass the same slot to both; \
         nothing was changed"
    )]
    WaitElsewhere { slot: Slot, wait: Slot },
    /// The ledger ends before the slot to wait at.
    #[error(
        "--wait-for-supermajority {slot} is beyond the root of this ledger, {root}; also pass the --hard-fork that \
         makes it the root, or let the node catch up first without waiting"
    )]
    Early { slot: Slot, root: Slot },
}

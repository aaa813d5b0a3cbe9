//! Tower BFT: lockouts, fork choice, switch proofs and commitment.
//!
//! # Design
//!
//! ```text
//!  Frozen ----------> ProgressMap, ForkChoice --+
//!  Dead, Duplicate -> DuplicateSlotsTracker ----+--> select_vote_and_reset_forks --> Reset, Abstained
//!  VoteSeen ----+---> LatestGossipVotes --------+       | lockout, switch threshold,
//!               |                                       v vote threshold, propagation
//!  Saved -------|------------------------------------> Voting ---------------------> Save, then Vote and Root
//!               |
//!               +---> Commitment --> BlockCommitmentCache -------------------------> Confirmed, Finalized
//! ```
//!
//! A vote locks a validator out of other forks for two slots, and every vote on top of it doubles that lockout. After 31
//! more votes, its block becomes the root. Fork choice says where the cluster is going, and our tower says whether we
//! may follow. [`consensus`] lists the machine's parts with their counterparts in Agave.
//!
//! | rule | code |
//! |---|---|
//! | Follow the heaviest subtree. | [`ForkChoice::best_overall`] |
//! | Lockout: never vote against an unexpired vote. | [`Tower::allows`] |
//! | Switch threshold: leave a fork only if more than 38% of the stake is locked out of it. | [`switch::check`] |
//! | Vote threshold: bury a vote eight deep only if more than two thirds of the stake agree. | [`threshold::failures`] |
//! | Propagation: build on our block only if more than a third of the stake has it. | [`Consensus::may_build`] |
//!
//! # Example
//! A vote for slot 1 locks a validator out of other forks through slot 3.
//! ```
//! use sundog_tower::{Abstain, Tower, tower::Ballot};
//! use sundog_types::{Hash, Pubkey, Slot};
//!
//! let mut tower = Tower::new(Slot::ZERO);
//! let vote = Ballot { slot: Slot::new(1), hash: Hash::default(), block_id: Hash::default(), switch: false };
//! tower.cast(Pubkey::default(), vote, 0);
//!
//! // The other fork builds on slot 0, and skips slot 1.
//! let is_ancestor = |slot| slot == Slot::ZERO;
//! let locked_out = Abstain::LockedOut { by: Slot::new(1), until: Slot::new(3) };
//! assert_eq!(tower.allows(Slot::new(3), is_ancestor), Err(locked_out));
//! assert_eq!(tower.allows(Slot::new(4), is_ancestor), Ok(()));
//! ```
//!
//! # Invariants
//! - A vote is never cast on a fork that an unexpired lockout forbids.
//! - A vote is sent only after the tower that holds it is durable, and the root that it makes takes effect only then.
//! - The root only moves forward, to a descendant, and only to a block that we have replayed.
//! - The confirmed, finalized and root slots only rise.
//!
//! # What this crate does not know
//! Sockets, clocks, files, banks, gossip, and the key that signs votes: it says what to vote, and the shell
//! makes the transaction.
#![doc = ""]
#![doc = include_str!("../ESSAY.md")]

pub mod commitment;
mod compat;
pub mod consensus;
pub mod decision;
pub mod fork_choice;
mod fork_tree;
pub mod lockouts;
pub mod metrics;
pub mod ports;
mod propagated;
pub mod root_fork;
pub mod saved;
pub mod switch;
pub mod threshold;
pub mod tower;
pub mod vote_history;

pub use consensus::{Checks, Consensus, ConsensusConfig, duplicate_repair::DuplicateRepair};
pub use decision::{Decision, Reset, Verdict};
pub use fork_choice::ForkChoice;
pub use lockouts::{Lockout, Lockouts};
pub use metrics::{DropReason, Metrics};
pub use ports::{Block, Divergence, Effect, Input, VoterState};
pub use root_fork::RootFork;
pub use saved::{SavedError, SavedTower};
pub use tower::{Abstain, Tower};
pub use vote_history::Start;

#[doc(hidden)]
pub use compat::{RootBlock, block, forks, promises, propagation, standing, versions, versions::Versions};

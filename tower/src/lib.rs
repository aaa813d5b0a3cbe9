//! Tower BFT: lockouts, fork choice, switch proofs and commitment.
//!
// The README links these names to source files. The first definition wins, so rustdoc links them to the items.
//! [`consensus`]: crate::consensus
//! [`ForkChoice::best_overall`]: crate::ForkChoice::best_overall
//! [`Tower::allows`]: crate::Tower::allows
//! [`switch::check`]: crate::switch::check
//! [`threshold::failures`]: crate::threshold::failures
//! [`Consensus::may_build`]: crate::Consensus::may_build
//!
#![doc = include_str!("../README.md")]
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

pub mod commitment;
pub mod consensus;
pub mod decision;
pub mod fork_choice;
mod fork_tree;
pub mod lockouts;
mod metrics;
mod ports;
mod propagated;
mod root_fork;
mod saved;
pub mod switch;
pub mod threshold;
pub mod tower;
mod vote_history;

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

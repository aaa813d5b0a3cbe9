//! Tower BFT: lockouts, fork choice, switch proofs and commitment.
//!
//! # Design
//!
//! ```text
//!                       +------------------------------ Consensus ------------------------------+
//!  Frozen{votes} -----> | Forks ---> ForkChoice ---best---> switch, Tower, threshold            | --> Reset
//!  Dead, Duplicate ---> |   (one block a slot)   (weight)     |  refused: Abstained             | --> Abstained
//!  VoteSeen ----------> | Commitment --2/3--> Confirmed       v  allowed: SavedTower            | --> Save{id}
//!  Saved{id} ---------> |     vote leaves <------------- durable                                | --> Vote, Root
//!                       +-----------------------------------------------------------------------+
//! ```
//!
//! A vote is a promise: voting for a slot locks the voter to its fork for two slots, and every vote on top doubles that
//! ([`lockouts`]). The heaviest subtree ([`fork_choice`]) says where the cluster is going; the tower says whether this
//! node may go there ([`tower`], [`switch`], [`threshold`]). A vote for a block and 31 on top of it make it the root.
//! [`consensus`] puts the parts together as one machine.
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
//! - The root only moves forward, to a descendant, and only to a block that was executed here.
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
pub mod promises;
mod propagated;
pub mod root_fork;
pub mod saved;
pub mod switch;
pub mod threshold;
pub mod tower;
pub mod versions;

pub use consensus::{Checks, Consensus, ConsensusConfig};
pub use decision::{Decision, Reset, Verdict};
pub use fork_choice::ForkChoice;
pub use lockouts::{Lockout, Lockouts};
pub use metrics::{DropReason, Metrics};
pub use ports::{Block, Divergence, Effect, Input, VoterState};
pub use promises::Start;
pub use root_fork::RootFork;
pub use saved::{SavedError, SavedTower};
pub use tower::{Abstain, Tower};
pub use versions::Versions;

#[doc(hidden)]
pub use compat::{RootBlock, block, forks, propagation, standing};

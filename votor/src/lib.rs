//! Alpenglow's Votor: votes, certificates, ready parents and timeouts.
//!
// The README links these names to source files. The first definition wins, so rustdoc links them to the items.
//! [`Votor`]: crate::Votor
//! [`History`]: crate::History
//!
#![doc = include_str!("../README.md")]
//!
//! # Example
//! A node follows the chain from verified certificates. On the slow path, a block needs two of them to be final.
//! ```
//! use sundog_types::alpenglow::{BlockRef, Certificate, Claim, Scheme, Signature, Signers};
//! use sundog_types::{Hash, Machine, Now, Pubkey, Slot};
//! use sundog_votor::{Config, Effect, History, Input, Votor};
//!
//! let now = Now::default();
//! let config = Config { identity: Pubkey::default(), scheme: Scheme::default(), first_slot: Slot::ZERO };
//! let (mut votor, mut effects) = Votor::new(config, now, BlockRef::default(), History::default());
//!
//! let block = BlockRef { slot: Slot::new(1), id: Hash::new_from_array([1; 32]) };
//! for claim in [Claim::Notarize(block), Claim::Finalize(block.slot)] {
//!     assert_eq!(votor.finalized().slot, Slot::ZERO);
//!     let certificate = Certificate { claim, signature: Signature([0; 192]), signers: Signers::new(vec![0], vec![]) };
//!     votor.handle(now, Input::Certificate { certificate, relay: false }, &mut effects);
//! }
//! assert!(effects.contains(&Effect::Finalized { block, fast: false }));
//! ```

mod certificates;
mod history;
mod machine;
mod outbox;
mod pool;
mod ports;
mod rules;
mod sending;
#[cfg(test)]
mod tests;
mod timers;

pub use history::{History, HistoryError};
pub use machine::{Config, Votor};
pub use ports::{Effect, EpochRanks, Input, Refusal};
pub use timers::{TIMEOUT_MARGIN, window_of};

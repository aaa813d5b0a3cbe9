//! The light client: proofs of bank hashes, transactions and account writes.
//!
//! # Design
//!
//! ```text
//!  genesis or Checkpoint --> Stakes --> Trust --+--> Certificate::verify --> Confirmed --+--> Inclusion: in this block
//!                                               |    (headers, votes)                    +--> WriteSet: what it wrote
//!  a node, through `prove` and `wire` ----------+                                        +--> AllAccounts: all there is
//! ```
//!
//! Whatever comes from a node is a claim until its `verify` has returned. The caller does the asking.
//! Votes do not say which chain they belong to, so pass each confirmed block to [`verify_ancestry`] as well.
//!
//! ```
//! use sundog_light::{Anchor, Certificate, HeaderPage, Inclusion, Trust, verify_ancestry, wire};
//! use sundog_types::{Signature, Slot};
//!
//! fn is_paid(
//!     trust: &Trust,
//!     anchor: Anchor,
//!     signature: &Signature,
//!     answers: [&[u8]; 2],
//!     get_headers: &mut dyn FnMut(Slot, Slot) -> Option<HeaderPage>,
//! ) -> Result<(), Box<dyn std::error::Error>> {
//!     let block = wire::decode::<Certificate>(answers[0])?.verify(trust)?;
//!     verify_ancestry(&[anchor], block.voted, get_headers)?;
//!     let transaction = wire::decode::<Inclusion>(answers[1])?.verify(&block, signature)?;
//!     assert_eq!(transaction.signatures[0], *signature);
//!     Ok(())
//! }
//! ```
//!
//! # Invariants
//! - A vote counts with the stake of its own epoch, and each vote account once.
//! - Only a [`Certificate`] makes a [`Confirmed`], and every other proof needs one.
//!
//! # What this crate does not know
//! Whether a transaction succeeded: no hash covers that. Whether a newer block exists. Sockets, files and threads.

mod accounts;
mod anchor;
mod certificate;
mod checkpoint;
mod finality;
mod inclusion;
pub mod prove;
mod refusal;
mod stakes;
pub mod wire;

pub use accounts::{AllAccounts, Change, State, WriteSet, Written};
pub use anchor::{AncestryError, Anchor, HeaderPage, verify_ancestry};
pub use certificate::{Certificate, Confirmed, HEADERS_MAX};
pub use checkpoint::{Checkpoint, NoCheckpoint};
pub use finality::{Footers, key_digest};
pub use inclusion::Inclusion;
pub use refusal::Refusal;
pub use stakes::{Stakes, Trust};

//! SHA-256, Ed25519 and BLS in batches, with SIMD backends chosen at run time.
//!
//! # Design
//! [`kernel`] has the SHA-256 and Ed25519 backends. [`sign`] is what the rest of the node calls: strict verification,
//! batching, and a cache of verified signatures. [`kernel::bls`] wraps the library for Alpenglow's signatures.
//!
//! # Invariants
//! - Every backend gives the same result as `sha2` and `ed25519-dalek`, and a differential test checks that.
//! - A backend runs only on a CPU that has its instructions.
//!
//! # What this crate does not know
//! What is hashed or signed.

mod compat;
pub mod kernel;
pub mod sign;

use solana_address::Address as Pubkey;
use solana_signature::Signature;

//! Ed25519 and BLS signatures with their caches, and SHA-256 of many messages at once.
//!
//! # Design
//! [`sign`] signs with the node's keys and verifies Ed25519 signatures, with `ed25519-dalek` and `curve25519-dalek`.
//! [`bls`] wraps `solana-bls-signatures` for Alpenglow. [`kernel`] has Sundog's only SIMD code, which is for SHA-256.
//!
//! # Invariants
//! - A signature is valid exactly if `ed25519-dalek`'s `verify_strict` accepts it. No cache changes an answer.
//! - Every SHA-256 backend gives the same result as `sha2`, and runs only on a CPU that has its instructions.
//!
//! # What this crate does not know
//! What is hashed or signed.

pub mod bls;
pub mod kernel;
pub mod sign;

use solana_address::Address as Pubkey;
use solana_signature::Signature;

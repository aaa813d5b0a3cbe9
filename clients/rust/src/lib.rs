//! Starts a localnet for a Rust test, with any version of the Solana SDK.
//!
//! ```no_run
//! let localnet = sundog_harness::Localnet::builder().instant().start()?;
//! localnet.fund("9aE476sH92Vz7DMPyq5WLPkrKWivxeuTKEFKd2sZZcde", 1_000_000_000)?;
//! let url = localnet.rpc_url();
//! # Ok::<(), sundog_harness::Error>(())
//! ```
//!
//! # Design
//! It runs the `sundog` binary, and reads its JSON events and `cluster.json`. An address is anything that displays as
//! base58, such as any SDK's `Pubkey`.
//!
//! # Invariants
//! - No localnet outlives the test process, even if that is killed.
//! - It depends on no Solana crate, and on no other crate of Sundog.
//!
//! # What this crate does not know
//! Keys, transactions and async runtimes.

mod builder;
mod error;
mod keeper;
mod localnet;

pub use builder::Builder;
pub use error::Error;
pub use localnet::{Localnet, Node};
pub use serde_json::{Value, json};

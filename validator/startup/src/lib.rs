//! Prepares a validator's start: reads its settings, finds its cluster and fetches its state.
//!
//! This crate runs once and mostly waits for peers, so it is not optimized.
//!
//! # Design
//! [`config`] resolves the settings. [`bootstrap`] then uses them to reach the entrypoints and to fill an empty ledger.
//!
//! # Invariants
//! - A ledger is filled completely or not at all.
//!
//! # What this crate does not know
//! The running node, its threads and its servers.

pub mod bootstrap;
pub mod config;

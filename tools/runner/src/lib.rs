//! Runs an app's tests under production conditions, and reduces a failure to its cause.
//!
//! # Design
//!
//! ```text
//!   session -- Plan --> trial (a fresh localnet, its gateway, the app) --> Record --> warnings, explain --> report
//!      `--> reduce: more trials, with fewer faults
//! ```
//!
//! Only `trial` and `app` start processes. Everything else is a function of the records.
//!
//! # Invariants
//! - A fault is named as a cause only if a run with just the named faults failed.
//! - No process of a run outlives it, even if this one is killed.
//!
//! # What this crate does not know
//! How a fault is carried out, and what the app tests.

mod app;
mod args;
mod clusters;
mod explain;
mod pace;
mod reduce;
mod report;
#[cfg(test)]
mod samples;
mod scratch;
mod session;
mod shard;
mod trial;
mod warnings;

#[doc(hidden)]
pub use {
    args::TestArgs,
    report::{
        merge::{MergeArgs, merge},
        write_search_report,
    },
    session::run,
    shard::Shard,
};

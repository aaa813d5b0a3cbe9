//! Runs an app's tests under production conditions, and reduces a failure to its cause.
//!
//! # Design
//!
//! ```text
//!   session --> calm run --+-- a suite --> search: planner --> quick trials --> real trial --> findings
//!                          `-- a script -> seeds --> trial --> reduce
//!
//!   trial = clusters (fresh localnets behind gateways) + attach (the preload) + app
//! ```
//!
//! The planner and the judge are functions of a run's record and its tests' results. `sundog coverage` is one calm run
//! whose transactions are traced.
//!
//! # Invariants
//! - A run whose fault did not happen, or whose record has a gap, is never counted as covered.
//! - A fault is named as a cause only if a run with just the named faults failed.
//! - A planned search reports a finding only after it has repeated alone and in real time.
//! - Only a rerun that met a lead's fault can refute it, and an unsettled lead is neither counted as covered nor passed.
//! - A call's claim is judged by the chain. A test that notices a false claim does not excuse it.
//! - An accepted finding excuses only its own verdict, under its own faults, at its own line, for its own callers.
//! - No process of a run outlives it, even if this one is killed.
//!
//! # What this crate does not know
//! How a fault is carried out, and what the app tests.

mod aimed;
mod app;
mod args;
mod attach;
mod clusters;
mod compare;
mod coverage;
mod explain;
mod line;
mod logbook;
mod mentions;
mod pace;
mod reduce;
mod report;
#[cfg(test)]
mod samples;
mod scratch;
mod search;
mod seeds;
mod session;
mod shard;
mod transports;
mod trial;
mod warnings;

pub use {
    args::TestArgs,
    compare::{CompareArgs, compare},
    coverage::{CoverageArgs, coverage},
    report::{
        merge::{MergeArgs, merge},
        write_search_report,
    },
    session::run,
    shard::Shard,
};

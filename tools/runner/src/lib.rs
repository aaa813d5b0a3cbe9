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
//! # Terms
//! - The *product* is the code that the tests call. A *call* goes from a test into the product.
//! - A *calm run* has no faults. Every other run is compared with it.
//! - A *site* is a line of the product and the RPC method that it requests.
//! - An *experiment* is one or two faults at a site, in one test.
//! - A *lead* is a result that looks like a bug. It becomes a *finding* once it has repeated.
//! - A *job* makes one run at a time, with its own ports and scratch directory.
//!
//! # Invariants
//! - A run whose fault did not happen, or whose record has a gap, is never counted as covered.
//! - A fault is named as a cause only if a run with just the named faults failed.
//! - A planned search reports a finding only after it has repeated alone and in real time.
//! - Only a rerun that met a lead's fault can refute it, and an unsettled lead is neither counted as covered nor passed.
//! - The budget never cuts off a rerun that decides the exit code.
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
mod mentions;
mod pace;
mod read_services;
mod reduce;
mod report;
mod reporter;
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

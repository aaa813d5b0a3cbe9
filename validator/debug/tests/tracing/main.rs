//! Traces the example vault and the SPL programs on real banks.

mod chain;
mod coverage;
mod divergence;
mod failures;
mod litesvm;
mod profiles;
mod retention;
mod symbols;

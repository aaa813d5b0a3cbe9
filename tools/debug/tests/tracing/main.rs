//! Traces the example vault and the SPL programs on real banks.

mod branches;
mod chain;
mod compare;
mod coverage;
mod divergence;
mod failures;
mod litesvm;
mod profiles;
mod retention;
mod shop;
mod symbols;

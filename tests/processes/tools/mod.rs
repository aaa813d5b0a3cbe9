//! The tools for apps and for research: test runs, debugging, scenarios and benchmarks.

mod bench;
mod chaos_search;
mod compare;
mod conditions;
mod coverage;
mod explain;
mod explain_headline;
mod instant_vs_mainnet;
mod measurements;
mod own_validators;
mod scenario_commands;
mod scenarios;
mod scripts;
mod tracing;

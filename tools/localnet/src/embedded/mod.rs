//! Localnets that a benchmark, a scenario or `sundog test` runs for itself.

mod commands;
pub(crate) mod conditions;
mod history;
pub mod hosted;
mod operations;
pub(crate) mod stage;
pub mod stand_in;
pub(crate) mod supplies;
pub(crate) mod temporary;

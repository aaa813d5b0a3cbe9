//! When a node takes a snapshot, and how it fetches one.

pub mod fetch;
pub mod taker;

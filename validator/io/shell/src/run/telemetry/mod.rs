//! Metrics, events and diagnostic pages. Nothing here changes the node.

mod delta;
pub(crate) mod exposition;
pub mod metrics;
pub mod pages;
pub mod pushes;
pub mod written;

//! Metrics, events and diagnostic pages. Nothing here changes the node.

mod delta;
pub(crate) mod exposition;
pub(crate) mod metrics;
pub(crate) mod pages;
pub mod pushes;
pub mod written;

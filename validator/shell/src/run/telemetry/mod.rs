//! Metrics, events and diagnostic pages. Nothing here changes the node.

pub mod explain;
pub(crate) mod explorer;
pub(crate) mod exposition;
pub mod mechanisms;
pub mod metrics;
pub mod notes;
pub mod pages;
pub mod pushes;
pub mod shreds;
pub mod trace;
pub mod written;

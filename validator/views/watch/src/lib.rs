//! The dashboard: one HTML page, live or with a recorded history.
//!
//! # Design
//! [`page`] joins the files in `page/` into one document. It shows the events of [`sundog_telemetry`].
//!
//! # Invariants
//! - Text in an event stays text: the page never reads it as markup.
//!
//! # What this crate does not know
//! Nodes, sockets and clocks.

pub mod page;

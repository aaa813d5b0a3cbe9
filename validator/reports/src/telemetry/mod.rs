//! A node's events and holds, and the diagnosis of a cluster.
//!
//! # Design
//!
//! ```text
//!   a node's effects ----.                      ,--> the dashboard, live
//!   a stock node's RPC ---+--> Note --> Journal --+--> Recording --> the dashboard, in one file
//!   a simulated world ---'                      `--> Glance --> the terminal, and the Diagnosis
//! ```
//!
//! The path of each shred and transaction is too much to note, so tools ask for it with a
//! [`Question`](crate::queries::Question).
//!
//! # Invariants
//! - Notes say what nodes did. No reader works out a rule of the protocol again.
//!
//! # What this module does not know
//! Nodes, sockets and clocks.

mod diagnosis;
mod diagnosis_history;
pub mod event;
pub mod explanation;
mod failures;
mod glance;
mod hold;
mod journal;
mod meter;
mod note;
mod overload;
mod recording;
pub mod trace;
mod worded;

pub use diagnosis::{Condition, Diagnosis, Finding};
pub use diagnosis_history::DiagnosisHistory;
pub use failures::{Failure, Failures};
pub use glance::{Glance, Row};
pub use hold::{Cause, Duty, FOR_ANOTHER_NODE, Hold, SKIP_WINDOW_SLOTS};
pub use journal::{About, Batch, Journal};
pub use meter::{Meter, Totals};
pub use note::{BlockKey, LEADERS_AT_ONCE, Member, Note, NoteKind, Pace, State, Vote};
pub use overload::OverloadWatch;
pub use recording::Recording;

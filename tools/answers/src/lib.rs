//! Reads from nodes while their chain changes, and checks each RPC response against the blocks.
//!
//! # Design
//!
//! ```text
//!   Workload --transactions--> nodes --blocks--> Model --+
//!                                ^                       +--> check --> Report
//!   Question --JSON-RPC----------+--response--> Read ----+
//! ```
//!
//! Reads are recorded first and checked afterward, when it is known which fork the cluster kept. [`simulated`] runs the
//! real RPC methods on simulated nodes, and suspends reads while those go on. A process test feeds the same checker
//! from a localnet.
//!
//! # Invariants
//! - A seed gives the same reads and responses, and the readers do not change its history.
//! - The model knows only the genesis and what blocks wrote. It shares no code with the reads that it checks.
//!
//! # What this crate does not know
//! Whether a block was executed correctly, and how nodes store or index anything.

mod answer;
mod checker;
mod model;
mod question;
mod read;
pub mod simulated;
mod workload;

pub use answer::{Refusal, Response};
pub use checker::{Finding, Report, Rule, check};
pub use model::Model;
pub use question::{Horizon, Question, Subjects};
pub use read::{Exchange, Read};
pub use workload::{Addresses, Workload};

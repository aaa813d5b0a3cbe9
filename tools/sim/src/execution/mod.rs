//! The search for a block whose result depends on how it is executed (protocol/banks.md#execution-order).
//!
//! A seed draws a short chain whose transactions use the corners of the runtime together. The oracle gives them to the SVM
//! one at a time. A leader and two followers then execute the same blocks in random batches, on simulated threads that
//! finish in random order, between work that they discard. Every status, log line, account write and bank hash must be the
//! oracle's.

mod chain;
mod corners;
pub mod generator;
mod oracle;
mod plan;
mod replica;
mod run;
mod shrink;

pub use corners::Corners;
pub use plan::Plan;
pub use replica::{Aspect, Difference, Role};
pub use run::{ExecutionOutcome, run};
pub use shrink::shrink;

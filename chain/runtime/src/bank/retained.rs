//! The executions that a node's banks retain, and how to trace one. Blocks never depend on this.

pub use super::capture::retained as of;
pub use crate::{
    retained::{BYTES_MAX, Execution, Kind, LANDED_MAX, SIMULATED_MAX},
    svm::{
        recording::{Recording, Trace, Verdict},
        replayer::Replayer,
        trace::{Invocation, Registers, Syscall},
    },
};

use super::{Bank, Simulation, bundle};
use solana_transaction::versioned::VersionedTransaction;

/// Like [`Bank::simulate`], and retains the execution.
#[must_use]
pub fn simulate(bank: &Bank, transaction: VersionedTransaction) -> Simulation {
    bundle::simulate(bank, vec![transaction]).remove(0)
}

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

use super::{
    Bank, Simulation,
    batch::{self, ExecuteOptions},
    bundle, capture,
};
use crate::{retained::Subject, rules::Rules};
use solana_transaction::versioned::VersionedTransaction;
use sundog_types::executed::StatusMeta;

/// Like [`Bank::simulate`], and retains the execution.
#[must_use]
pub fn simulate(bank: &Bank, transaction: VersionedTransaction) -> Simulation {
    bundle::simulate(bank, vec![transaction]).remove(0)
}

/// The state that a transaction would see in a bank, for [`simulate_on`]. Nothing is executed or retained, so the verdict
/// means nothing. `None` under the 3.1 rules, and if the transaction fails its checks.
#[must_use]
pub fn inputs(bank: &Bank, transaction: &VersionedTransaction) -> Option<Execution> {
    if bank.rules() == Rules::V3_1 {
        return None;
    }
    let tx = bank.sanitize(transaction).ok()?;
    let message_hash = transaction.message.hash();
    let checked = bank.check(&bank.state, &tx, &message_hash).ok()?;

    let clock = &bank.cheats.clock;
    let own = clock.svm_for(&bank.state, &bank.svm, clock.view_of(&tx), false);
    let environment = batch::environment(bank, ExecuteOptions::SIMULATION);
    let setting = capture::setting(bank, own.as_ref().unwrap_or(&bank.svm), &environment);
    let subject = Subject {
        tx: &tx,
        checked: &checked,
        message_hash,
        blockhash: environment.blockhash,
    };

    let verdict = Verdict::of(&StatusMeta::default(), false);
    let mut execution = Execution::new(Kind::Simulation, setting, subject, verdict);
    execution.read_inputs(&bank.state, &tx, &[]);
    Some(execution)
}

/// Simulates each transaction on the state that an execution saw, which needs no bank. They must list the same accounts
/// as the execution's own transaction.
#[must_use]
pub fn simulate_on(inputs: &Execution, transactions: &[VersionedTransaction]) -> Vec<Simulation> {
    let mut simulations = Vec::with_capacity(transactions.len());
    for result in inputs.recording().execute_variants(transactions) {
        simulations.push(match result {
            Ok(repeated) => Simulation {
                outcome: Ok(repeated.meta),
                loaded_bytes: repeated.loaded_bytes,
                accounts: repeated.accounts,
            },
            Err(error) => Simulation::refused(error),
        });
    }
    simulations
}

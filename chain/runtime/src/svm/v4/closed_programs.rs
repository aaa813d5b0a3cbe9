//! Gives a call of a closed program the same logs, however a node cuts the block into batches.
//!
//! The SVM logs one line if an earlier transaction of the same batch closed the program, and another one otherwise. Agave
//! replays each transaction alone, so its RPC nodes always show the latter.

use solana_program_runtime::program_cache_entry::ProgramCacheEntryType;
use solana_svm::transaction_processing_result::{ProcessedTransaction, TransactionProcessingResult};

const IN_SAME_BATCH: &str = "Program is not deployed";
const IN_LATER_BATCH: &str = "Program is not cached";

pub(super) fn unify_logs(results: &mut [TransactionProcessingResult]) {
    // How the log line that reports a closed program's failure begins.
    let mut closed: Vec<String> = Vec::new();
    for result in results {
        let Ok(ProcessedTransaction::Executed(executed)) = result else {
            continue;
        };

        if executed.was_successful() {
            for (program, entry) in &executed.programs_modified_by_tx {
                if matches!(entry.program, ProgramCacheEntryType::Closed) {
                    closed.push(format!("Program {program} failed"));
                }
            }
        } else if let Some(logs) = &mut executed.execution_details.log_messages
            && let Some(index) = logs.iter().position(|line| line == IN_SAME_BATCH)
            && let Some(failure) = logs.get(index + 1)
            && closed.iter().any(|beginning| failure.starts_with(beginning))
        {
            logs[index] = IN_LATER_BATCH.to_owned();
        }
    }
}

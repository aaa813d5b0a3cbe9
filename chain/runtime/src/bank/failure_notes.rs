//! Tells users why a transaction failed where the SVM's own error does not. Blocks never depend on this.

use super::{Bank, missing_syscalls};
use crate::rules::gates;
use sundog_types::executed::StatusMeta;

/// The loader logs this without a prefix, so a program cannot forge it.
const DISABLED_VERSION_LOG: &str = "Detected sbpf_version required by the executable which are not enabled";
const OLD_SBPF_NOTE: &str = "the feature gate disable_sbpf_v0_v1_v2_deployment refuses programs older than SBPF v3, as on \
    mainnet; rebuild with `cargo build-sbf --arch v3`, or create the chain with `--deactivate-feature \
    disable_sbpf_v0_v1_v2_deployment`";

/// A sentence that names the feature gate or the missing syscall behind a failure.
#[must_use]
pub fn failure_note(bank: &Bank, meta: &StatusMeta) -> Option<String> {
    let refuses_old_programs = bank.state.features.has(&gates::disable_sbpf_v0_v1_v2_deployment::ID);
    let mut logs = meta.logs.iter().flatten();
    if meta.status.is_err() && refuses_old_programs && logs.any(|line| line == DISABLED_VERSION_LOG) {
        return Some(OLD_SBPF_NOTE.to_owned());
    }
    missing_syscalls::behind_failure(bank, meta)
}

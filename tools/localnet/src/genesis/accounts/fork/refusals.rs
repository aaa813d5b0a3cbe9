//! Warns about the scans that a fork's source refuses, once for each method and address.

use serde_json::Map;
use std::collections::BTreeSet;
use sundog_rpc::fork_source::Scan;

/// Far more than an app has programs. A full set is emptied, so a warning may repeat but is never lost.
const REPORTED_MAX: usize = 1_024;

pub struct Refusals {
    reported: BTreeSet<String>,
}

impl Refusals {
    pub const fn new() -> Self {
        Self { reported: BTreeSet::new() }
    }

    /// The warning for a refused scan, unless it was already given.
    pub fn warning(&mut self, scan: &Scan, reason: &str) -> Option<String> {
        let (method, params) = scan.to_call(Map::new());
        let call = format!("{method} for {}", params[0].as_str().unwrap_or_default());
        if self.reported.contains(&call) {
            return None;
        }
        if self.reported.len() == REPORTED_MAX {
            self.reported.clear();
        }

        let warning = format!(
            "warning: the fork's source refuses {call} ({reason}), so the call finds only local accounts; narrow the \
             scan, read the accounts by address first, or fork from another provider"
        );
        self.reported.insert(call);
        Some(warning)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_address::Address;

    #[test]
    fn each_program_is_named_once_even_when_the_set_is_full() {
        let mut refusals = Refusals::new();
        for number in 0..=REPORTED_MAX as u64 {
            let program = Address::try_from(number.to_le_bytes().repeat(4)).expect("32 bytes");
            let scan = Scan::ProgramAccounts { program, filters: Vec::new() };
            let warning = refusals.warning(&scan, "too large").expect("a warning");
            assert!(warning.contains(&format!("getProgramAccounts for {program} (too large)")), "{warning}");
            assert_eq!(refusals.warning(&scan, "too large"), None);
            assert!(refusals.reported.len() <= REPORTED_MAX);
        }
    }
}

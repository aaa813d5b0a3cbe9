//! Reads the diagnosis of a released localnet.

use super::Diagnosis;

impl Diagnosis {
    /// Whether the fix restarts a node, for a diagnosis from a released localnet, which has only the commands.
    pub(super) fn names_restart_of(&self, node: usize) -> bool {
        self.fix.iter().any(|command| format!("{command} ").contains(&format!("restart {node} ")))
    }
}

//! Chooses the commands that bring a localnet back.

use super::{Condition, Diagnosis};
use crate::{Cause, Glance};

/// A halt counts as permanent after this many slots in which nothing happened that could end it.
const PERMANENT_SLOTS: u64 = 96;

impl Glance {
    pub(super) fn remedy(&self, diagnosis: &Diagnosis) -> Vec<String> {
        // Commands name nodes by number, which only localnets and the simulator do.
        if self.about.members.first().is_none_or(|first| first.name != "node-0") {
            return Vec::new();
        }
        if self.about.engine_owns_processes() {
            return Vec::from_iter(self.has_faults().then(|| "sundog localnet heal".to_owned()));
        }

        let is_halted = diagnosis.state == Condition::Halted;
        let mut commands = self.undo_faults();
        for (node, cause) in diagnosis.causes.iter().filter_map(|finding| Some((finding.node?, finding.cause))) {
            match cause {
                Cause::LostTower => commands.push(format!("restart {node} --vote-without-tower")),
                // In a halt both sides report the mismatch, and neither has the stake to be right.
                Cause::BankHashMismatch if !is_halted => commands.push(format!("restart {node}")),
                _ => {}
            }
        }
        let is_permanent = is_halted && commands.is_empty() && self.is_idle();
        if is_permanent && diagnosis.has(Cause::StakeOffline) {
            // Every node runs, so this stake has no validator, and a hard fork would wait for it forever.
            commands.extend(["down".to_owned(), "--reset".to_owned()]);
        } else if is_permanent
            || is_halted && (diagnosis.has(Cause::NoLeaderSchedule) || diagnosis.has(Cause::BankHashMismatch))
        {
            commands.push("restart --hard-fork".to_owned());
        }
        commands.iter().map(|command| format!("sundog localnet {command}")).collect()
    }

    pub(super) fn has_faults(&self) -> bool {
        let network = &self.network;
        network.partition().is_some() || !network.links.is_empty() || !network.faults.is_empty()
    }

    fn undo_faults(&self) -> Vec<String> {
        let network = &self.network;
        let revive = |node| format!("{} {node}", if network.paused.contains(&node) { "resume" } else { "restart" });
        let offline = self.nodes().filter(|node| !self.responds(*node));
        self.has_faults().then(|| "heal".to_owned()).into_iter().chain(offline.map(revive)).collect()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.progress.values().all(|progress| progress.idle_slots >= PERMANENT_SLOTS)
    }
}

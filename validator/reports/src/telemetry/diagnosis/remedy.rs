//! Chooses the commands that bring a localnet back.

use super::{Condition, Diagnosis};
use crate::telemetry::{Cause, Glance};
use std::fmt;

/// A halt counts as permanent after this many slots in which nothing happened that could end it.
const PERMANENT_SLOTS: u64 = 96;

/// One command of a fix.
#[derive(Clone, Copy)]
pub(super) enum Remedy {
    Heal,
    Resume(usize),
    Restart(usize),
    RestartWithoutTower(usize),
    HardFork,
    Destake,
}

impl Remedy {
    /// The node that this command restarts, if it restarts a single one.
    pub(super) const fn restarted_node(self) -> Option<usize> {
        match self {
            Self::Restart(node) | Self::RestartWithoutTower(node) => Some(node),
            Self::Heal | Self::Resume(_) | Self::HardFork | Self::Destake => None,
        }
    }
}

impl fmt::Display for Remedy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("sundog localnet ")?;
        match self {
            Self::Heal => f.write_str("heal"),
            Self::Resume(node) => write!(f, "resume {node}"),
            Self::Restart(node) => write!(f, "restart {node}"),
            Self::RestartWithoutTower(node) => write!(f, "restart {node} --vote-without-tower"),
            Self::HardFork => f.write_str("restart --hard-fork"),
            Self::Destake => f.write_str("restart --hard-fork --destake"),
        }
    }
}

impl Glance {
    pub(super) fn remedy(&self, diagnosis: &Diagnosis) -> Vec<Remedy> {
        if !self.has_numbered_nodes() {
            return Vec::new();
        }
        if self.about.engine_owns_processes {
            return Vec::from_iter(self.has_faults().then_some(Remedy::Heal));
        }

        let is_halted = diagnosis.state == Condition::Halted;
        let mut commands = self.undo_faults();
        for (node, cause) in diagnosis
            .causes
            .iter()
            .filter_map(|finding| Some((finding.node?, finding.cause)))
        {
            match cause {
                Cause::LostTower => commands.push(Remedy::RestartWithoutTower(node)),
                // In a halt both sides report the mismatch, and neither has the stake to be right.
                Cause::BankHashMismatch if !is_halted => commands.push(Remedy::Restart(node)),
                _ => {}
            }
        }
        let is_permanent = is_halted && commands.is_empty() && self.is_idle();
        if is_permanent && diagnosis.has(Cause::StakeOffline) {
            // Every node runs, so this stake has no validator, and a plain hard fork would wait for it forever.
            commands.push(Remedy::Destake);
        } else if is_permanent
            || is_halted && (diagnosis.has(Cause::NoLeaderSchedule) || diagnosis.has(Cause::BankHashMismatch))
        {
            commands.push(Remedy::HardFork);
        }
        commands
    }

    /// The command to use if `remedies` cannot bring the offline stake back.
    pub(super) fn remedy_if_gone(&self, diagnosis: &Diagnosis, remedies: &[Remedy]) -> Option<String> {
        if diagnosis.state != Condition::Halted || !diagnosis.has(Cause::StakeOffline) {
            return None;
        }
        if !self.has_numbered_nodes() || self.about.engine_owns_processes {
            return Some("sundog ledger destake --help".to_owned());
        }

        // A paused or partitioned node still runs, and so would keep its stake.
        let is_down = remedies.iter().any(|remedy| matches!(remedy, Remedy::Restart(_)));
        let is_any_up = self.nodes().any(|node| self.responds(node));
        (is_down && is_any_up).then(|| Remedy::Destake.to_string())
    }

    /// Commands name nodes by number, which only localnets and the simulator do.
    fn has_numbered_nodes(&self) -> bool {
        self.about.members.first().is_some_and(|first| first.name == "node-0")
    }

    pub(super) fn has_faults(&self) -> bool {
        let network = &self.network;
        network.partition().is_some() || !network.links.is_empty() || !network.faults.is_empty()
    }

    fn undo_faults(&self) -> Vec<Remedy> {
        let network = &self.network;
        let revive = |node| {
            if network.paused.contains(&node) {
                Remedy::Resume(node)
            } else {
                Remedy::Restart(node)
            }
        };
        let offline = self.nodes().filter(|node| !self.responds(*node));
        self.has_faults()
            .then_some(Remedy::Heal)
            .into_iter()
            .chain(offline.map(revive))
            .collect()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.progress
            .values()
            .all(|progress| progress.idle_slots >= PERMANENT_SLOTS)
    }
}

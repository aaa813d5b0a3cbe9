//! What kind of chain is running, for the banner and for `status`.

use serde::{Deserialize, Serialize};
use sundog_client::node_report::ChainReport;
use sundog_reports::queries::text::grouped;

/// `chain` in `cluster.json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overview {
    /// Whether this run continues the ledger of an earlier one.
    pub resumed: bool,
    /// The modes that are on, named as their flags.
    pub modes: Vec<String>,
    pub slot_ms: u64,
    pub history: History,
}

/// The limits of each node's ledger. A block is purged once it exceeds any of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    pub slots: Option<u64>,
    pub shreds: Option<u64>,
    pub mib: Option<u32>,
}

impl Overview {
    /// The overview of a chain that a console has found.
    pub(crate) fn reported(chain: &ChainReport, has_faults: bool) -> Self {
        let modes = [
            ("instant", chain.is_instant),
            ("cheatcodes", chain.has_cheatcodes),
            ("faults", has_faults),
        ];
        Self {
            resumed: true,
            modes: modes
                .iter()
                .filter(|(_, is_on)| *is_on)
                .map(|(mode, _)| (*mode).to_owned())
                .collect(),
            slot_ms: chain.slot_ms,
            history: History {
                slots: chain.ledger_slots,
                shreds: chain.ledger_shreds,
                mib: chain.ledger_mib,
            },
        }
    }

    /// Whether a mode is on.
    pub fn has(&self, mode: &str) -> bool {
        self.modes.iter().any(|on| on == mode)
    }

    /// A line about the chain, and one about its history.
    pub fn lines(&self) -> [String; 2] {
        self.lines_from(if self.resumed { "resumed" } else { "new" })
    }

    /// The same with other words for where the chain comes from.
    pub fn lines_from(&self, origin: &str) -> [String; 2] {
        let modes = if self.modes.is_empty() {
            "default".to_owned()
        } else {
            self.modes.join(", ")
        };

        let History { slots, shreds, mib } = self.history;
        let mut limits = Vec::from_iter(slots.map(|slots| format!("{} slots ({})", grouped(slots), self.time(slots))));
        limits.extend(shreds.map(|shreds| format!("{} data shreds", grouped(shreds))));
        limits.extend(mib.map(|mib| format!("{} MiB", grouped(mib.into()))));
        let kept = if limits.is_empty() {
            "all blocks".to_owned()
        } else {
            format!("up to {}", limits.join(" or "))
        };
        [
            format!("chain: {origin}, with {} ms slots; mode: {modes}", self.slot_ms),
            format!("history: each node keeps {kept}"),
        ]
    }

    fn time(&self, slots: u64) -> String {
        let minutes = slots as f64 * self.slot_ms as f64 / 60_000.0;
        let time = if minutes < 120.0 {
            format!("{minutes:.1} minutes")
        } else {
            format!("{:.1} hours", minutes / 60.0)
        };
        // Instant slots end early while transactions arrive.
        if self.has("instant") { time + " when idle" } else { time }
    }
}

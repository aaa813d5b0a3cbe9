//! Released items of the Turbine simulation.

use crate::{
    Play,
    spread::{COLUMNS, PassedOn, Row, SpreadConfig, SpreadWorld},
};
use std::{collections::BTreeMap, time::Duration};
use sundog_turbine::Input;
use sundog_types::{Pubkey, Slot};

pub use crate::spread::MARKERS as PLACE;

/// How often `run_until` tests its condition.
const STEP: Duration = Duration::from_millis(10);

/// The stake of each node, in lamports. Three quarters of them are staked.
pub fn stakes(nodes: usize) -> Vec<u64> {
    crate::stakes::of_most(nodes)
}

/// Formats measurements as a Markdown table.
pub fn table(rows: &[Row]) -> String {
    crate::page::table(&COLUMNS, rows)
}

#[doc(hidden)]
impl SpreadWorld {
    super::engine_methods!();

    /// The world's configuration.
    pub const fn config(&self) -> &SpreadConfig {
        &self.config
    }

    /// The node that has an identity.
    pub fn number(&self, key: &Pubkey) -> Option<usize> {
        self.numbers.get(key).copied()
    }

    /// How often each shred was retransmitted.
    pub fn copies(&self) -> &BTreeMap<PassedOn, u32> {
        &self.copies
    }

    /// Tells every node the newest slot.
    pub fn set_tip(&mut self, slot: Slot) {
        self.input_all(|| Input::Tip(slot));
    }

    /// Tells every node which slots to repair.
    pub fn set_wanted(&mut self, slots: &[Slot]) {
        self.input_all(|| Input::Wanted(slots.to_vec()));
    }

    /// Runs until a condition holds, and returns whether it did within the limit.
    pub fn run_until(&mut self, limit: Duration, done: impl Fn(&Self) -> bool) -> bool {
        self.run_looking(limit, STEP, done)
    }

    /// Runs to the last event within the limit.
    pub fn run_out(&mut self, limit: Duration) {
        let end = self.now().after(limit);
        while let Some(due) = self.engine.next_due().filter(|due| end.reached(*due)) {
            self.run_for(due.since(self.now()));
        }
    }
}

//! Chooses a slot time that this machine keeps up with. A starved cluster abandons most of its blocks, which would add
//! faults that no seed explains.

use serde_json::json;
use std::time::Duration;
use sundog_cluster::{Cluster, Interrupt};
use sundog_net::client::Client;
use sundog_terminal::tell;

/// With these slots, a blockhash expires after 7.5 seconds.
const SHORTEST_SLOT_MS: u64 = 50;
const LONGEST_SLOT_MS: u64 = 400;
/// How many slots a measurement watches, and how many of them must have a confirmed block.
const WATCHED_SLOTS: u64 = 24;
const BLOCKS_MIN: u64 = 20;

/// The slot time of all runs, unless the user chose one.
pub(crate) struct Pace {
    slot_ms: Option<u64>,
    is_settled: bool,
}

impl Pace {
    pub fn new(is_given: bool) -> Self {
        Self { slot_ms: (!is_given).then_some(SHORTEST_SLOT_MS), is_settled: is_given }
    }

    /// The flag of `sundog localnet`.
    pub fn flag(&self) -> Option<String> {
        self.slot_ms.map(|ms| format!("--slot-ms={ms}"))
    }

    /// Whether a new cluster keeps up. If not, the next one gets longer slots. Only the first runs are measured.
    pub fn accepts(&mut self, cluster: &Cluster, interrupt: &Interrupt) -> bool {
        match self.slot_ms.filter(|_| !self.is_settled) {
            Some(slot_ms) => self.note(count_blocks(cluster, slot_ms, interrupt)),
            None => true,
        }
    }

    fn note(&mut self, blocks: u64) -> bool {
        let Some(slot_ms) = self.slot_ms.filter(|ms| blocks < BLOCKS_MIN && *ms < LONGEST_SLOT_MS) else {
            self.is_settled = true;
            return true;
        };
        tell(format_args!("this machine does not keep up with {slot_ms} ms slots; trying {} ms", 2 * slot_ms));
        self.slot_ms = Some(2 * slot_ms);
        self.is_settled = 2 * slot_ms >= LONGEST_SLOT_MS;
        false
    }
}

/// How many blocks are confirmed in the time of [`WATCHED_SLOTS`].
fn count_blocks(cluster: &Cluster, slot_ms: u64, interrupt: &Interrupt) -> u64 {
    let client = Client::new(&cluster.nodes[0].rpc);
    let height = || client.call_as::<u64>("getBlockHeight", &json!([{"commitment": "confirmed"}])).ok();
    let first = height();
    for _ in 0..WATCHED_SLOTS {
        if interrupt.is_asked() {
            return WATCHED_SLOTS;
        }
        std::thread::sleep(Duration::from_millis(slot_ms));
    }
    height().zip(first).map_or(0, |(last, first)| last.saturating_sub(first))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_grow_until_the_cluster_keeps_up() {
        let mut pace = Pace::new(false);
        assert_eq!([7, 19, 20].map(|blocks| pace.note(blocks)), [false, false, true]);
        assert_eq!((pace.flag().as_deref(), pace.is_settled), (Some("--slot-ms=200"), true));
        let mut starved = Pace::new(false);
        assert_eq!([0; 4].map(|blocks| starved.note(blocks)), [false, false, false, true]);
        assert_eq!(Pace::new(true).flag(), None);
    }
}

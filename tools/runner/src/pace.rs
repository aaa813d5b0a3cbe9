//! Chooses a slot time that this machine keeps up with. A *starved* cluster, which lacks the CPU time for its slots,
//! abandons most of its blocks, and that would add faults that no seed explains.

use std::time::{Duration, Instant};
use sundog_client::Client;
use sundog_console::{Interrupt, cluster::Cluster};
use sundog_gateway::fault::{Fault, Kind};
use sundog_rpc::Commitment;
use sundog_terminal::tell;

/// Three validators keep up with these slots on two cores.
pub(crate) const SHORTEST_SLOT_MS: u64 = 50;
const LONGEST_SLOT_MS: u64 = 400;
/// How many slots a measurement watches, and how many of them must have a confirmed block.
const WATCHED_SLOTS: u64 = 24;
const BLOCKS_MIN: u64 = 20;

/// How long a running cluster may stall before that is noticed. Forks and skipped slots stall it on purpose.
const STALL_TIME: Duration = Duration::from_secs(10);
const FAULTED_STALL_TIME: Duration = Duration::from_secs(45);

/// The slot time of all runs, unless the user chose one.
#[derive(Clone)]
pub(crate) struct AdaptiveSlotTime {
    /// `None` if the user chose the slot time.
    slot_ms: Option<u64>,
    /// Whether new clusters are accepted without being measured.
    is_settled: bool,
}

impl AdaptiveSlotTime {
    pub(crate) fn new(is_user_chosen: bool) -> Self {
        Self {
            slot_ms: if is_user_chosen { None } else { Some(SHORTEST_SLOT_MS) },
            is_settled: is_user_chosen,
        }
    }

    pub(crate) const fn slot_ms(&self) -> Option<u64> {
        self.slot_ms
    }

    /// Whether a new cluster keeps up. If not, the next one gets longer slots. Only the first runs are measured.
    pub(crate) fn accepts(&mut self, cluster: &Cluster, interrupt: &Interrupt) -> bool {
        match self.slot_ms {
            Some(slot_ms) if !self.is_settled => self.note_measurement(count_blocks(cluster, slot_ms, interrupt)),
            _ => true,
        }
    }

    /// Takes the blocks that a cluster confirmed in [`WATCHED_SLOTS`], and returns whether it is accepted. Too few
    /// blocks lengthen the slots, and are accepted only if the slots cannot grow any longer.
    fn note_measurement(&mut self, blocks: u64) -> bool {
        let is_accepted = blocks >= BLOCKS_MIN || !self.slow_down();
        self.is_settled |= is_accepted;
        is_accepted
    }

    pub(crate) fn can_slow_down(&self) -> bool {
        self.slot_ms.is_some_and(|slot_ms| slot_ms < LONGEST_SLOT_MS)
    }

    /// Doubles the slot time, and returns whether it could still grow.
    pub(crate) fn slow_down(&mut self) -> bool {
        let slot_ms = match self.slot_ms {
            Some(slot_ms) if self.can_slow_down() => slot_ms,
            _ => return false,
        };
        tell(format_args!(
            "this machine does not keep up with {slot_ms} ms slots; trying {} ms",
            2 * slot_ms
        ));
        self.slot_ms = Some(2 * slot_ms);
        self.is_settled = 2 * slot_ms >= LONGEST_SLOT_MS;
        true
    }
}

/// How many blocks were confirmed in some time.
#[derive(Clone, Copy)]
pub(crate) struct Progress {
    blocks: u64,
    time: Duration,
}

impl Progress {
    /// Whether the cluster made fewer than half of the blocks that its faults allowed.
    pub(crate) fn is_starved(self, slot_ms: u64, faults: &[Fault]) -> bool {
        let mut expected = self.time.as_millis() as u64 / slot_ms;
        for fault in faults
            .iter()
            .filter(|fault| matches!(fault.kind, Kind::Skip | Kind::Fork))
        {
            expected = expected.saturating_sub(fault.length.into());
        }
        // A shorter run is too small a sample.
        expected >= WATCHED_SLOTS && 2 * self.blocks < expected
    }
}

/// Watches a running cluster one period at a time, so that a good start does not hide a later stall.
pub(crate) struct StallWatch {
    slot_ms: u64,
    period: Duration,
    /// The total progress at the end of the previous period.
    last: Progress,
}

impl StallWatch {
    pub(crate) fn new(slot_ms: u64, faults: impl IntoIterator<Item = Kind>) -> Self {
        let stalls = faults.into_iter().any(|kind| matches!(kind, Kind::Skip | Kind::Fork));
        let period = if stalls { FAULTED_STALL_TIME } else { STALL_TIME };
        Self {
            slot_ms,
            period,
            last: Progress {
                blocks: 0,
                time: Duration::ZERO,
            },
        }
    }

    /// Whether a period has just ended with under a quarter of its blocks. A cluster that makes more may still let the
    /// tests pass, so it is judged only if they fail.
    pub(crate) fn has_stalled(&mut self, meter: &Meter) -> bool {
        if meter.started.elapsed() < self.last.time + self.period {
            return false;
        }
        self.end_period(meter.read())
    }

    /// Starts the next period, and returns whether the one that ended had under a quarter of its blocks.
    fn end_period(&mut self, total: Progress) -> bool {
        let last = std::mem::replace(&mut self.last, total);
        let expected = total.time.saturating_sub(last.time).as_millis() as u64 / self.slot_ms;
        4 * total.blocks.saturating_sub(last.blocks) < expected
    }
}

/// Measures a cluster's progress from now on.
pub(crate) struct Meter {
    client: Client,
    started: Instant,
    first_height: Option<u64>,
}

impl Meter {
    pub(crate) fn start(cluster: &Cluster) -> Self {
        let client = Client::new(&cluster.nodes[0].rpc);
        Self {
            first_height: height(&client),
            started: Instant::now(),
            client,
        }
    }

    /// The progress since the start. A node that does not respond has made none.
    pub(crate) fn read(&self) -> Progress {
        let time = self.started.elapsed();
        let heights = height(&self.client).zip(self.first_height);
        Progress {
            blocks: heights.map_or(0, |(last, first)| last.saturating_sub(first)),
            time,
        }
    }
}

fn height(client: &Client) -> Option<u64> {
    client.block_height(Commitment::Confirmed).ok()
}

/// How many blocks are confirmed in the time of [`WATCHED_SLOTS`].
fn count_blocks(cluster: &Cluster, slot_ms: u64, interrupt: &Interrupt) -> u64 {
    let meter = Meter::start(cluster);
    for _ in 0..WATCHED_SLOTS {
        if interrupt.is_asked() {
            // Report a healthy cluster, so that the caller does not start another one.
            return WATCHED_SLOTS;
        }
        std::thread::sleep(Duration::from_millis(slot_ms));
    }
    meter.read().blocks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_grow_until_the_cluster_keeps_up() {
        sundog_terminal::mute();
        let mut pace = AdaptiveSlotTime::new(false);
        assert_eq!(
            [7, 19, 20].map(|blocks| pace.note_measurement(blocks)),
            [false, false, true]
        );
        assert_eq!((pace.slot_ms(), pace.is_settled), (Some(200), true));
        let mut starved = AdaptiveSlotTime::new(false);
        assert_eq!(
            [0; 4].map(|blocks| starved.note_measurement(blocks)),
            [false, false, false, true]
        );
        assert_eq!(AdaptiveSlotTime::new(true).slot_ms(), None);
    }

    #[test]
    fn a_stall_shows_in_its_own_period_however_well_the_run_began() {
        let mut watch = StallWatch::new(SHORTEST_SLOT_MS, [Kind::Drop]);
        let totals = [(1, 200), (2, 400), (3, 450), (4, 499), (5, 699)];
        let stalls = totals.map(|(periods, blocks)| {
            watch.end_period(Progress {
                blocks,
                time: periods * STALL_TIME,
            })
        });
        assert_eq!(stalls, [false, false, false, true, false]);
        assert!(StallWatch::new(SHORTEST_SLOT_MS, [Kind::Fork]).period > watch.period);
    }

    #[test]
    fn a_run_is_rejected_if_it_lacks_blocks_that_no_fault_explains() {
        sundog_terminal::mute();
        let in_100_slots = |blocks| Progress {
            blocks,
            time: Duration::from_millis(100 * SHORTEST_SLOT_MS),
        };
        let skip = ["skip-48@sendTransaction:1".parse().expect("a fault")];
        let mut pace = AdaptiveSlotTime::new(false);
        let is_starved = |blocks, faults| in_100_slots(blocks).is_starved(SHORTEST_SLOT_MS, faults);
        assert!(!is_starved(50, &[]) && !is_starved(30, &skip));
        assert!(is_starved(30, &[]) && pace.slow_down());
        assert_eq!(pace.slot_ms(), Some(100));
        assert!(!AdaptiveSlotTime::new(true).slow_down());
    }
}

//! The faults that are in force, and what they do to packets: loss, duplication, delay and rate limits.
//!
//! These come on top of the engine's ordinary delay and loss. The engine also enforces partitions.

use crate::streams::Stream;
use rand::Rng as _;
use std::{collections::BTreeMap, time::Duration};
use sundog_faults::{Flow, LinkFaults, Network, Region};
use sundog_types::Now;

/// A packet that would wait longer than this for a rate-limited link is dropped, as on a localnet.
const QUEUE_MAX: Duration = Duration::from_secs(1);

/// One protocol in one direction between two hosts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Path {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) flow: Flow,
}

pub(super) struct ActiveFaults {
    /// The faults of all links and nodes, in the same form as a localnet keeps them.
    pub(super) table: Network,
    /// The region of each host, if the world has regions.
    regions: Vec<Region>,
    /// When each rate-limited path will have sent all of its queued packets.
    busy_until: BTreeMap<Path, Now>,
}

impl ActiveFaults {
    pub(super) fn new(regions: Vec<Region>) -> Self {
        Self {
            table: Network::default(),
            regions,
            busy_until: BTreeMap::new(),
        }
    }

    /// The faults of a path, together with the distance between its hosts.
    pub(super) fn of(&self, path: Path) -> Option<LinkFaults> {
        let faults = self.table.treatment(path.from, path.to, path.flow);
        let Some((from, to)) = self.regions.get(path.from).zip(self.regions.get(path.to)) else {
            return faults;
        };
        Some(faults.unwrap_or_default().between(*from, *to))
    }

    /// How long a packet would wait for a rate-limited path.
    pub(super) fn queue(&self, path: Path, now: Now) -> Duration {
        let is_limited = self.of(path).is_some_and(|faults| faults.rate_kbit.is_some());
        self.busy_until
            .get(&path)
            .filter(|_| is_limited)
            .map_or(Duration::ZERO, |until| until.since(now))
    }

    /// Draws the extra delay of a datagram and of its duplicate. Each is `None` if that copy does not arrive.
    pub(super) fn datagram_delays(&mut self, path: Path, bytes: usize, now: Now, rng: &mut Stream) -> Delays {
        let Some(fault) = self.of(path) else {
            return [Some(Duration::ZERO), None];
        };
        if fault.block || rng.gen_bool(fault.loss_percent / 100.0) {
            return [None, None];
        }

        let is_duplicated = rng.gen_bool(fault.duplicate_percent / 100.0);
        let original = self.delay(path, bytes, now, rng);
        let duplicate = if is_duplicated {
            self.delay(path, bytes, now, rng)
        } else {
            None
        };
        [original, duplicate]
    }

    /// Draws the extra delay of this many bytes. Returns `None` if the path is rate-limited and its queue is full.
    pub(super) fn delay(&mut self, path: Path, bytes: usize, now: Now, rng: &mut Stream) -> Option<Duration> {
        let Some(fault) = self.of(path) else {
            return Some(Duration::ZERO);
        };
        let latency = Duration::from_millis((fault.delay_ms + rng.gen_range(0..=fault.jitter_ms)).into());
        let Some(rate_kbit) = fault.rate_kbit else {
            return Some(latency);
        };

        let busy_until = self.busy_until.entry(path).or_default();
        let wait = busy_until.since(now);
        if wait > QUEUE_MAX {
            return None;
        }

        // At one kilobit per second, each bit takes a millisecond.
        *busy_until = now.after(wait + Duration::from_millis(8 * bytes as u64) / rate_kbit);
        Some(latency + wait)
    }

    /// Whether nothing gets through on this path. Packet loss does not apply to bulk sync, which runs over TCP.
    pub(super) fn breaks_connections(&self, path: Path) -> bool {
        let Some(fault) = self.of(path) else { return false };
        fault.block || (path.flow != Flow::Sync && fault.loss_percent >= 100.0)
    }
}

type Delays = [Option<Duration>; 2];

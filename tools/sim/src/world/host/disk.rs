//! A host's disk: how long a flush takes, when the power fails, and the small files that outlive a restart.
//!
//! The database and the tower file are not here. They are public fields of `Host`, so that tests can damage them.

use crate::{streams::Stream, world::event::Event};
use rand::Rng as _;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    ops::Range,
    time::Duration,
};
use sundog_gossip::KnownPeer;
use sundog_ledger::{FrozenBlock, Ledger};
use sundog_node::GossipSettings;
use sundog_types::{Now, Pubkey, peer::Peer, store::Batch};

/// How long a flush takes on a healthy disk, in microseconds.
const FLUSH_US: Range<u64> = 1_000..4_000;

#[derive(Default)]
pub(crate) struct Disk {
    /// How many more writes succeed, if a power cut is pending.
    pub(crate) writes_until_power_cut: Option<u32>,
    /// The tower file as of the last restart. Restoring it makes the node forget its later votes.
    pub(crate) tower_backup: Option<Vec<u8>>,
    /// When a slow disk will have finished its queued flushes.
    busy_until: Now,
    /// When the node last started, in microseconds since the Unix epoch.
    started_at_us: u64,
    /// The staked peers of the node's earlier runs.
    known_peers: BTreeSet<KnownPeer>,
    /// The last gossip address of each staked peer of this run.
    met: BTreeMap<Pubkey, SocketAddr>,
}

pub(crate) enum WriteOutcome {
    /// The node does not wait for this write, and a crash may still lose it.
    Buffered,
    /// The write is durable after this delay, and the event then tells the node.
    Flushing(Duration, Box<Event>),
    /// The power failed during the write.
    PowerCut,
}

impl Disk {
    /// Counts one write, and returns whether the power fails during it.
    pub(super) fn count_down_to_power_cut(&mut self) -> bool {
        let is_due = self.writes_until_power_cut == Some(0);
        self.writes_until_power_cut = self.writes_until_power_cut.map(|writes| writes.saturating_sub(1));
        is_due
    }

    /// Draws the time until a flush completes. On a slow disk, each flush takes `slowdown` longer and delays the next.
    pub(super) fn draw_flush_time(&mut self, now: Now, slowdown: Duration, rng: &mut Stream) -> Duration {
        self.busy_until = self.busy_until.max(now).after(slowdown);
        self.busy_until.since(now) + Duration::from_micros(rng.gen_range(FLUSH_US))
    }

    pub(super) fn power_off(&mut self) {
        self.writes_until_power_cut = None;
        self.busy_until = Now::default();
    }

    /// Notes where the staked peers are. As in a real node's file, a peer stays after it has left gossip.
    pub(crate) fn meet(&mut self, peers: &[Peer]) {
        for peer in peers.iter().filter(|peer| peer.stake > 0) {
            if let Some(gossip) = peer.addresses.gossip {
                self.met.insert(peer.identity, gossip);
            }
        }
    }

    /// Saves a new start time and the staked peers of the previous run. Returns what gossip starts from.
    pub(super) fn prepare_gossip_start(&mut self, now: Now) -> GossipSettings {
        self.started_at_us = GossipSettings::outset_after(self.started_at_us, now.unix_ms);
        for (identity, gossip) in std::mem::take(&mut self.met) {
            self.known_peers.insert(KnownPeer { identity, gossip });
        }

        let known = self.known_peers.iter().copied().collect();
        GossipSettings {
            known,
            outset_us: Some(self.started_at_us),
            ..GossipSettings::default()
        }
    }
}

/// The writes that store a block. Every 32nd block also merges the indexes, which a real node does in the background.
/// Shorter runs are merged as often as they fill.
pub(super) fn block_batch(ledger: &Ledger, block: &FrozenBlock, run_blocks: Option<usize>) -> Batch {
    let mut batch = ledger.block_batch(block).expect("the in-memory store cannot fail");
    let run_blocks = run_blocks.unwrap_or(sundog_ledger::RUN_BLOCKS);
    if block.meta.block_height.is_multiple_of(run_blocks.min(32) as u64) {
        let merge = ledger
            .merge_indexes(run_blocks)
            .expect("the in-memory store cannot fail");
        batch.writes.extend(merge.writes);
    }
    batch
}

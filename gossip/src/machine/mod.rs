//! The gossip state machine. [`Gossip`] routes inputs between its parts, which own all of the state.
//!
//! This file has the periodic round and the node's inputs, and `ingest.rs` has the messages from peers.

pub mod held;
mod ingest;

use crate::{
    cluster_info::ClusterInfo,
    config::{ConfigError, GossipConfig},
    context::Context,
    crds_gossip_pull::CrdsGossipPull,
    crds_gossip_push::CrdsGossipPush,
    drops::DropReason,
    duplicates::Duplicates,
    entrypoints::Entrypoints,
    health::HealthMonitor,
    message_log::{MessageLog, Recorder},
    metrics::Metrics,
    peer_slots::PeerSlots,
    ping_cache::PingCache,
    rounds::{Round, Rounds},
    table::Table,
    trouble::Trouble,
    wire::contact::ALPENGLOW_KEY,
};
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::{net::SocketAddr, sync::Arc};
use sundog_types::{Effects, Machine, Now, Pubkey, machine::earliest, peer::Peer, sign::Sign};

pub use crate::ping_cache::WAITING_MAX;
#[doc(hidden)]
pub use crate::ports::{Effect, Input};

/// Learns which nodes exist and what they publish, and publishes our own values.
pub struct Gossip {
    cx: Context,
    cluster: ClusterInfo,
    ping_cache: PingCache,
    push: CrdsGossipPush,
    pull: CrdsGossipPull,
    entrypoints: Entrypoints,
    cluster_slots: PeerSlots,
    duplicates: Duplicates,
    health: HealthMonitor,
    rounds: Rounds,
    recorder: Recorder,
}

impl Gossip {
    /// A machine that knows nobody. It sends its first messages at the first [`Machine::handle_timeout`], which is due
    /// at once.
    ///
    /// # Errors
    /// [`ConfigError`] when settings contradict each other.
    pub fn new(config: GossipConfig, signer: Arc<dyn Sign>, seed: [u8; 32], now: Now) -> Result<Self, ConfigError> {
        let config = config.validate()?;
        let mut rng = ChaCha8Rng::from_seed(seed);
        let ping_secret = rng.r#gen();

        Ok(Self {
            cx: Context::new(now, rng),
            cluster: ClusterInfo::new(&config, signer.clone(), now),
            ping_cache: PingCache::new(&config, signer.clone(), ping_secret),
            push: CrdsGossipPush::new(config.fanout, signer.clone()),
            pull: CrdsGossipPull::new(&config, now),
            entrypoints: Entrypoints::new(&config, &signer.identity(), now),
            cluster_slots: PeerSlots::new(config.limits.origins),
            duplicates: Duplicates::default(),
            health: HealthMonitor::default(),
            rounds: Rounds::new(&config, now),
            recorder: Recorder::default(),
        })
    }

    /// Prepares a new node for votes that are sent straight to every validator. It advertises a socket for them, and
    /// looks for missing peers more often, because a validator that it does not know gets none of its votes.
    #[doc(hidden)]
    pub const fn set_direct_votes(&mut self, are_direct: bool) {
        self.cluster.publisher.advertises_direct_votes = are_direct;
        self.entrypoints.set_eager(are_direct);
    }

    /// Prepares for a cluster that starts all at once while a test suite waits. Rounds run more often until every
    /// staked node is known. No peers are reported before that, so that no node misses the first block.
    #[doc(hidden)]
    pub const fn set_fast_start(&mut self, is_fast: bool) {
        self.rounds.is_starting_fast = is_fast;
    }

    /// Turns [`Self::message_log`] on or off.
    #[doc(hidden)]
    pub const fn set_message_log(&mut self, is_enabled: bool) {
        self.recorder.is_enabled = is_enabled;
    }

    /// The latest pushes, pulls and prunes that arrived.
    #[doc(hidden)]
    #[must_use]
    pub const fn message_log(&self) -> &MessageLog {
        &self.recorder.log
    }

    /// Where a node takes Alpenglow's messages.
    #[must_use]
    pub fn alpenglow_socket(&self, node: &Pubkey) -> Option<SocketAddr> {
        self.cluster.table.contact(node)?.socket(ALPENGLOW_KEY).filter(|socket| self.ping_cache.space.allows(socket))
    }

    /// The peers as of the last round, ourselves included, by identity.
    #[must_use]
    pub const fn peers(&self) -> &Arc<Vec<Peer>> {
        self.cluster.registry.peers()
    }

    /// The counters.
    #[must_use]
    pub const fn metrics(&self) -> &Metrics {
        &self.cx.metrics
    }

    /// The counters, for counting drops that [`crate::check()`] reports.
    pub const fn metrics_mut(&mut self) -> &mut Metrics {
        &mut self.cx.metrics
    }

    /// The newest values of all known nodes.
    #[must_use]
    pub const fn table(&self) -> &Table {
        &self.cluster.table
    }

    /// How many contact infos wait for their address to answer a ping; at most [`WAITING_MAX`].
    #[must_use]
    pub fn waiting_len(&self) -> usize {
        self.ping_cache.waiting_len()
    }

    /// The chain we are on; 0 while none is adopted.
    #[must_use]
    pub const fn shred_version(&self) -> u16 {
        self.cluster.shred_version
    }

    /// How many values were pushed to each peer since it became active, by stake bucket. No more than 300 entries.
    pub fn pushed_to(&self) -> impl Iterator<Item = (usize, Pubkey, u64)> {
        self.push.overlay.active.peers()
    }

    /// Bytes held at most by everything that grows with what others send. Not included are what the settings give
    /// (entrypoints, known peers), the message log, and the stakes, which the node shares with its other parts.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.cluster.held_bytes()
            + self.ping_cache.held_bytes()
            + self.push.overlay.held_bytes()
            + self.pull.responder.held_bytes()
            + self.cluster_slots.held_bytes()
            + self.duplicates.held_bytes()
            + self.health.held_bytes()
    }

    /// Whether a received datagram is worth checking; to be called before [`crate::check()`], which is expensive.
    /// Refusals are counted.
    ///
    /// # Errors
    /// The same as [`crate::limits::Intake::accept`].
    pub fn accept(&mut self, now: Now, from: SocketAddr, bytes: usize) -> Result<(), DropReason> {
        let sender = self.ping_cache.sender(now, &from);
        self.ping_cache.limits.accept(now, sender, bytes).inspect_err(|why| self.cx.metrics.dropped[*why] += 1)
    }

    /// One iteration of the gossip loop. Agave: `ClusterInfo::run_gossip`.
    fn run_round(&mut self) {
        let Self { cx, cluster, ping_cache, push, pull, entrypoints, health, rounds, .. } = self;
        let now = cx.now;

        health.record_round_delay(now, now.since(rounds.next_round));
        let Round { should_refresh, should_purge } = rounds.start(now, || cluster.is_missing_staked_nodes());
        if rounds.is_starting_fast {
            entrypoints.hurry(now);
        }

        // Look for a clock change first, because a refresh would overwrite the evidence.
        if (should_refresh || should_purge)
            && let Some(by) = cluster.recover_from_clock_change(cx)
        {
            health.warn(cx, Trouble::ClockSetBack { by });
        }
        if should_refresh {
            cluster.refresh_my_contact_info(cx);
        }

        if should_purge {
            cluster.purge(cx);
            ping_cache.purge(now);
            entrypoints.forget_silent(now, &cluster.table);

            health.check_clock(cx, entrypoints, ping_cache);
            if let Some(warning) = entrypoints.trouble(now).filter(|_| cluster.is_alone()) {
                health.warn(cx, warning);
            }
        }

        for address in entrypoints.due(now, cluster.is_alone(), &cluster.table) {
            if ping_cache.space.allows(&address) {
                pull.pull_from(cx, address, cluster, &mut ping_cache.limits);
            }
        }
        pull.pull_from_peers(cx, cluster, ping_cache);

        cluster.publish_due(cx);
        self.cluster_slots.report_deferred(cx, &cluster.table);
        push.flush(cx, cluster, &ping_cache.pings);
        push.send_prunes(cx, cluster, &ping_cache.pings);

        // With a partial peer list, the leader would leave some nodes out of its first block.
        if !rounds.is_starting_fast {
            cluster.report_peers(cx);
        }
        if should_refresh {
            push.refresh_active_set(cx, cluster, ping_cache);
        }
    }
}

impl Machine for Gossip {
    type Input = Input;
    type Effect = Effect;

    fn handle(&mut self, now: Now, input: Input, out: &mut Effects<Effect>) {
        let Self { cx, cluster, .. } = self;
        cx.begin(now, out);

        match input {
            Input::Packet { from, packet } => {
                cx.metrics.packets += 1;
                let outcome = self.handle_message(from, packet.message);
                self.cx.count_drop(outcome);
            }

            Input::PublishVote { transaction, slot } => {
                if let Some(vote) = cluster.publisher.vote(now, transaction, slot) {
                    cluster.publish(cx, vote);
                }
            }
            Input::PublishDuplicate { slot, proof } => cluster.publish_duplicate_proof(cx, slot, &proof),
            Input::Publish(data) => cluster.publish(cx, *data),
            Input::Completed(slots) => {
                cluster.publisher.slots.complete(&slots);
                cluster.publish_due(cx);
            }
            Input::Lowest(slot) => cluster.publisher.lowest.slot = slot,
            Input::Addresses(addresses) => {
                cluster.publisher.move_to(&addresses);
                cluster.refresh_my_contact_info(cx);
            }

            Input::Root { slot, window } => {
                self.cluster_slots.set_root(slot, window);
                self.duplicates.set_root(slot, window);
            }
            Input::Stakes(stakes) => {
                self.pull.responder.set_staked(stakes.values().filter(|stake| **stake > 0).count());
                cluster.set_stakes(stakes);
                self.push.overlay.active.set_own_stake(cluster.table.stake(&cluster.id));
                self.cluster_slots.forget_unstaked(&cluster.table);
            }
        }

        self.cx.end(out);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Effects<Effect>) {
        self.cx.begin(now, out);
        if now.reached(self.rounds.next_round) {
            self.run_round();
        } else if self.cluster.push_deadline.is_some_and(|deadline| now.reached(deadline)) {
            self.push.flush(&mut self.cx, &mut self.cluster, &self.ping_cache.pings);
        }
        self.cx.end(out);
    }

    fn poll_timeout(&self) -> Option<Now> {
        earliest(Some(self.rounds.next_round), self.cluster.push_deadline)
    }

    fn check_invariants(&self) {
        self.cluster.table.check_invariants();
        self.push.overlay.check_invariants(&self.cluster.table);
        self.ping_cache.check_invariants();
    }
}

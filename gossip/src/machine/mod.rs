//! The gossip state machine. [`Gossip`] routes inputs between its parts, which own all of the state.
//!
//! This file has the periodic round and the node's inputs, and `ingest.rs` has the messages from peers.

pub mod held;
mod ingest;
pub mod message_log;
mod rounds;

use crate::config::{ConfigError, GossipConfig};
use crate::health::{HealthMonitor, HealthWarning};
use crate::pull::{Pull, entrypoints::Entrypoints};
use crate::push::{Push, View};
use crate::{
    cluster_info::ClusterInfo,
    duplicates::Duplicates,
    peer_slots::PeerSlots,
    ping::Pings,
    ports::{Effect, Input},
    table::Table,
};
use crate::{context::Context, drops::DropReason, metrics::Metrics, wire::contact::ALPENGLOW_KEY};
use message_log::{MessageLog, Recorder};
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use rounds::Rounds;
use std::{net::SocketAddr, sync::Arc};
use sundog_types::{Effects, Machine, Now, Pubkey, machine::earliest, peer::Peer, sign::Sign};

pub use crate::ping::WAITING_MAX;

/// Learns which nodes exist and what they publish, and publishes our own values.
pub struct Gossip {
    cx: Context,
    pub(crate) cluster: ClusterInfo,
    pings: Pings,
    pub(crate) push: Push,
    pub(crate) pull: Pull,
    entrypoints: Entrypoints,
    peer_slots: PeerSlots,
    duplicates: Duplicates,
    health: HealthMonitor,
    rounds: Rounds,
    recorder: Recorder,
    signer: Arc<dyn Sign>,
}

impl Gossip {
    /// Starts with no peers. The first [`Machine::handle_timeout`] is due at once, and sends the first messages.
    ///
    /// # Errors
    /// [`ConfigError`] when settings contradict each other.
    pub fn new(config: GossipConfig, signer: Arc<dyn Sign>, seed: [u8; 32], now: Now) -> Result<Self, ConfigError> {
        let config = config.validate()?;
        let mut rng = ChaCha8Rng::from_seed(seed);
        let ping_secret = rng.r#gen();

        Ok(Self {
            cx: Context::new(now, rng, config.packet_limits),
            cluster: ClusterInfo::new(&config, signer.clone(), now),
            pings: Pings::new(signer.clone(), ping_secret).with_config(&config),
            push: Push::new(config.fanout),
            pull: Pull::new(&config, now),
            entrypoints: Entrypoints::new(&config, &signer.identity(), now),
            peer_slots: PeerSlots::new(config.limits.origins),
            duplicates: Duplicates::default(),
            health: HealthMonitor::default(),
            rounds: Rounds::new(&config, now),
            recorder: Recorder::default(),
            signer,
        })
    }

    /// Prepares a new node for votes that are sent straight to every validator. It advertises a socket for them, and
    /// looks for missing peers more often, because a validator that it does not know gets none of its votes.
    pub const fn set_direct_votes(&mut self, are_direct: bool) {
        self.cx.separates_contact_infos = are_direct;
        self.cluster.advertise_direct_votes(are_direct);
        self.entrypoints.set_eager_probes(are_direct);
    }

    /// Prepares for a cluster that starts all at once while a test suite waits. Rounds run more often until every
    /// staked node is known. No peers are reported before that, so that no node misses the first block.
    pub const fn set_fast_start(&mut self, is_fast: bool) {
        self.rounds.set_fast_start(is_fast);
    }

    /// Replaces the entrypoints, after their [host names](crate::EntrypointNames) have resolved to other addresses.
    pub fn set_entrypoints(&mut self, now: Now, addresses: &[SocketAddr]) {
        self.entrypoints.set_addresses(now, addresses);
    }

    /// Turns [`Self::message_log`] on or off.
    pub const fn set_message_log(&mut self, is_enabled: bool) {
        self.recorder.set_enabled(is_enabled);
    }

    /// The latest pushes, pulls and prunes that arrived.
    #[must_use]
    pub const fn message_log(&self) -> &MessageLog {
        self.recorder.log()
    }

    /// Where a node takes Alpenglow's messages.
    #[must_use]
    pub fn alpenglow_socket(&self, node: &Pubkey) -> Option<SocketAddr> {
        let contact = self.cluster.table().contact(node)?;
        contact
            .socket(ALPENGLOW_KEY)
            .filter(|socket| self.pings.space().allows(socket))
    }

    /// The peers as of the last round, ourselves included, by identity.
    #[must_use]
    pub const fn peers(&self) -> &Arc<Vec<Peer>> {
        self.cluster.peers()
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
        self.cluster.table()
    }

    /// How many contact infos wait for their address to answer a ping; at most [`WAITING_MAX`].
    #[must_use]
    pub fn waiting_len(&self) -> usize {
        self.pings.waiting_len()
    }

    /// The chain we are on; 0 while none is adopted.
    #[must_use]
    pub const fn shred_version(&self) -> u16 {
        self.cluster.shred_version()
    }

    /// How many values were pushed to each peer since it became active, by stake bucket. No more than 300 entries.
    pub fn pushed_to(&self) -> impl Iterator<Item = (usize, Pubkey, u64)> {
        self.push.active()
    }

    /// An upper bound on the memory that grows with what peers send, in bytes. It excludes the configured entrypoints
    /// and known peers, the message log, and the stakes, which the node shares with its other parts.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.cluster.held_bytes()
            + self.cx.rate_limiter.held_bytes()
            + self.pings.held_bytes()
            + self.push.held_bytes()
            + self.pull.held_bytes()
            + self.peer_slots.held_bytes()
            + self.duplicates.held_bytes()
            + self.health.held_bytes()
    }

    /// Whether a received datagram is worth checking; to be called before [`crate::check()`], which is expensive.
    /// Refusals are counted.
    ///
    /// # Errors
    /// The same as `RateLimiter::accept`.
    pub fn accept(&mut self, now: Now, from: SocketAddr, bytes: usize) -> Result<(), DropReason> {
        let sender = self
            .cx
            .rate_limiter
            .sender(now, &from, self.pings.is_verified_address(&from));
        self.cx
            .rate_limiter
            .accept(now, sender, bytes)
            .inspect_err(|why| self.cx.metrics.dropped[*why] += 1)
    }

    /// One iteration of the gossip loop. Agave: `ClusterInfo::run_gossip`.
    fn run_round(&mut self) {
        let Self {
            cx,
            cluster,
            pings,
            push,
            pull,
            entrypoints,
            health,
            rounds,
            ..
        } = self;
        let now = cx.now;

        health.record_round_delay(now, now.since(rounds.next_round()));
        let round = rounds.start(now, || cluster.is_missing_staked_nodes());
        if round.is_starting_fast {
            entrypoints.retry_soon(now);
        }

        // Look for a clock change first, because a refresh would overwrite the evidence.
        if (round.should_refresh || round.should_purge)
            && let Some(by) = cluster.recover_from_clock_change(cx)
        {
            health.warn(cx, HealthWarning::ClockSetBack { by });
        }
        if round.should_refresh {
            cluster.refresh_my_contact_info(cx);
        }

        if round.should_purge {
            cluster.purge(cx);
            pings.forget_old(now);
            cx.rate_limiter.forget_old(now);
            entrypoints.forget_silent(now, cluster.table());

            health.check_clock(cx, entrypoints, pings);
            if let Some(warning) = entrypoints.warning(now)
                && cluster.is_alone()
            {
                health.warn(cx, warning);
            }
        }

        for address in entrypoints.due(now, cluster.is_alone(), cluster.table()) {
            if pings.space().allows(&address) {
                pull.pull_from_entrypoint(cx, address, cluster);
            }
        }
        if push.is_lossy() {
            pull.pace.note_useful(now);
        }
        pull.pull_from_peers(cx, cluster, pings);

        cluster.publish_due(cx);
        self.peer_slots.report_postponed(cx, cluster.table());
        push.flush(cx, cluster, pings);
        push.send_prunes(cx, &View::new(now, cluster, pings), &*self.signer);

        // With a partial peer list, the leader would leave some nodes out of its first block.
        if !round.is_starting_fast {
            cluster.report_peers(cx);
        }
        if round.should_refresh {
            push.refresh_active_set(cx, cluster, pings);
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

            Input::PublishVote { transaction, slot } => cluster.publish_vote(cx, transaction, slot),
            Input::PublishDuplicate { slot, proof } => cluster.publish_duplicate_proof(cx, slot, &proof),
            Input::Publish(data) => cluster.publish(cx, *data),
            Input::Completed(slots) => cluster.publish_completed_slots(cx, &slots),
            Input::Lowest(slot) => cluster.set_lowest_slot(slot),
            Input::Addresses(addresses) => cluster.set_addresses(cx, &addresses),

            Input::Root { slot, window } => {
                self.peer_slots.set_root(slot, window);
                self.duplicates.set_root(slot, window);
            }
            Input::Stakes(stakes) => {
                let staked_nodes = stakes.values().filter(|stake| **stake > 0).count();
                self.pull.set_staked(staked_nodes);
                cluster.set_stakes(stakes);
                self.push.set_own_stake(cluster.own_stake());
                self.peer_slots.forget_unstaked(cluster.table());
            }
        }

        self.cx.end(out);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Effects<Effect>) {
        self.cx.begin(now, out);
        if now.reached(self.rounds.next_round()) {
            self.run_round();
        } else if let Some(deadline) = self.cluster.push_deadline()
            && now.reached(deadline)
        {
            self.push.flush(&mut self.cx, &mut self.cluster, &self.pings);
        }
        self.cx.end(out);
    }

    fn poll_timeout(&self) -> Option<Now> {
        earliest(Some(self.rounds.next_round()), self.cluster.push_deadline())
    }

    fn check_invariants(&self) {
        self.cluster.table().check_invariants();
        self.push.check_invariants(self.cluster.table());
        self.pings.check_invariants();
    }
}

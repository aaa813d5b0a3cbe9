//! Collects the state of all parts into the view that RPC clients read.

use super::Node;
use crate::{
    cluster_slot::ClusterSlot,
    consensus::{
        cluster_progress::{estimate_cluster_slot, reached_by_others},
        obstacle::Obstacle,
        report::VoteView,
    },
    ports::Effect,
    readiness::{HEARD_WITHIN, Observation, Reach},
    view::{BlockTimes, View},
};
use std::sync::Arc;
use sundog_cheats::Timeline;
use sundog_types::Slot;

impl Node {
    /// Publishes a new view, if something has changed or one is due.
    pub(super) fn publish(&mut self) {
        // Blocks from the ledger would get the time of the restart.
        if !self.ledger_replay.is_running() {
            for effect in &self.out {
                if let Effect::Event(event) = effect {
                    self.publisher.activity.record_event(self.now.unix_ms, event);
                }
            }
        }

        if !self.publisher.begin_view(self.now, self.config.identity, &self.gossip) {
            return;
        }

        self.publisher.skips.follow(self.roots.confirmed, self.replayer.forks());
        let view = View {
            marks: self.gulfstream.tracer.take(),
            ..self.view()
        };
        self.out.push(Effect::Publish(Arc::new(view)));
    }

    /// Updates whether the node follows its cluster. The next view has the result.
    pub(super) fn observe_readiness(&mut self) {
        self.cluster.begun_blocks.set_root(self.replayer.forks().root());
        self.publisher.others_reached = reached_by_others(self.consensus.votes(), chain_view!(self));

        let forks = self.replayer.forks();
        let mut reach = Reach::new(self.now, &self.config, &self.cluster.peers, forks);
        if !self.consensus.is_receiving_votes(self.now, HEARD_WITHIN) && self.cluster.wait.is_none() {
            reach = reach.without_peer_stake();
        }

        let observation = Observation {
            reach,
            confirmed: self.roots.confirmed,
            replayed: forks.highest(),
            cluster_slot: self.cluster_slot(),
            highest_seen: self.highest_seen(),
            distance_slots: self.config.health_distance_slots,
            slot_time: self.clock.slot_time(),
            is_replaying_ledger: self.ledger_replay.is_running(),
            is_stranded: self.needs_state(),
            awaits_supermajority: self.cluster.wait.is_some(),
        };
        self.publisher.readiness.observe(self.now, observation);
    }

    fn needs_state(&self) -> bool {
        let root = self.bank_forks().root();
        self.sync
            .needs_state(self.now, root, self.highest_seen(), self.clock.slot_time())
    }

    fn cluster_slot(&self) -> ClusterSlot {
        estimate_cluster_slot(self.consensus.votes(), self.publisher.others_reached, chain_view!(self))
    }

    fn highest_seen(&self) -> Slot {
        self.consensus.votes().highest_seen.max(self.cluster.highest_shred)
    }

    /// The current state. It has no transaction trace marks, because each mark is published only once.
    pub(crate) fn view(&self) -> View {
        let chain = chain_view!(self);
        let forks = self.replayer.forks();
        let root = forks.root_bank();
        let at = |slot: Slot| Arc::clone(forks.get(slot).map_or(root, |frozen| &frozen.bank));
        let processed = at(self.consensus.processed(chain));
        let confirmed = at(self.roots.confirmed);
        let account = self.config.active_vote_account(&processed);

        // The timeline comes from the confirmed bank, because a losing fork may lack a time travel.
        let default_timeline = Timeline::default();
        let timeline = confirmed.cheats().timeline().map_or(&default_timeline, Arc::as_ref);

        let queue_status = &self.producer.batcher.queue;
        let mut holds: Vec<_> = self
            .consensus
            .obstacles(chain, timeline)
            .iter()
            .map(Obstacle::diagnosis)
            .collect();
        holds.extend(self.publisher.skips.diagnosis());
        holds.extend(self.clock.diagnosis(self.now, timeline));
        holds.extend(queue_status.diagnosis(self.clock.slot_time(), &self.gulfstream));

        View {
            identity: self.config.identity,
            holds,
            queue: queue_status.report(self.producer.block(), &self.gulfstream),
            bundles: self.gulfstream.bundles.statuses(),
            confirmed_fork: forks.chain_to(confirmed.slot()),
            is_reconfirming: self.ledger_replay.had_child_of(confirmed.slot()),
            activity: self.publisher.activity.clone(),
            backlog_bypass_priority: self.gulfstream.backlog_bypass_priority(),
            last_busy_slot: self.publisher.last_busy_slot,
            readiness: self.publisher.readiness.readiness(),
            online_peers: self.publisher.readiness.reach().peers,
            fork: Arc::new(forks.chain_to(processed.slot())),
            processed,
            confirmed,
            finalized: Arc::clone(root),
            unwritten_roots: Arc::clone(&self.roots.unwritten),
            cluster_slot: self.cluster_slot(),
            root: self.roots.local,
            highest_seen: self.highest_seen(),
            clock_slot: self.clock.elapsed_slot(self.now, &self.schedules.leaders),
            peers: Arc::clone(&self.cluster.peers),
            leaders: Arc::new(self.schedules.leaders.clone()),
            health_distance_slots: self.config.health_distance_slots,
            samples: Arc::new(self.publisher.samples()),
            waiting: self.cluster.wait.as_ref().map(|wait| wait.online_stake.clone()),
            leaderless: self.cluster.leaderless,
            catching_up: self.sync.progress,
            stranded: self.sync.stranded,
            needs_state: self.needs_state(),
            counters: Arc::new(self.counters.clone()),
            turbine: Arc::new(self.turbine.metrics()),
            sync: Arc::new(self.sync.machine.metrics().clone()),
            gossip: Arc::new(self.gossip.metrics().clone()),
            gossip_now: Arc::clone(&self.publisher.gossip),
            gulfstream: Arc::new(self.gulfstream.metrics().clone()),
            stages: Arc::new(self.gulfstream.stages.clone()),
            block_times: BlockTimes {
                replay: self.publisher.replay_times,
                confirmation: self.roots.confirmation_times,
            },
            marks: Vec::new(),
            backlog: self.gulfstream.backlog(),
            vote_view: Arc::new(VoteView {
                account,
                report: self.consensus.report(chain),
            }),
        }
    }
}

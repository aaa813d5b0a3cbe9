//! What RPC clients see of a node: an immutable view, replaced whole.

use crate::{
    activity::Activity,
    cluster_slot::ClusterSlot,
    consensus::{
        obstacle::Obstacle,
        report::{Report, VoteView},
    },
    readiness::ReadinessTracker,
    waiting::OnlineStake,
};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};
use sundog_cheats::Timeline;
use sundog_gossip::Gossip;
use sundog_gulfstream::{SUBMISSIONS_MAX, VALID_BLOCKS, price};
use sundog_ledger::FrozenBlock;
use sundog_reports::{queries::queue::LeaderQueue, telemetry::Hold};
use sundog_runtime::Bank;
use sundog_types::{
    Now, Pubkey, Slot,
    consensus_report::{ForksFacts, Round, TowerFacts},
    executed::ExecutedTransaction,
    health::{Health, Leaderless, Readiness},
    peer::Peer,
    schedule::Leaders,
    stages::Histogram,
    transaction::decode_whole_transaction,
    vote::is_simple_vote,
};

/// How often RPC clients get a new view if nothing renews it sooner.
const VIEW_EVERY: Duration = Duration::from_millis(500);
/// Samples of the chain's pace kept: twelve hours of one-minute samples, as clients ask for at most 720.
const SAMPLES_MAX: usize = 720;
/// Length of a sample, seconds.
const SAMPLE_SECONDS: u16 = 60;
/// How often [`GossipNow`] is renewed: the peers that gossip pushes to change every 7.5 s, and renewing it takes some
/// microseconds per thousand nodes.
const GOSSIP_EVERY: Duration = Duration::from_secs(1);

/// How busy the chain was during a period.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sample {
    /// The slot at its end.
    pub slot: Slot,
    /// Transactions executed.
    pub transactions: u64,
    /// Of them, votes.
    pub votes: u64,
    /// Slots it covers.
    pub slots: u64,
    /// Its length in seconds.
    pub seconds: u16,
}

/// A node at one moment.
#[derive(Clone)]
pub struct View {
    /// The node that published this view.
    pub identity: Pubkey,
    /// The bank that the next block builds on, or that of the node's last vote if the former does not include it.
    pub processed: Arc<Bank>,
    /// The newest bank that two thirds of the stake voted for.
    pub confirmed: Arc<Bank>,
    /// The rooted and finalized bank.
    pub finalized: Arc<Bank>,
    /// How far the cluster has come.
    pub cluster_slot: ClusterSlot,
    /// The tower's root.
    pub root: Slot,
    /// Finalized slots that the ledger has not marked yet, ascending.
    pub unwritten_roots: Arc<Vec<Slot>>,
    /// The slots of the processed bank's fork, above the finalized one, ascending.
    pub fork: Arc<Vec<Slot>>,
    /// The confirmed bank's slot and its ancestors above the finalized one, ascending.
    pub confirmed_fork: Vec<Slot>,
    /// Whether the node may have confirmed a later block than `confirmed` before it restarted. Its health is unknown
    /// until it has confirmed that far again.
    pub is_reconfirming: bool,
    /// The highest slot, on any fork, in which this run has executed a transaction that is not a vote.
    pub last_busy_slot: Slot,
    /// The highest slot for which a shred or a vote has been seen.
    pub highest_seen: Slot,
    /// The slot that the clock is in. It keeps counting while the chain is halted.
    pub clock_slot: Slot,
    /// The nodes in gossip, this one included.
    pub peers: Arc<Vec<Peer>>,
    /// How many other nodes were heard from lately. [`Self::peers`] keeps a silent validator for a whole epoch.
    pub online_peers: usize,
    /// Whether the node follows its cluster. Unlike [`Self::health`], this notices that the node is cut off.
    pub readiness: Readiness,
    /// What holds the node or its cluster back, as the diagnosis reports it.
    pub holds: Vec<Hold>,
    /// The leader schedule.
    pub leaders: Arc<Leaders>,
    /// How many slots a node may be behind and still say that it keeps up.
    pub health_distance_slots: u64,
    /// Newest first.
    pub samples: Arc<Vec<Sample>>,
    /// The online stake, while the node waits for enough of the stake after a restart of the cluster.
    pub waiting: Option<OnlineStake>,
    /// Set while the cluster has no leaders left.
    pub leaderless: Option<Leaderless>,
    /// How far the node has got, while it catches up.
    pub catching_up: Option<sundog_turbine::sync::Progress>,
    /// The lowest slot that any peer has, while this node needs an older one.
    pub stranded: Option<Slot>,
    /// Whether it is stranded, and sure enough of that to [rejoin](crate::rejoin).
    pub needs_state: bool,
    pub counters: Arc<Counters>,
    pub turbine: Arc<sundog_turbine::Metrics>,
    pub sync: Arc<sundog_turbine::sync::Metrics>,
    pub gossip: Arc<sundog_gossip::Metrics>,
    /// What gossip holds and which peers it pushes to; renewed each second.
    pub gossip_now: Arc<GossipNow>,
    pub gulfstream: Arc<sundog_gulfstream::Metrics>,
    /// How long transactions waited where.
    pub stages: Arc<sundog_types::stages::Stages>,
    pub block_times: BlockTimes,
    /// What happened to transactions since the view before.
    pub marks: Vec<sundog_gulfstream::Mark>,
    /// The transactions from RPC that wait to land.
    pub backlog: sundog_gulfstream::Backlog,
    /// The priority that a transaction must clearly exceed to overtake the backlog, if any can.
    pub backlog_bypass_priority: Option<u64>,
    /// The producer's queue. [`Self::leader_queue`] adds when the node leads next.
    pub queue: LeaderQueue,
    /// What became of the bundles from this node's RPC.
    pub bundles: Arc<sundog_gulfstream::bundles::Statuses>,
    /// The node's recent votes and forwards.
    pub activity: Activity,
    /// The tower and the forks.
    pub vote_view: Arc<VoteView>,
}

/// How long blocks took.
#[derive(Clone, Copy, Debug, Default)]
pub struct BlockTimes {
    /// From the first shred of another leader's block until it is executed.
    pub replay: Histogram,
    /// From the end of a block until it is confirmed.
    pub confirmation: Histogram,
}

/// Gossip at one moment.
#[derive(Clone, Debug, Default)]
pub struct GossipNow {
    pub me: Pubkey,
    /// The peers that gossip pushes to: the stake bucket whose values they get, the peer, and how many values it was
    /// sent since it was chosen.
    pub pushed_to: Vec<(usize, Pubkey, u64)>,
    /// Nodes in the table.
    pub nodes: usize,
    /// Values in the table.
    pub values: usize,
    /// Bytes of memory that the table takes.
    pub table_bytes: usize,
    /// Contact infos that wait for their address to answer a ping.
    pub waiting: usize,
}

impl View {
    /// Whether one more transaction from RPC is accepted. `submitted` is RPC's own count of submissions so far.
    /// `last_valid_block_height` is the last height at which this one can land, if that is known.
    #[must_use]
    pub fn takes(&self, submitted: u64, last_valid_block_height: Option<u64>) -> bool {
        let height = self.processed.block_height();
        let blocks_left = last_valid_block_height.map_or(VALID_BLOCKS, |last| last.saturating_sub(height));
        self.backlog.takes(submitted, blocks_left)
    }

    /// Whether a transaction that [`Self::takes`] refuses is accepted after all, because it pays enough to overtake the
    /// backlog.
    #[must_use]
    pub fn bypasses_backlog(&self, submitted: u64, packet: &[u8]) -> bool {
        let waiting = self.backlog.waiting + submitted.saturating_sub(self.backlog.submitted);
        if waiting >= SUBMISSIONS_MAX as u64 {
            return false;
        }
        let Some(priority) = self.backlog_bypass_priority else {
            return false;
        };

        // A clear margin, so that a load of mixed sizes at one price stays within the limit.
        decode_whole_transaction(packet).is_ok_and(|decoded| price(&decoded.transaction).priority() / 2 > priority)
    }

    /// How many transactions wait for this node's blocks, and why.
    #[must_use]
    pub fn leader_queue(&self) -> LeaderQueue {
        let mut queue = self.queue;
        let next = self.leaders.next_slot_of(&self.identity, self.clock_slot, VALID_BLOCKS);
        queue.leads_in_slots = queue
            .leads_in_slots
            .or(next.map(|slot| slot.get() - self.clock_slot.get()));
        queue
    }

    /// Whether the processed bank includes the confirmed one. Lockouts can keep a node on a fork that has lost.
    #[must_use]
    pub fn builds_on_confirmed(&self) -> bool {
        let confirmed = self.confirmed.slot();
        confirmed == self.finalized.slot() || self.fork.binary_search(&confirmed).is_ok()
    }

    /// The node's tower.
    #[must_use]
    pub fn tower(&self) -> TowerFacts {
        self.tower_numbered(&Timeline::default())
    }

    /// How apps number the blocks after time travel. It comes from the winning fork, because a losing one may lack a jump.
    #[must_use]
    pub fn timeline(&self) -> Arc<Timeline> {
        let bank = if self.builds_on_confirmed() {
            &self.processed
        } else {
            &self.confirmed
        };
        bank.cheats().timeline().cloned().unwrap_or_default()
    }

    /// [`Self::tower`] with a timeline's numbers, in its fields and in its text.
    #[must_use]
    pub fn tower_numbered(&self, timeline: &Timeline) -> TowerFacts {
        let VoteView { account, report } = &*self.vote_view;
        let mut votes = match report {
            Report::Tower(report) => report.votes(*account, timeline),
            Report::Alpenglow(report) => report.votes(self.processed.slot(), self.root, timeline),
        };
        for slot in votes.slots_mut() {
            *slot = timeline.rpc_slot(Slot::new(*slot)).get();
        }
        TowerFacts {
            identity: self.identity.to_string(),
            vote_account: account.map(|account| account.to_string()),
            ..votes
        }
    }

    /// The node's forks.
    #[must_use]
    pub fn forks(&self) -> ForksFacts {
        let Self {
            processed,
            confirmed,
            finalized,
            leaders,
            ..
        } = self;
        match &self.vote_view.report {
            Report::Tower(report) => report.forks(finalized, leaders),
            Report::Alpenglow(report) => report.forks(processed.slot(), confirmed.slot(), finalized, leaders),
        }
    }

    /// Under Alpenglow, how far the votes on recent slots have come, the newest first.
    #[must_use]
    pub fn rounds(&self) -> &[Round] {
        if let Report::Alpenglow(report) = &self.vote_view.report {
            &report.rounds
        } else {
            &[]
        }
    }

    /// What the node and its machines have counted.
    #[must_use]
    pub fn families(&self) -> Vec<sundog_types::metrics::Family> {
        [
            self.counters.families(),
            self.gossip.families(),
            self.turbine.families(),
            self.sync.families(),
            self.gulfstream.families(),
            self.activity.families(),
        ]
        .concat()
    }

    /// Whether the node keeps up with its cluster: a block after genesis is confirmed, and the node is near
    /// the cluster's slot. `getHealth` reports this, and clients that wait for a node to be ready rely on it.
    #[must_use]
    pub fn health(&self) -> Health {
        if let Some(online) = &self.waiting {
            return Health::Waiting {
                slot: online.slot.get(),
                percent: online.percent(),
            };
        }
        if let Some(leaderless) = self.leaderless {
            return Health::Leaderless(leaderless);
        }

        let confirmed = self.confirmed.slot();
        let has_started = self.cluster_slot.voted.is_some() && confirmed > Slot::ZERO;
        if !has_started {
            return Health::Unknown;
        }
        let behind = self.cluster_slot.slots_behind(confirmed);
        if behind > self.health_distance_slots {
            return Health::Behind(behind);
        }
        if self.is_reconfirming {
            Health::Unknown
        } else {
            Health::Ok
        }
    }
}

impl std::fmt::Debug for View {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "View(processed {}, root {})", self.processed.slot(), self.root)
    }
}

sundog_types::metrics! {
    /// What the node itself counts.
    pub struct Counters {
        /// Blocks executed and frozen
        blocks { blocks }
        /// Transactions executed, votes included
        transactions { transactions }
        /// Transactions from clients and other nodes whose signatures were checked
        transactions_checked { checked }
        /// Votes cast
        votes { votes }
        /// Slots without a block on the finalized chain
        skipped_slots { skipped }
        /// Blocks marked dead
        dead_blocks { dead }
        /// Replayed duplicate blocks for which the cluster chose a different version, by outcome
        lost_blocks by outcome {
            lost = swapped,
            // The slot was already rooted here.
            lost_too_late = rooted,
            // Peers agreed on another bank hash.
            lost_by_ancestors = by_ancestor_hashes,
            // No peer had the block id that voters or a later block named.
            versions_given_up = version_given_up,
        }
        /// Leader slots skipped because our last block had not propagated
        own_slots_unpropagated { unpropagated }
        /// Rebroadcasts of our blocks that had not propagated
        own_blocks_spread_again { spread_again }
        /// Inputs dropped by the node, by reason: gossip not verified in time, unsigned, unauthorized or stale votes,
        /// invalid duplicate proofs, and transactions rejected from our block
        node_dropped by reason {
            // The pool was behind, or their host had its share of it.
            unchecked = gossip_unchecked,
            unsigned_votes = vote_unsigned,
            // Their signatures are not even checked.
            strange_votes = vote_strange,
            false_proofs = proof_false,
            // Too old, already there, or unable to pay.
            rejected = rejected,
            // Own votes not sent, because the cluster is far beyond their slots.
            stale_votes = stale_vote,
        }
        /// Blocks that Alpenglow certificates finalized directly, by path
        certified_blocks by path {
            finalized_fast = fast,
            finalized_slow = slow,
        }
        /// Alpenglow votes and certificates that were not counted, by reason
        ballots_dropped by reason { ballots_dropped: BTreeMap<&'static str, u64> }
        /// Votes not cast, by reason
        abstained by reason { abstained: BTreeMap<&'static str, u64> }
    }
}

/// How busy the chain has been.
#[derive(Default)]
struct Samples {
    /// Newest first.
    complete: VecDeque<Sample>,
    /// When the sample in progress began.
    since: Option<Now>,
    /// The sample in progress. Until it is complete, its slot is the one at which it began.
    next: Sample,
}

impl Samples {
    fn count(&mut self, slot: Slot, now: Now, block: &[ExecutedTransaction]) {
        self.next.transactions += block.len() as u64;
        self.next.votes += block
            .iter()
            .filter(|executed| is_simple_vote(&executed.transaction))
            .count() as u64;

        if let Some(since) = self.since {
            if now.since(since).as_secs() < u64::from(SAMPLE_SECONDS) {
                return;
            }
            let slots = slot.since(self.next.slot).map_or(0, sundog_types::Delta::get);
            self.complete.push_front(Sample {
                slot,
                slots,
                seconds: SAMPLE_SECONDS,
                ..self.next
            });
            self.complete.truncate(SAMPLES_MAX);
        }
        self.since = Some(now);
        self.next = Sample {
            slot,
            ..Sample::default()
        };
    }
}

/// Decides when a view is published, and keeps the statistics that only views contain.
#[derive(Default)]
pub(crate) struct Publisher {
    last: Now,
    /// Set if something has changed that RPC clients want to see at once.
    pub(crate) is_stale: bool,
    pub(crate) gossip: Arc<GossipNow>,
    gossip_since: Option<Now>,
    samples: Samples,
    pub(crate) skips: crate::skips::SkipRate,
    pub(crate) replay_times: Histogram,
    pub(crate) activity: Activity,
    pub(crate) last_busy_slot: Slot,
    pub(crate) readiness: ReadinessTracker,
    /// The slot that the other validators had reached at the last observation of readiness. It lags on purpose, so
    /// that a block that has only just begun never counts as unreplayed, however many slots were skipped before it.
    pub(crate) others_reached: Slot,
    /// Whether the log says that this node is a hot spare.
    is_hot_spare: bool,
    /// The obstacles that are in the log and still last.
    logged: Vec<Obstacle>,
}

impl Publisher {
    pub(crate) fn new(now: Now) -> Self {
        Self {
            last: now,
            is_stale: true,
            ..Self::default()
        }
    }

    /// When the next view is due if nothing changes before.
    pub(crate) fn due(&self) -> Now {
        self.last.after(VIEW_EVERY)
    }

    /// Whether a view is to be published now. If so, it counts as published.
    pub(crate) fn begin_view(&mut self, now: Now, me: Pubkey, gossip: &Gossip) -> bool {
        if !self.is_stale && !now.reached(self.due()) {
            return false;
        }
        self.is_stale = false;
        self.last = now;

        self.activity.gossip.clone_from(gossip.message_log());
        if self.gossip_since.is_none_or(|since| now.since(since) >= GOSSIP_EVERY) {
            self.gossip_since = Some(now);
            self.gossip = Arc::new(GossipNow {
                me,
                pushed_to: gossip.pushed_to().collect(),
                nodes: gossip.table().origins().count(),
                values: gossip.table().len(),
                table_bytes: gossip.table().held_bytes(),
                waiting: gossip.waiting_len(),
            });
        }
        true
    }

    /// `replay_ms` is `None` for our own block.
    pub(crate) fn count_block(
        &mut self,
        now: Now,
        block: &FrozenBlock,
        replay_ms: Option<u64>,
        counters: &mut Counters,
    ) {
        counters.blocks += 1;
        counters.transactions += block.transactions.len() as u64;
        self.samples.count(block.slot, now, &block.transactions);

        let is_busy = block
            .transactions
            .iter()
            .any(|executed| !is_simple_vote(&executed.transaction));
        if is_busy {
            self.last_busy_slot = self.last_busy_slot.max(block.slot);
        }
        if let Some(ms) = replay_ms {
            self.replay_times.note(Duration::from_millis(ms), 1);
        }
    }

    pub(crate) fn samples(&self) -> Vec<Sample> {
        self.samples.complete.iter().copied().collect()
    }

    /// Logs when the node becomes a hot spare, or ceases to be one.
    pub(crate) fn log_role(&mut self, account: Pubkey, is_hot_spare: bool) {
        if self.is_hot_spare == is_hot_spare {
            return;
        }
        self.is_hot_spare = is_hot_spare;

        if is_hot_spare {
            tracing::info!(%account, "not voting: the vote account names another identity, so this node is a hot spare; \
                to vote and lead, give it that identity with --identity or set-identity");
        } else {
            tracing::info!(%account, "the vote account now names this node's identity");
        }
    }

    /// Logs each obstacle once, when it appears.
    pub(crate) fn log_new(&mut self, obstacles: &[Obstacle]) {
        for obstacle in obstacles {
            let is_logged = self.logged.iter().any(|logged| obstacle.repeats(logged));
            if !is_logged {
                obstacle.log();
            }
        }
        self.logged = obstacles.to_vec();
    }
}

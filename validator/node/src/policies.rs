//! The choices that differ between chains, derived once at boot.
//!
//! Only this file knows what instant mode means for a node (protocol/poh.md#instant-slots). Each part reads the policy
//! that it implements. No policy changes which blocks or votes are valid.

use sundog_gulfstream::ForwardingPolicy;
use sundog_runtime::Bank;

#[derive(Clone, Copy)]
pub(crate) struct Policies {
    pub(crate) production: ProductionPolicy,
    pub(crate) votes: VotePolicy,
    pub(crate) network: NetworkPolicy,
    pub(crate) startup: StartupPolicy,
    pub(crate) liveness: LivenessPolicy,
    pub(crate) roots: RootPolicy,
}

/// How a leader paces its blocks.
#[derive(Clone, Copy)]
pub(crate) struct ProductionPolicy {
    /// A block ends before its slot does while transactions await finality.
    pub(crate) ends_blocks_early: bool,
    /// The pause before empty blocks end early grows with the time that the last confirmation took.
    pub(crate) adapts_pause: bool,
    /// The time that a block saves by ending early does not make the next slot longer.
    pub(crate) discards_saved_time: bool,
    /// Only full batches follow the first one of a tick, which trades latency for throughput.
    pub(crate) coalesces_batches: bool,
    /// Transactions that a rejected one had crowded out compete for the same block again.
    pub(crate) requeues_displaced: bool,
    /// The scheduler chooses each batch.
    pub(crate) schedules_by_time: bool,
    /// A block stays open after its time until its last batch is recorded.
    pub(crate) allows_overtime: bool,
    /// Votes wait for the next FEC set that is due anyway, and never cause one.
    pub(crate) gathers_votes: bool,
    /// Batches are short while transactions write large accounts.
    pub(crate) limits_batch_memory: bool,
}

/// How votes travel.
#[derive(Clone, Copy)]
pub(crate) struct VotePolicy {
    /// Tower votes go straight to every node and count on arrival, so that confirmation does not wait for gossip.
    pub(crate) broadcasts: bool,
    /// Gossip carries only our newest Tower vote at intervals, to make up for lost broadcasts.
    pub(crate) throttles_gossip: bool,
    /// Alpenglow messages wait for verification unless they can fast-finalize a block.
    pub(crate) verifies_fast_path_first: bool,
    /// Under Alpenglow, a late vote for an older block does not move the tip back.
    pub(crate) keeps_newest_tip: bool,
    /// Repair takes a vote as its voter's announcement of the blocks in its tower.
    pub(crate) announces_blocks: bool,
    /// A vote from gossip goes to Gulf Stream only if this node leads soon.
    pub(crate) offers_only_near_leader_slots: bool,
}

/// How transactions and shreds travel.
#[derive(Clone, Copy)]
pub(crate) struct NetworkPolicy {
    /// Which leaders get a transaction.
    pub(crate) forwarding: ForwardingPolicy,
    /// In a small cluster, the leader sends its shreds to every node, without padding, and nobody retransmits.
    pub(crate) broadcasts_shreds_directly: bool,
}

/// How a cluster starts when all of its nodes start together.
#[derive(Clone, Copy)]
pub(crate) struct StartupPolicy {
    /// Gossip rounds run more often until every staked node is known.
    pub(crate) gossips_eagerly: bool,
    /// After a restart of all validators, nobody waits for the slots that were open.
    pub(crate) skips_interrupted_slots: bool,
}

/// How a node keeps the cluster moving after a fault, or on a slow machine.
#[derive(Clone, Copy)]
pub(crate) struct LivenessPolicy {
    /// A node that trails the cluster's votes stops waiting for their fork once it no longer advances.
    pub(crate) stops_waiting_for_stalled_forks: bool,
    /// Until its first vote, a node must pass the checks for a first block in every leader slot.
    pub(crate) must_vote_to_keep_leading: bool,
    /// Gulf Stream is told when the block to build on changes, so that it can forward what it held for our slot.
    pub(crate) forwards_when_overtaken: bool,
    /// The slot clock can stand still for stalls and slow blocks. [`crate::Timing`] decides for which.
    pub(crate) waits_for_slow_blocks: bool,
    /// The waits for the slots of a leader window add up, and a change of the awaited slot does not clear them.
    pub(crate) budgets_whole_windows: bool,
    /// Our slot begins only once the recorder has hashed the ticks before it.
    pub(crate) waits_for_hashing: bool,
    /// A dumped block is repaired again if a child names it, even one of which replay has seen nothing yet.
    pub(crate) repairs_parents_of_partial_blocks: bool,
    /// The last slots of the known leader schedule are saved for when the cluster can confirm them.
    pub(crate) reserves_schedule: bool,
    /// A validator whose last vote is at or below the root takes no side when the reserve looks for tied forks.
    pub(crate) ignores_stale_votes_in_ties: bool,
}

/// What a new root causes.
#[derive(Clone, Copy, Default)]
pub(crate) struct RootPolicy {
    /// Many rooted transactions trigger a write before the usual number of blocks has been rooted.
    pub(crate) writes_early_when_busy: bool,
    /// Gossip hears of the stakes only when they change, because it then rebuilds the list of peers.
    pub(crate) skips_unchanged_stakes: bool,
}

impl Policies {
    /// An ordinary chain, whose blocks never end before their slots do.
    const STANDARD: Self = Self {
        production: ProductionPolicy {
            ends_blocks_early: false,
            adapts_pause: false,
            discards_saved_time: false,
            coalesces_batches: true,
            requeues_displaced: true,
            schedules_by_time: true,
            allows_overtime: true,
            gathers_votes: true,
            limits_batch_memory: true,
        },
        votes: VotePolicy {
            broadcasts: false,
            throttles_gossip: false,
            verifies_fast_path_first: false,
            keeps_newest_tip: true,
            announces_blocks: true,
            offers_only_near_leader_slots: true,
        },
        network: NetworkPolicy { forwarding: ForwardingPolicy::NEXT_LEADERS, broadcasts_shreds_directly: false },
        startup: StartupPolicy { gossips_eagerly: false, skips_interrupted_slots: false },
        liveness: LivenessPolicy {
            stops_waiting_for_stalled_forks: true,
            must_vote_to_keep_leading: true,
            forwards_when_overtaken: true,
            waits_for_slow_blocks: true,
            budgets_whole_windows: true,
            waits_for_hashing: true,
            repairs_parents_of_partial_blocks: true,
            reserves_schedule: true,
            ignores_stale_votes_in_ties: true,
        },
        roots: RootPolicy { writes_early_when_busy: true, skips_unchanged_stakes: true },
    };

    /// A few nodes on one machine, with a test that waits for each transaction.
    const INSTANT: Self = Self {
        production: ProductionPolicy {
            ends_blocks_early: true,
            adapts_pause: true,
            discards_saved_time: true,
            coalesces_batches: false,
            ..Self::STANDARD.production
        },
        votes: VotePolicy {
            broadcasts: true,
            throttles_gossip: true,
            verifies_fast_path_first: true,
            ..Self::STANDARD.votes
        },
        network: NetworkPolicy { forwarding: ForwardingPolicy::ALL_LEADERS, broadcasts_shreds_directly: true },
        startup: StartupPolicy { gossips_eagerly: true, skips_interrupted_slots: true },
        ..Self::STANDARD
    };

    pub(crate) fn of(root: &Bank) -> Self {
        if root.is_instant() { Self::INSTANT } else { Self::STANDARD }
    }
}

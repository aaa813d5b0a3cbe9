//! The choices that differ between ordinary and instant chains, derived once at boot.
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

impl Policies {
    /// An ordinary chain, whose blocks never end before their slots do.
    const STANDARD: Self = Self {
        production: ProductionPolicy {
            ends_blocks_early: false,
            adapts_pause: false,
            discards_saved_time: false,
            coalesces_batches: true,
        },
        votes: VotePolicy {
            broadcasts: false,
            throttles_gossip: false,
            verifies_fast_path_first: false,
        },
        network: NetworkPolicy {
            forwarding: ForwardingPolicy::NEXT_LEADERS,
            broadcasts_shreds_directly: false,
        },
        startup: StartupPolicy {
            gossips_eagerly: false,
            skips_interrupted_slots: false,
        },
    };

    /// A few nodes on one machine, with a test that waits for each transaction.
    const INSTANT: Self = Self {
        production: ProductionPolicy {
            ends_blocks_early: true,
            adapts_pause: true,
            discards_saved_time: true,
            coalesces_batches: false,
        },
        votes: VotePolicy {
            broadcasts: true,
            throttles_gossip: true,
            verifies_fast_path_first: true,
        },
        network: NetworkPolicy {
            forwarding: ForwardingPolicy::ALL_LEADERS,
            broadcasts_shreds_directly: true,
        },
        startup: StartupPolicy {
            gossips_eagerly: true,
            skips_interrupted_slots: true,
        },
    };

    pub(crate) fn of(root: &Bank) -> Self {
        if root.is_instant() {
            Self::INSTANT
        } else {
            Self::STANDARD
        }
    }
}

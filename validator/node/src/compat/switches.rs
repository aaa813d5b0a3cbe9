//! The rules that every running node follows, but that some earlier release did not.
//!
//! They are not settings. Only `recordings.rs` turns any of them off, to replay that release's recordings.

/// One switch for each rule, the newest first.
#[derive(Clone, Copy)]
pub(crate) struct CompatSwitches {
    /// The waits for the slots of a leader window add up, and a change of the awaited slot does not clear them.
    pub(crate) budgets_whole_windows: bool,
    /// Our slot begins only once the recorder has hashed the ticks before it.
    pub(crate) waits_for_hashing: bool,
    /// A validator whose last vote is at or below the root takes no side when the reserve looks for tied forks.
    pub(crate) ignores_stale_votes_in_ties: bool,
    /// A dumped block is repaired again if a child names it, even one of which replay has seen nothing yet.
    pub(crate) repairs_parents_of_partial_blocks: bool,
    /// Under Alpenglow, a late vote for an older block does not move the tip back.
    pub(crate) keeps_newest_tip: bool,
    /// Repair takes a vote as its voter's announcement of the blocks in its tower.
    pub(crate) announces_blocks: bool,
    /// A vote from gossip goes to Gulf Stream only if this node leads soon.
    pub(crate) offers_only_near_leader_slots: bool,
    /// Votes wait for the next FEC set that is due anyway, and never cause one.
    pub(crate) gathers_votes: bool,
    /// Batches are short while transactions write large accounts.
    pub(crate) limits_batch_memory: bool,
    /// Gossip hears of the stakes only when they change, because it then rebuilds the list of peers.
    pub(crate) skips_unchanged_stakes: bool,
    /// The scheduler chooses each batch.
    pub(crate) schedules_by_time: bool,
    /// A block stays open after its time until its last batch is recorded.
    pub(crate) allows_overtime: bool,
    /// The slot clock can stand still for stalls and slow blocks. [`crate::Timing`] decides for which.
    pub(crate) waits_for_slow_blocks: bool,
    /// The last slots of the known leader schedule are saved for when the cluster can confirm them.
    pub(crate) reserves_schedule: bool,
    /// Many rooted transactions trigger a write before the usual number of blocks has been rooted.
    pub(crate) writes_early_when_busy: bool,
    /// Transactions that a rejected one had crowded out compete for the same block again.
    pub(crate) requeues_displaced: bool,
    /// A node that trails the cluster's votes stops waiting for their fork once it no longer advances.
    pub(crate) stops_waiting_for_stalled_forks: bool,
    /// Until its first vote, a node must pass the checks for a first block in every leader slot.
    pub(crate) must_vote_to_keep_leading: bool,
    /// Gulf Stream is told when the block to build on changes, so that it can forward what it held for our slot.
    pub(crate) forwards_when_overtaken: bool,
}

impl CompatSwitches {
    /// The rules of this release.
    pub(crate) const CURRENT: Self = Self {
        budgets_whole_windows: true,
        waits_for_hashing: true,
        ignores_stale_votes_in_ties: true,
        repairs_parents_of_partial_blocks: true,
        keeps_newest_tip: true,
        announces_blocks: true,
        offers_only_near_leader_slots: true,
        gathers_votes: true,
        limits_batch_memory: true,
        skips_unchanged_stakes: true,
        schedules_by_time: true,
        allows_overtime: true,
        waits_for_slow_blocks: true,
        reserves_schedule: true,
        writes_early_when_busy: true,
        requeues_displaced: true,
        stops_waiting_for_stalled_forks: true,
        must_vote_to_keep_leading: true,
        forwards_when_overtaken: true,
    };
}

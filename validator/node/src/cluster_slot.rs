//! How far the cluster has come, and how far a node trails it (protocol/rpc.md#health).

use sundog_types::Slot;

/// Where the cluster is, as one node sees it. Health, readiness and the metrics all read this.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClusterSlot {
    /// The highest slot that a quorum has voted for or beyond. `None` before it has.
    pub voted: Option<Slot>,
    /// How far the other validators are beyond the blocks that this node has replayed.
    pub unreplayed_slots: u64,
}

impl ClusterSlot {
    /// How far a node with this confirmed slot trails the cluster.
    ///
    /// Blocks are compared with replay and not with confirmation, because leaders go on while a cluster confirms nothing.
    #[must_use]
    pub fn slots_behind(self, confirmed: Slot) -> u64 {
        let unconfirmed_slots = self.voted.unwrap_or_default().get().saturating_sub(confirmed.get());
        unconfirmed_slots.max(self.unreplayed_slots)
    }
}

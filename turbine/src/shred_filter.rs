//! Discards shreds by their headers, before they cost any hashing. Agave: `should_discard_shred`.
//!
//! This part owns the shred versions, which change at a cluster restart, and the shreds that the network thread has
//! already parsed.

use crate::{
    config::Versions,
    context::Context,
    metrics::{DropReason, Refusal},
    prehashed::Prehashed,
    spread::ClusterNodesCache,
};
use sundog_types::{
    Pubkey, Slot,
    shred::{DropReason as ShredDrop, FilterContext, Gates, Shred, Signed, View, filter, highest_slot},
};

pub(crate) struct ShredFilter {
    pub(crate) versions: Versions,
    pub(crate) prehashed: Prehashed,
}

impl ShredFilter {
    pub(crate) fn new(shred_version: u16) -> Self {
        Self { versions: Versions::new(shred_version, Vec::new()), prehashed: Prehashed::default() }
    }

    /// Checks a shred's headers, and returns the leader that must have signed it.
    pub(crate) fn check(
        &self,
        cx: &Context,
        shred: View<'_>,
        root: Slot,
        nodes: &ClusterNodesCache,
    ) -> Result<Pubkey, Refusal> {
        let slot = shred.slot();
        let bounds = self.bounds(cx, slot, root, nodes);

        // `filter` repeats these, but it needs the epoch, and a stray shred should not count as an unknown epoch.
        if shred.version() != bounds.shred_version {
            return Err(ShredDrop::ShredVersion.into());
        }
        if slot > bounds.max_slot {
            return Err(ShredDrop::SlotTooFar.into());
        }
        if slot <= root {
            return Err(ShredDrop::SlotRooted.into());
        }

        let gates = nodes.gates(slot).ok_or(DropReason::UnknownEpoch)?;
        let leader = nodes.leader(slot).ok_or(DropReason::UnknownLeader)?;
        filter(shred, &FilterContext { gates, ..bounds })?;
        Ok(leader)
    }

    /// Holds recovered shreds to the same rules, or a leader could smuggle invalid headers in through the erasure code.
    pub(crate) fn accepts_recovered(
        &self,
        cx: &mut Context,
        shreds: &[Shred<Signed>],
        root: Slot,
        nodes: &ClusterNodesCache,
    ) -> bool {
        for shred in shreds {
            let Some(gates) = nodes.gates(shred.slot()) else { return false };
            let bounds = self.bounds(cx, shred.slot(), root, nodes);
            if let Err(why) = filter(shred.view(), &FilterContext { gates, ..bounds }) {
                cx.metrics.refuse(why);
                return false;
            }
        }
        true
    }

    fn bounds(&self, cx: &Context, slot: Slot, root: Slot, nodes: &ClusterNodesCache) -> FilterContext {
        let max_slot = highest_slot(cx.tip, nodes.slots_in_epoch(cx.tip));
        FilterContext { root, max_slot, shred_version: self.versions.of(slot), gates: Gates::NONE }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spread::tests::{cluster, key};

    #[test]
    fn a_shred_must_be_above_the_root_and_on_our_chain() {
        let (cx, nodes, set) = cluster(2);
        let check = |version, root| ShredFilter::new(version).check(&cx, set.data[0].view(), Slot::new(root), &nodes);
        assert_eq!(check(7, 32), Ok(key(1)));
        assert_eq!(check(7, 33), Err(ShredDrop::SlotRooted.into()));
        assert_eq!(check(8, 32), Err(ShredDrop::ShredVersion.into()));
    }

    #[test]
    fn recovered_shreds_get_no_exemption() {
        let (mut cx, nodes, set) = cluster(2);
        assert!(ShredFilter::new(7).accepts_recovered(&mut cx, &set.data, Slot::ZERO, &nodes));
        assert!(!ShredFilter::new(8).accepts_recovered(&mut cx, &set.data, Slot::ZERO, &nodes));
    }
}

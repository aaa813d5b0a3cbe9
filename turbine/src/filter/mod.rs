//! Discards shreds by their headers, before they cost any hashing. Agave: `should_discard_shred`.
//!
//! This part owns the shred versions, which change at a cluster restart, and the shreds that the network thread has
//! already parsed.

pub mod prehashed;

use crate::{DropReason, Refusal, Versions, cluster_nodes::ClusterNodesCache, context::Context};
use bytes::Bytes;
use std::collections::VecDeque;
use sundog_types::{
    Pubkey, Slot,
    shred::{DropReason as ShredDrop, FilterContext, Gates, Parsed, Shred, Signed, View, filter, highest_slot},
};

pub(crate) struct ShredFilter {
    versions: Versions,
    /// The shreds that are about to arrive, in order. Each batch replaces the last, so the caller's batches bound it.
    prehashed: VecDeque<Shred<Parsed>>,
}

impl ShredFilter {
    pub(crate) fn new(shred_version: u16) -> Self {
        Self {
            versions: Versions::new(shred_version, Vec::new()),
            prehashed: VecDeque::new(),
        }
    }

    pub(crate) fn set_versions(&mut self, versions: Versions) {
        self.versions = versions;
    }

    /// Takes the next batch from [`prehashed::prehash`].
    pub(crate) fn expect(&mut self, shreds: Vec<Shred<Parsed>>) {
        self.prehashed = shreds.into();
    }

    /// Parses a datagram, unless the network thread has done so.
    pub(crate) fn parse(&mut self, datagram: Bytes) -> Result<Shred<Parsed>, ShredDrop> {
        let position = self
            .prehashed
            .iter()
            .position(|shred| prehashed::is_parsed_from(shred, &datagram));
        let Some(position) = position else {
            return Shred::raw(datagram).parse();
        };

        // The shreds ahead of this one were discarded before they got here.
        let shred = self.prehashed.drain(..=position).next_back();
        Ok(shred.expect("it was just found"))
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

        // `filter` repeats these three checks, but needs the slot's epoch. They come first so that a shred from another
        // chain or a distant slot is counted as that, and not as one of an unknown epoch.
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
            let Some(gates) = nodes.gates(shred.slot()) else {
                return false;
            };
            let bounds = self.bounds(cx, shred.slot(), root, nodes);
            if let Err(why) = filter(shred.view(), &FilterContext { gates, ..bounds }) {
                cx.metrics.refuse(why);
                return false;
            }
        }
        true
    }

    /// The slots and the shred version that we accept. The caller fills in the feature gates of the slot's epoch.
    fn bounds(&self, cx: &Context, slot: Slot, root: Slot, nodes: &ClusterNodesCache) -> FilterContext {
        let max_slot = highest_slot(cx.tip, nodes.slots_in_epoch(cx.tip));
        FilterContext {
            root,
            max_slot,
            shred_version: self.versions.of(slot),
            gates: Gates::NONE,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Shredder;
    use crate::cluster_nodes::tests::{cluster, key};
    use sundog_types::{Hash, sign::Identity};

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

    #[test]
    fn only_the_buffer_that_was_hashed_gets_its_root() {
        let leader = Identity::new(solana_keypair::Keypair::new_from_array([7; 32]));
        let mut shredder = Shredder::new(Slot::new(5), Slot::new(4), 1, Hash::default()).unwrap();
        let set = shredder.shred(&[1; 5_000], 0, false, &leader).unwrap().swap_remove(0);
        let mut datagrams: Vec<Bytes> = set.data.iter().map(|shred| shred.payload().clone()).collect();
        datagrams.push(Bytes::from_static(b"not a shred"));
        let mut filter = ShredFilter::new(1);
        filter.expect(prehashed::prehash(&datagrams));
        assert_eq!(filter.prehashed.len(), set.data.len());

        let mut forged = datagrams[0].to_vec();
        forged[200] ^= 1;
        assert_ne!(filter.parse(forged.into()).unwrap().merkle_root(), Ok(set.root));
        assert!(
            filter.parse(datagrams[0].slice(..100)).is_err(),
            "a truncated view of the same buffer"
        );
        assert_eq!(filter.prehashed.len(), set.data.len());

        assert_eq!(filter.parse(datagrams[2].clone()).unwrap().merkle_root(), Ok(set.root));
        assert_eq!(filter.prehashed.len(), set.data.len() - 3);
        assert_eq!(filter.parse(datagrams[0].clone()).unwrap().merkle_root(), Ok(set.root));
    }
}

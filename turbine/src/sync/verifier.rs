//! Sends downloaded blocks to the caller's thread pool for verification.
//!
//! This part owns the leader schedules and shred versions that a check needs, and the requests whose responses are
//! being checked.

use super::{
    check::{Expect, RangeCheck},
    context::Context,
    ports::Effect,
    requests::Request,
};
use crate::{config::Versions, ports::EpochInfo, small_map::SmallMap};
use sundog_types::{
    Slot,
    bounded::{BoundedMap, Evict},
    schedule::SCHEDULES_MAX,
};

#[derive(Debug)]
pub(super) struct BlockVerifier {
    versions: Versions,
    /// Keyed by first slot. When full, the oldest is forgotten.
    epochs: BoundedMap<Slot, EpochInfo>,
    pending: SmallMap<u64, Request>,
}

impl BlockVerifier {
    pub(super) fn new(shred_version: u16) -> Self {
        let epochs = BoundedMap::new(SCHEDULES_MAX, Evict::Lowest);
        Self {
            versions: Versions::new(shred_version, Vec::new()),
            epochs,
            pending: SmallMap::default(),
        }
    }

    pub(super) const fn pending(&self) -> &SmallMap<u64, Request> {
        &self.pending
    }

    pub(super) fn set_versions(&mut self, versions: Versions) {
        self.versions = versions;
    }

    pub(super) fn set_epoch(&mut self, epoch: EpochInfo) {
        self.epochs.insert(epoch.first_slot, epoch);
    }

    pub(super) fn knows_leader(&self, slot: Slot) -> bool {
        self.epochs.values().any(|epoch| epoch.leader(slot).is_some())
    }

    /// The first slot at or after `slot` without a leader schedule. We cannot verify blocks from there on.
    pub(super) fn first_unknown_slot(&self, slot: Slot) -> Slot {
        let epoch_start = self.epochs.range(..=slot).next_back().map_or(slot, |(first, _)| *first);
        let mut end = slot;
        for (first, epoch) in self.epochs.range(epoch_start..) {
            if *first > end {
                break;
            }
            end = end.max(epoch.end());
        }
        end
    }

    /// Sends the blocks of a complete response to the pool, and keeps their request until [`Self::finish`].
    pub(super) fn start(&mut self, cx: &mut Context, id: u64, expect: Expect, mut request: Request) {
        let overlaps = |epoch: &&EpochInfo| epoch.first_slot < expect.end && expect.from < epoch.end();
        let epochs = self.epochs.values().filter(overlaps).cloned().collect();
        let versions = self.versions.clone();
        let blocks = std::mem::take(&mut request.blocks);

        self.pending.insert(id, request);
        cx.effects.push(Effect::Check(Box::new(RangeCheck {
            id,
            versions,
            expect,
            epochs,
            blocks,
        })));
    }

    pub(super) fn finish(&mut self, id: u64) -> Option<Request> {
        self.pending.remove(&id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_nodes::tests::epoch;

    #[test]
    fn epochs_are_bounded_and_the_oldest_is_forgotten() {
        let mut verifier = BlockVerifier::new(7);
        for number in 0..SCHEDULES_MAX as u64 + 5 {
            verifier.set_epoch(epoch(number, Default::default()));
        }
        assert_eq!(verifier.epochs.len(), SCHEDULES_MAX);
        assert_eq!(
            verifier.epochs.first_key_value().map(|(slot, _)| slot.get()),
            Some(5 * 32)
        );
    }

    #[test]
    fn verification_stops_at_the_first_gap_in_the_leader_schedules() {
        let mut verifier = BlockVerifier::new(7);
        for number in [1, 2, 4] {
            verifier.set_epoch(epoch(number, Default::default()));
        }
        let ends = [5, 40, 100, 128].map(|slot| verifier.first_unknown_slot(Slot::new(slot)).get());
        assert_eq!(ends, [5, 96, 100, 160]);
    }
}

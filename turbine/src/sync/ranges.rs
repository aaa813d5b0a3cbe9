//! Splits the slots that we download into ranges, and tracks each range until its blocks are rooted.
//!
//! To *release* a block is to hand it to the node for replay. A range is *pending* until all of its blocks have been
//! released. We then remember which peer served it, in case those blocks turn out to be wrong.
//!
//! ```text
//!    base    last_released                                 next             target
//!     |  released  |  pending                               |                 |
//!  ---#============#======|------|======|......|======|-----|-----------------|-->  slots
//!                   Ready Requested Ready Wanted Checking      not yet planned
//! ```

use super::{check::CheckedBlock, config::RANGE_SLOTS_MAX, requests::BlockKey};
use std::collections::{BTreeMap, VecDeque};
use sundog_types::{Hash, Pubkey, Slot};

/// The most released ranges that we remember: 12,800 slots, far more than lie between the root and replay. When full,
/// the oldest is accepted as correct.
pub(crate) const RELEASED_MAX: usize = 128;

/// The last block of a chain. Without an id, any block in the slot matches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tip {
    pub(crate) slot: Slot,
    pub(crate) id: Option<Hash>,
}

impl Tip {
    fn at(block: &BlockKey) -> Self {
        Self {
            slot: block.slot,
            id: Some(block.id),
        }
    }

    fn is_parent_of(&self, block: &CheckedBlock) -> bool {
        // Genesis has no shreds, so it has no id to compare.
        let id_matches = self.slot == Slot::ZERO || self.id.is_none_or(|id| block.may_follow(id));
        block.parent == self.slot && id_matches
    }
}

#[derive(Debug)]
enum State {
    /// No request is in flight.
    Wanted,
    /// The request with this id is in flight.
    Requested(u64),
    /// The thread pool is verifying the response.
    Checking { request_id: u64, bytes: usize },
    /// The blocks are verified, and wait to be released.
    Ready {
        peer: Pubkey,
        bytes: usize,
        blocks: VecDeque<CheckedBlock>,
    },
}

#[derive(Debug)]
struct PendingRange {
    end: Slot,
    state: State,
}

impl PendingRange {
    const fn wanted(end: Slot) -> Self {
        Self {
            end,
            state: State::Wanted,
        }
    }
}

/// A range that has started to release its blocks. It is also pending until the last one has gone.
#[derive(Debug)]
struct ReleasedRange {
    from: Slot,
    end: Slot,
    /// The peer that served it.
    peer: Pubkey,
    blocks: Vec<BlockKey>,
}

impl ReleasedRange {
    fn contains(&self, slot: Slot) -> bool {
        self.from <= slot && slot < self.end
    }
}

/// A block that does not build on the one released before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Mismatch {
    /// The first slot of the block's range.
    pub(crate) from: Slot,
    /// The peer that served it.
    pub(crate) peer: Pubkey,
    /// The block that it names as its parent.
    pub(crate) parent: BlockKey,
}

/// The result of trying to release a block.
#[derive(Debug)]
pub(crate) enum Release {
    Block(Pubkey, CheckedBlock),
    Mismatch(Mismatch),
    Wait,
}

/// The slots that are being fetched.
#[derive(Debug, Default)]
pub(crate) struct Ranges {
    /// The block that the `released` ranges build on.
    base: Tip,
    /// The last block that was released, or `base` if there is none.
    pub(crate) last_released: Tip,
    /// The first slot that is not in a range yet.
    pub(crate) next: Slot,
    /// Keyed by first slot.
    pending: BTreeMap<Slot, PendingRange>,
    /// The oldest first.
    released: VecDeque<ReleasedRange>,
}

impl Ranges {
    /// Discards every range, and continues after this block.
    pub(crate) fn restart(&mut self, slot: Slot, id: Option<Hash>) {
        let base = Tip { slot, id };
        *self = Self {
            base,
            last_released: base,
            next: slot.saturating_add(1),
            ..Self::default()
        };
    }

    /// The first slot that is neither released nor known to be skipped.
    pub(crate) fn front(&self) -> Slot {
        self.pending.first_key_value().map_or(self.next, |(from, _)| *from)
    }

    /// Bytes of blocks that are being checked, or wait to be released.
    pub(crate) fn bytes(&self) -> usize {
        let bytes = |range: &PendingRange| match range.state {
            State::Checking { bytes, .. } | State::Ready { bytes, .. } => bytes,
            State::Wanted | State::Requested(_) => 0,
        };
        self.pending.values().map(bytes).sum()
    }

    /// Adds ranges up to and including `target`, but below `first_unverifiable`, until `pending_max` are pending.
    pub(crate) fn plan(&mut self, target: Slot, first_unverifiable: Slot, pending_max: usize) {
        while self.pending.len() < pending_max && self.next <= target && self.next < first_unverifiable {
            let full_end = self.next.saturating_add(RANGE_SLOTS_MAX);
            let end = full_end.min(target.saturating_add(1)).min(first_unverifiable);

            // The target moves with the peers' roots, so a range that it cuts short waits while there is other work.
            let is_cut_by_target = end < full_end && end < first_unverifiable;
            if is_cut_by_target && !self.pending.is_empty() {
                return;
            }

            self.pending.insert(self.next, PendingRange::wanted(end));
            self.next = end;
        }
    }

    /// Drops the ranges beyond `target`, because the peers that claimed to have them are gone.
    pub(crate) fn truncate(&mut self, target: Slot) {
        while let Some(entry) = self.pending.last_entry()
            && *entry.key() > target
        {
            self.next = *entry.key();
            entry.remove();
        }

        // The last range may straddle the target. We can shorten it only if it is not requested yet.
        let end = target.saturating_add(1);
        if let Some(last) = self.pending.values_mut().next_back()
            && last.end > end
            && matches!(last.state, State::Wanted)
        {
            last.end = end;
            self.next = end;
        }
    }

    /// The first slot and the end of each range that needs a request, in order.
    pub(crate) fn wanted(&self) -> Vec<(Slot, Slot)> {
        self.pending
            .iter()
            .filter(|(_, range)| matches!(range.state, State::Wanted))
            .map(|(from, range)| (*from, range.end))
            .collect()
    }

    fn set_state(&mut self, from: Slot, state: State) {
        if let Some(range) = self.pending.get_mut(&from) {
            range.state = state;
        }
    }

    pub(crate) fn mark_requested(&mut self, from: Slot, id: u64) {
        self.set_state(from, State::Requested(id));
    }

    /// Discards the blocks of a range, so that it is requested again.
    pub(crate) fn discard(&mut self, from: Slot) {
        self.set_state(from, State::Wanted);
    }

    /// Records that the response to request `id`, which covers the slots `from..next`, is being verified. Returns
    /// `false` if no range waits for that request any more.
    pub(crate) fn mark_checking(&mut self, from: Slot, id: u64, next: Slot, bytes: usize) -> bool {
        let Some(range) = self.pending.get_mut(&from) else {
            return false;
        };
        if !matches!(range.state, State::Requested(request_id) if request_id == id) {
            return false;
        }
        range.state = State::Checking { request_id: id, bytes };

        // A server ends its response at a byte limit. The remaining slots become a range of their own.
        let end = std::mem::replace(&mut range.end, next);
        if next < end {
            self.pending.insert(next, PendingRange::wanted(end));
        }
        true
    }

    /// Records that the response to request `id` has passed verification.
    pub(crate) fn mark_ready(&mut self, from: Slot, id: u64, peer: Pubkey, blocks: Vec<CheckedBlock>) {
        if let Some(range) = self.pending.get_mut(&from)
            && let State::Checking { request_id, bytes } = range.state
            && request_id == id
        {
            range.state = State::Ready {
                peer,
                bytes,
                blocks: blocks.into(),
            };
        }
    }

    /// Records that request `id` got no response, or an invalid one.
    pub(crate) fn mark_failed(&mut self, from: Slot, id: u64) {
        if let Some(range) = self.pending.get_mut(&from)
            && let State::Requested(request_id) | State::Checking { request_id, .. } = range.state
            && request_id == id
        {
            range.state = State::Wanted;
        }
    }

    /// Removes and returns the next block, if its slot is at most `last`.
    pub(crate) fn release(&mut self, last: Slot) -> Release {
        while let Some(mut entry) = self.pending.first_entry() {
            let from = *entry.key();
            let end = entry.get().end;
            let State::Ready { peer, blocks, .. } = &mut entry.get_mut().state else {
                return Release::Wait;
            };
            let peer = *peer;

            if let Some(block) = blocks.front() {
                if !self.last_released.is_parent_of(block) {
                    let parent = BlockKey {
                        slot: block.parent,
                        id: block.parent_id,
                    };
                    return Release::Mismatch(Mismatch { from, peer, parent });
                }
                if block.slot > last {
                    return Release::Wait;
                }
            }

            // A range without blocks is recorded too, because its peer may have lied that the slots were skipped.
            if self.released.back().is_none_or(|range| range.from != from) {
                self.released.push_back(ReleasedRange {
                    from,
                    end,
                    peer,
                    blocks: Vec::new(),
                });
            }

            let Some(block) = blocks.pop_front() else {
                entry.remove();
                self.accept_oldest(self.released.len().saturating_sub(RELEASED_MAX));
                continue;
            };

            let key = BlockKey {
                slot: block.slot,
                id: block.id,
            };
            self.last_released = Tip::at(&key);
            if let Some(range) = self.released.back_mut() {
                range.blocks.push(key);
            }
            return Release::Block(peer, block);
        }
        Release::Wait
    }

    /// Accepts the oldest released ranges as correct, and forgets them. Returns the peers that served blocks in them.
    fn accept_oldest(&mut self, count: usize) -> Vec<Pubkey> {
        let mut peers = Vec::new();
        for range in self.released.drain(..count) {
            if let Some(last) = range.blocks.last() {
                self.base = Tip::at(last);
                peers.push(range.peer);
            }
        }
        peers
    }

    /// Accepts the ranges that are fully released and rooted. Returns the peers that served blocks in them.
    pub(crate) fn set_root(&mut self, root: Slot) -> Vec<Pubkey> {
        let end = root.saturating_add(1).min(self.front());
        let count = self.released.iter().take_while(|range| range.end <= end).count();
        self.accept_oldest(count)
    }

    /// The first slot of the released chain that must be wrong if a block with this parent is right.
    pub(crate) fn first_conflicting_slot(&self, parent: &BlockKey) -> Slot {
        let blocks = || self.released.iter().flat_map(|range| &range.blocks);

        // If the parent is on our chain, the fork is at its child. Otherwise we got the parent's own slot wrong.
        let is_on_our_chain = self.base == Tip::at(parent) || blocks().any(|block| block == parent);
        if is_on_our_chain && let Some(child) = blocks().find(|block| block.slot > parent.slot) {
            return child.slot;
        }
        parent.slot
    }

    /// The peer that served the released range that contains `slot`.
    pub(crate) fn served_by(&self, slot: Slot) -> Option<Pubkey> {
        let range = self.released.iter().find(|range| range.contains(slot))?;
        Some(range.peer)
    }

    /// The empty ranges since the last released block: their first slot, and the peers that reported them as skipped.
    pub(crate) fn unconfirmed_skips(&self) -> Option<(Slot, Vec<Pubkey>)> {
        let newest_first = self.released.iter().rev();
        let empty: Vec<&ReleasedRange> = newest_first.take_while(|range| range.blocks.is_empty()).collect();
        let oldest = empty.last()?;
        Some((oldest.from, empty.iter().map(|range| range.peer).collect()))
    }

    /// The id of the request in flight that should bring the next block.
    pub(crate) fn blocking_request(&self) -> Option<u64> {
        let (_, first) = self.pending.first_key_value()?;
        match first.state {
            State::Requested(id) => Some(id),
            _ => None,
        }
    }

    /// Whether no range is pending.
    pub(crate) fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    /// Undoes the released range that contains `slot`, and all later ones, so that they are requested again. Returns
    /// the peer that served that range, or `None` if there is no such range.
    pub(crate) fn rewind(&mut self, slot: Slot) -> Option<Pubkey> {
        let index = self.released.iter().position(|range| range.contains(slot))?;
        let faulty_peer = self.released[index].peer;
        for range in self.released.drain(index..) {
            self.pending.insert(range.from, PendingRange::wanted(range.end));
        }
        let last_block = self.released.iter().rev().find_map(|range| range.blocks.last());
        self.last_released = last_block.map_or(self.base, Tip::at);

        // The other blocks from that peer are no more trustworthy.
        for range in self.pending.values_mut() {
            if matches!(range.state, State::Ready { peer, .. } if peer == faulty_peer) {
                range.state = State::Wanted;
            }
        }
        Some(faulty_peer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn slot(number: u64) -> Slot {
        Slot::new(number)
    }

    fn key(number: u8) -> Pubkey {
        Pubkey::new_from_array([number; 32])
    }

    /// Lets these peers claim in turn that all wanted slots were skipped.
    fn skip_all(ranges: &mut Ranges, peers: &[u8]) {
        for ((from, end), peer) in ranges.wanted().into_iter().zip(peers.iter().cycle()) {
            ranges.mark_requested(from, from.get());
            assert!(ranges.mark_checking(from, from.get(), end, 10));
            ranges.mark_ready(from, from.get(), key(*peer), Vec::new());
        }
        assert!(matches!(ranges.release(slot(u64::MAX)), Release::Wait));
    }

    #[test]
    fn planning_stops_at_the_target_the_limit_and_unknown_epochs() {
        let mut ranges = Ranges::default();
        ranges.restart(slot(10), None);
        ranges.plan(slot(1_000), slot(250), 32);
        assert_eq!(
            ranges.wanted(),
            [(slot(11), slot(111)), (slot(111), slot(211)), (slot(211), slot(250))]
        );
        ranges.plan(slot(1_000), slot(u64::MAX), 5);
        assert_eq!((ranges.wanted().len(), ranges.next), (5, slot(450)));
        ranges.truncate(slot(300));
        assert_eq!(
            (ranges.wanted().last(), ranges.next),
            (Some(&(slot(250), slot(301))), slot(301))
        );
        ranges.truncate(slot(0));
        assert_eq!(
            (ranges.wanted().len(), ranges.next, ranges.front()),
            (0, slot(11), slot(11))
        );
        ranges.plan(slot(20), slot(u64::MAX), 5);
        ranges.plan(slot(40), slot(u64::MAX), 5);
        assert_eq!(
            ranges.wanted(),
            [(slot(11), slot(21))],
            "a short range waits for the target to move"
        );
    }

    #[test]
    fn short_response_leaves_the_remaining_slots_wanted() {
        let mut ranges = Ranges::default();
        ranges.restart(slot(0), None);
        ranges.plan(slot(100), slot(1_000), 8);
        ranges.mark_requested(slot(1), 5);
        assert!(
            !ranges.mark_checking(slot(1), 4, slot(31), 7),
            "no range waits for that request"
        );
        assert_eq!(ranges.blocking_request(), Some(5));
        assert!(ranges.mark_checking(slot(1), 5, slot(31), 7));
        assert_eq!((ranges.wanted(), ranges.bytes()), (vec![(slot(31), slot(101))], 7));
        ranges.mark_failed(slot(1), 5);
        assert_eq!((ranges.wanted().len(), ranges.bytes()), (2, 0));
    }

    #[test]
    fn released_ranges_are_bounded_and_can_be_rewound() {
        let mut ranges = Ranges::default();
        ranges.restart(slot(0), None);
        for _ in 0..5 {
            ranges.plan(slot(1_000_000), slot(u64::MAX), RELEASED_MAX / 2);
            skip_all(&mut ranges, &[1, 2]);
        }
        assert_eq!(ranges.released.len(), RELEASED_MAX);
        let first = ranges.released[0].from;
        assert_eq!(ranges.served_by(first.saturating_sub(1)), None);
        assert_eq!(ranges.served_by(first), Some(key(1)));
        let (from, peers) = ranges.unconfirmed_skips().unwrap();
        assert_eq!((from, peers.len()), (first, RELEASED_MAX));
        assert_eq!(ranges.rewind(first.saturating_add(150)), Some(key(2)));
        assert_eq!(
            (ranges.front(), ranges.wanted().len()),
            (first.saturating_add(100), RELEASED_MAX - 1)
        );
        assert_eq!(ranges.rewind(slot(5)), None);
    }
}

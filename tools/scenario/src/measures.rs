//! What a failure cost, in figures that compare protocols.

use serde::Serialize;
use std::collections::BTreeMap;
use sundog_types::bounded::{BoundedMap, Evict};
use sundog_watch::{BlockKey, Note, What, Who};

/// The most blocks above the finalized one that are followed. When full, the lowest is left out of the figures.
const OPEN_MAX: usize = 16_384;
/// The most finalized blocks that are timed, the first ones. A scenario has fewer slots.
const TIMED_MAX: usize = 1 << 20;

/// What a run cost. Times are in milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Measures {
    /// From the moment that a block was complete until a node finalized it.
    pub finality_median_ms: Option<u64>,
    pub finality_max_ms: Option<u64>,
    /// Slots without a block on the finalized chain.
    pub skipped_slots: u64,
    /// Blocks that a node replayed, and that the finalized chain left out.
    pub rolled_back_blocks: u64,
    /// From the last change of faults until a newer block was finalized.
    pub recovery_ms: Option<u64>,
    /// For each finalized block: when it was complete, from the start of the run, and its time to finality.
    pub blocks: Vec<(u64, u64)>,
}

/// Collects [`Measures`] from the notes of a run.
pub(crate) struct Gauge {
    measures: Measures,
    /// Blocks that are not decided yet, each with its parent and when it was first seen.
    open: BoundedMap<BlockKey, (BlockKey, u64)>,
    /// The block that each node last voted for.
    voted: BTreeMap<Who, BlockKey>,
    finalized: u64,
    began: Option<u64>,
    now: u64,
    changed: Option<u64>,
}

impl Default for Gauge {
    fn default() -> Self {
        Self {
            measures: Measures::default(),
            open: BoundedMap::new(OPEN_MAX, Evict::Lowest),
            voted: BTreeMap::new(),
            finalized: 0,
            began: None,
            now: 0,
            changed: None,
        }
    }
}

impl Gauge {
    pub(crate) fn take(&mut self, note: &Note) {
        self.began.get_or_insert(note.at);
        self.now = note.at;
        match &note.what {
            What::Block { key, parent, .. } if key.0 > self.finalized => {
                self.open.get_or_insert_with(*key, || (*parent, note.at));
            }
            What::Vote(vote) if vote.voter == note.node => drop(self.voted.insert(note.node, vote.block)),
            What::State(state) if state.finalized > self.finalized => self.finalize(note.node, state.finalized),
            _ => {}
        }
    }

    /// Notes that a fault began or ended.
    pub(crate) const fn faults_changed(&mut self) {
        self.changed = Some(self.now);
        self.measures.recovery_ms = None;
    }

    fn chain(&self, tip: Option<BlockKey>) -> impl Iterator<Item = BlockKey> {
        let parent =
            |block: &BlockKey| self.open.get(block).map(|(parent, _)| *parent).filter(|parent| parent.0 < block.0);
        std::iter::successors(tip, parent).filter(|block| self.open.contains_key(block))
    }

    fn finalize(&mut self, node: Who, slot: u64) {
        // A state names only the slot. If that has two versions, the node's last vote tells which one it means.
        let by_vote = self.chain(self.voted.get(&node).copied()).find(|block| block.0 == slot);
        let Some(tip) = by_vote.or_else(|| self.open.keys().rfind(|block| block.0 == slot).copied()) else { return };
        let made: Vec<u64> = self.chain(Some(tip)).map(|block| self.open[&block].1).collect();
        let decided = self.open.keys().take_while(|block| block.0 <= slot).count();
        let measures = &mut self.measures;
        measures.rolled_back_blocks += (decided - made.len()) as u64;
        measures.skipped_slots += (slot - self.finalized).saturating_sub(made.len() as u64);
        let timed =
            made.iter().rev().map(|at| (at.saturating_sub(self.began.unwrap_or(*at)), self.now.saturating_sub(*at)));
        measures.blocks.extend(timed.take(TIMED_MAX - measures.blocks.len()));
        if let Some(changed) = self.changed.filter(|changed| made.first() >= Some(changed)) {
            measures.recovery_ms.get_or_insert(self.now.saturating_sub(changed));
        }
        self.open.keep_from(&BlockKey(slot + 1, 0));
        self.finalized = slot;
    }

    pub(crate) fn finish(self) -> Measures {
        let mut times: Vec<u64> = self.measures.blocks.iter().map(|(_, ms)| *ms).collect();
        times.sort_unstable();
        let finality_median_ms = times.get(times.len() / 2).copied();
        Measures { finality_median_ms, finality_max_ms: times.last().copied(), ..self.measures }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_watch::State;

    #[test]
    fn a_fork_counts_as_rolled_back_and_recovery_waits_for_a_block_made_after_the_fault() {
        let mut gauge = Gauge::default();
        let note = |at, what| Note { at, node: Who(1), what };
        let block = |slot, parent| What::Block {
            key: BlockKey(slot, 1),
            parent: BlockKey(parent, 1),
            transactions: 0,
            last: None,
        };
        let finalized = |finalized| What::State(State { finalized, ..State::default() });
        [(1_000, block(1, 0)), (1_100, block(2, 1)), (1_200, block(4, 1)), (1_250, finalized(0))]
            .into_iter()
            .for_each(|(at, what)| gauge.take(&note(at, what)));
        gauge.faults_changed();
        [(1_300, finalized(4)), (1_400, block(5, 4)), (1_410, finalized(5))]
            .into_iter()
            .for_each(|(at, what)| gauge.take(&note(at, what)));
        let expected = Measures {
            finality_median_ms: Some(100),
            finality_max_ms: Some(300),
            skipped_slots: 2,
            rolled_back_blocks: 1,
            recovery_ms: Some(160),
            blocks: vec![(0, 300), (200, 100), (400, 10)],
        };
        assert_eq!(gauge.finish(), expected);
    }
}

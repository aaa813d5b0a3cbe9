//! What a failure cost, in figures that compare protocols.

use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use sundog_reports::{
    queries::NodeId,
    telemetry::{BlockKey, Note, NoteKind},
};
use sundog_types::bounded::{BoundedMap, Evict};

/// The most blocks above the finalized one that are followed. When full, the lowest is left out of the figures.
const OPEN_MAX: usize = 16_384;
/// The most decided blocks that are counted, the first ones. A scenario has fewer slots.
const DECIDED_MAX: usize = 1 << 20;

/// Which blocks the [`Measures`] of a run cover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Period {
    /// Those that are finalized or rolled back when the scenario ends. Under Tower BFT that leaves out at least the last 32.
    Scenario,
    /// All blocks of the scenario: the run goes on until each is finalized or rolled back. The figures cover at least
    /// `min_ms`, so that they can be compared with those of a longer run.
    Decided { min_ms: u64 },
}

/// What a run cost. Times are in milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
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
    /// Blocks that were neither finalized nor rolled back when the run ended. They are in no other figure.
    pub undecided_blocks: u64,
    /// The figures cover the blocks made up to this time, from the start of the run. 0 if nothing was measured.
    pub period_ms: u64,
}

/// A block that was finalized or rolled back.
enum Decided {
    Finalized { finality_ms: u64, skipped_before: u64 },
    RolledBack,
}

/// Collects [`Measures`] from the notes of a run. Its times are milliseconds since the first note.
pub(crate) struct Gauge {
    /// Each with the time at which it was made.
    decided: Vec<(u64, Decided)>,
    /// Blocks that are not decided yet, each with its parent and when it was first seen.
    open: BoundedMap<BlockKey, (BlockKey, u64)>,
    /// Recent skipped slots for which no block was seen. A node that is cut off can still make one.
    empty: BoundedMap<u64, ()>,
    /// The block that each node last voted for.
    voted: BTreeMap<NodeId, BlockKey>,
    finalized: u64,
    /// When the newest finalized block was made.
    finalized_made: u64,
    began: Option<u64>,
    now: u64,
    changed: Option<u64>,
    recovery_ms: Option<u64>,
}

impl Default for Gauge {
    fn default() -> Self {
        Self {
            decided: Vec::new(),
            open: BoundedMap::new(OPEN_MAX, Evict::Lowest),
            empty: BoundedMap::new(OPEN_MAX, Evict::Lowest),
            voted: BTreeMap::new(),
            finalized: 0,
            finalized_made: 0,
            began: None,
            now: 0,
            changed: None,
            recovery_ms: None,
        }
    }
}

impl Gauge {
    pub(crate) fn take(&mut self, note: &Note) {
        let now = note.at.saturating_sub(*self.began.get_or_insert(note.at));
        self.now = now;
        match &note.what {
            NoteKind::Block { key, parent, .. } if key.0 > self.finalized => {
                self.open.get_or_insert_with(*key, || (*parent, now));
            }
            NoteKind::Block { key, .. } if self.empty.contains_key(&key.0) => {
                self.empty.remove(&key.0);
                self.decide(now, Decided::RolledBack);
            }
            NoteKind::Vote(vote) if vote.voter == note.node => drop(self.voted.insert(note.node, vote.block)),
            NoteKind::State(state) if state.finalized > self.finalized => self.finalize(note.node, state.finalized),
            _ => {}
        }
    }

    /// The time of the last note.
    pub(crate) const fn now(&self) -> u64 {
        self.now
    }

    /// Whether the finalized chain has passed this time, and no block made until then is still open.
    pub(crate) fn has_decided(&self, time: u64) -> bool {
        self.finalized_made >= time && self.open.values().all(|(_, made)| *made > time)
    }

    /// When the first finalized block from this time on was made.
    pub(crate) fn first_finalized_from(&self, time: u64) -> Option<u64> {
        let finalized = self
            .decided
            .iter()
            .filter(|(_, decided)| matches!(decided, Decided::Finalized { .. }));
        finalized.map(|(made, _)| *made).find(|made| *made >= time)
    }

    /// Notes that a fault began or ended.
    pub(crate) const fn faults_changed(&mut self) {
        self.changed = Some(self.now);
        self.recovery_ms = None;
    }

    fn chain(&self, tip: Option<BlockKey>) -> impl Iterator<Item = BlockKey> {
        let parent = |block: &BlockKey| {
            self.open
                .get(block)
                .map(|(parent, _)| *parent)
                .filter(|parent| parent.0 < block.0)
        };
        std::iter::successors(tip, parent).filter(|block| self.open.contains_key(block))
    }

    fn decide(&mut self, made: u64, decided: Decided) {
        if self.decided.len() < DECIDED_MAX {
            self.decided.push((made, decided));
        }
    }

    fn finalize(&mut self, node: NodeId, slot: u64) {
        // A state names only the slot. If that has two versions, the node's last vote tells which one it means.
        let by_vote = self.chain(self.voted.get(&node).copied()).find(|block| block.0 == slot);
        let Some(tip) = by_vote.or_else(|| self.open.keys().rfind(|block| block.0 == slot).copied()) else {
            return;
        };
        let chain: BTreeSet<BlockKey> = self.chain(Some(tip)).collect();
        let blocks: Vec<(BlockKey, u64)> = self
            .open
            .range(..BlockKey(slot + 1, 0))
            .map(|(block, (_, made))| (*block, *made))
            .collect();
        for empty in (self.finalized + 1..slot).rev().take(OPEN_MAX) {
            self.empty.insert(empty, ());
        }
        for (block, made) in blocks {
            self.empty.remove(&block.0);
            if chain.contains(&block) {
                let skipped_before = block.0 - self.finalized - 1;
                self.decide(
                    made,
                    Decided::Finalized {
                        finality_ms: self.now.saturating_sub(made),
                        skipped_before,
                    },
                );
                self.finalized = block.0;
                self.finalized_made = made;
            } else {
                self.decide(made, Decided::RolledBack);
            }
        }
        if let Some(changed) = self.changed.filter(|changed| self.finalized_made >= *changed) {
            self.recovery_ms.get_or_insert(self.now.saturating_sub(changed));
        }
        self.open.keep_from(&BlockKey(slot + 1, 0));
    }

    /// The figures for the blocks made up to this time.
    pub(crate) fn finish(self, period_ms: u64) -> Measures {
        let mut measures = Measures {
            recovery_ms: self.recovery_ms,
            period_ms,
            ..Measures::default()
        };
        for (made, decided) in self.decided.into_iter().filter(|(made, _)| *made <= period_ms) {
            match decided {
                Decided::Finalized {
                    finality_ms,
                    skipped_before,
                } => {
                    measures.blocks.push((made, finality_ms));
                    measures.skipped_slots += skipped_before;
                }
                Decided::RolledBack => measures.rolled_back_blocks += 1,
            }
        }
        measures.undecided_blocks = self.open.values().filter(|(_, made)| *made <= period_ms).count() as u64;
        let mut times: Vec<u64> = measures.blocks.iter().map(|(_, ms)| *ms).collect();
        times.sort_unstable();
        measures.finality_median_ms = times.get(times.len() / 2).copied();
        measures.finality_max_ms = times.last().copied();
        measures
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_reports::telemetry::State;

    fn block(slot: u64, parent: u64) -> NoteKind {
        NoteKind::Block {
            key: BlockKey(slot, 1),
            parent: BlockKey(parent, 1),
            transactions: 0,
            last: None,
        }
    }

    fn finalized(finalized: u64) -> NoteKind {
        NoteKind::State(State {
            finalized,
            ..State::default()
        })
    }

    fn take(gauge: &mut Gauge, notes: impl IntoIterator<Item = (u64, NoteKind)>) {
        notes.into_iter().for_each(|(at, what)| {
            gauge.take(&Note {
                at,
                node: NodeId(1),
                what,
            })
        });
    }

    #[test]
    fn a_fork_counts_as_rolled_back_and_recovery_waits_for_a_block_made_after_the_fault() {
        let mut gauge = Gauge::default();
        take(
            &mut gauge,
            [
                (1_000, block(1, 0)),
                (1_100, block(2, 1)),
                (1_200, block(4, 1)),
                (1_250, finalized(0)),
            ],
        );
        gauge.faults_changed();
        take(
            &mut gauge,
            [(1_300, finalized(4)), (1_400, block(5, 4)), (1_410, finalized(5))],
        );
        let expected = Measures {
            finality_median_ms: Some(100),
            finality_max_ms: Some(300),
            skipped_slots: 2,
            rolled_back_blocks: 1,
            recovery_ms: Some(160),
            blocks: vec![(0, 300), (200, 100), (400, 10)],
            undecided_blocks: 0,
            period_ms: 410,
        };
        assert_eq!(gauge.finish(410), expected);
    }

    #[test]
    fn a_block_made_in_a_slot_that_is_already_skipped_is_rolled_back_once() {
        let mut gauge = Gauge::default();
        take(&mut gauge, [(0, block(1, 0)), (10, block(4, 1)), (20, finalized(4))]);
        take(&mut gauge, [(30, block(2, 1)), (40, block(2, 1)), (50, block(4, 1))]);
        assert_eq!(gauge.finish(50).rolled_back_blocks, 1);
    }

    #[test]
    fn only_blocks_of_the_period_count_and_those_without_a_verdict_are_reported() {
        let measures = |period_ms| {
            let mut gauge = Gauge::default();
            take(
                &mut gauge,
                [
                    (0, block(1, 0)),
                    (10, block(4, 1)),
                    (20, finalized(4)),
                    (30, block(5, 4)),
                ],
            );
            let measures = gauge.finish(period_ms);
            (measures.blocks.len(), measures.skipped_slots, measures.undecided_blocks)
        };
        assert_eq!([9, 10, 30].map(measures), [(1, 0, 0), (2, 2, 0), (2, 2, 1)]);
    }
}

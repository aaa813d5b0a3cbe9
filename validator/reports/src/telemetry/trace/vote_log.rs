//! The blocks and votes that one node saw lately, in order, and how each vote reached it.

use crate::{
    queries::{
        NodeId,
        votes::{BlockVotes, Milestone, Reached, Route, SeenVote, VoteKind},
    },
    telemetry::BlockKey,
};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};
use sundog_types::{compact::CompactCollect, stakes::EpochStakes};

/// A copy of the log shares the full chunks, so it copies at most this many records.
const CHUNK_RECORDS: usize = 64;
/// Ten minutes of three validators, in 650 kB. The oldest chunk is evicted.
const CHUNKS_MAX: usize = 256;

/// Something that a node saw.
#[derive(Clone, Copy, Debug)]
pub enum Record {
    /// It froze a block.
    Block {
        key: BlockKey,
        parent: u64,
    },
    /// `voter` is a vote account or an identity. Alpenglow's votes name no bank hash.
    Vote {
        voter: NodeId,
        block: BlockKey,
        kind: VoteKind,
        route: Route,
    },
    Reached {
        slot: u64,
        milestone: Milestone,
    },
}

/// Records with their times, in milliseconds since the Unix epoch. It is cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct VoteLog {
    chunks: Arc<VecDeque<Arc<Chunk>>>,
    newest: Chunk,
}

type Chunk = Vec<(u64, Record)>;

impl VoteLog {
    /// Adds a record.
    pub fn push(&mut self, unix_ms: u64, record: Record) {
        self.newest.push((unix_ms, record));
        if self.newest.len() == CHUNK_RECORDS {
            let chunks = Arc::make_mut(&mut self.chunks);
            if chunks.len() == CHUNKS_MAX {
                chunks.pop_front();
            }
            chunks.push_back(Arc::new(std::mem::take(&mut self.newest)));
        }
    }

    fn records(&self) -> impl Iterator<Item = (u64, Record)> {
        self.chunks
            .iter()
            .flat_map(|chunk| chunk.iter())
            .chain(&self.newest)
            .copied()
    }

    /// When the newest block of `slot` was frozen, and the bank hashes of that block and its descendants.
    fn subtree(&self, slot: u64) -> Option<(u64, BTreeMap<u64, u32>)> {
        let mut found = None;
        for (at, record) in self.records() {
            let Record::Block {
                key: BlockKey(frozen, hash),
                parent,
            } = record
            else {
                continue;
            };
            if frozen == slot {
                found = Some((at, [(slot, hash)].into_iter().collect_map()));
            } else if let Some((_, blocks)) = &mut found
                && blocks.contains_key(&parent)
            {
                blocks.insert(frozen, hash);
            }
        }
        found
    }

    /// The votes on the block of `slot`, or `None` if that block is not in the log.
    #[must_use]
    pub fn votes_on(&self, slot: u64, stakes: &EpochStakes) -> Option<BlockVotes> {
        let (frozen_at, subtree) = self.subtree(slot)?;
        let voters = voters(stakes);
        let mut seen = BlockVotes {
            frozen_at,
            ..BlockVotes::default()
        };

        for (at, record) in self.records() {
            match record {
                Record::Vote {
                    voter,
                    block: BlockKey(voted, hash),
                    kind,
                    route,
                } => {
                    // A Tower vote also counts for the block's ancestors.
                    let counts = if kind == VoteKind::Tower {
                        subtree.get(&voted) == Some(&hash)
                    } else {
                        voted == slot
                    };
                    let Some(&(voter, stake_percent)) = voters.get(&voter).filter(|_| counts) else {
                        continue;
                    };
                    if !seen.votes.iter().any(|vote| vote.voter == voter && vote.kind == kind) {
                        seen.votes.push(SeenVote {
                            at,
                            voter,
                            stake_percent,
                            slot: voted,
                            kind,
                            route,
                        });
                    }
                }
                Record::Reached { slot, milestone } if subtree.contains_key(&slot) => {
                    if seen.milestones.iter().all(|reached| reached.milestone != milestone) {
                        seen.milestones.push(Reached {
                            at,
                            milestone,
                            slot,
                            votes: seen.votes.len(),
                        });
                    }
                }
                Record::Reached {
                    slot: other,
                    milestone: Milestone::Confirmed,
                } if other > slot => {
                    seen.overtaken_at.get_or_insert(at);
                }
                Record::Reached { .. } | Record::Block { .. } => {}
            }
        }
        Some(seen)
    }
}

/// Each validator and its percentage of the stake, by vote account and by identity.
fn voters(stakes: &EpochStakes) -> BTreeMap<NodeId, (NodeId, f64)> {
    let total = stakes.total().max(1) as f64;
    let mut voters = BTreeMap::new();
    for (account, vote) in &stakes.by_vote_account {
        let voter = (
            NodeId::of(&vote.node),
            100.0 * stakes.of_vote_account(account) as f64 / total,
        );
        voters.extend([(NodeId::of(account), voter), (voter.0, voter)]);
    }
    voters
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block(slot: u64, parent: u64) -> Record {
        Record::Block {
            key: BlockKey(slot, 1),
            parent,
        }
    }

    #[test]
    fn a_full_log_evicts_its_oldest_records_but_not_from_a_copy() {
        let mut log = VoteLog::default();
        (1..=100).for_each(|slot| log.push(0, block(slot, slot - 1)));
        let copy = log.clone();
        (101..=2 * (CHUNKS_MAX * CHUNK_RECORDS) as u64).for_each(|slot| log.push(0, block(slot, slot - 1)));
        assert_eq!(
            (log.records().count(), copy.records().count()),
            (CHUNKS_MAX * CHUNK_RECORDS, 100)
        );
        assert!(log.subtree(1).is_none() && copy.subtree(1).is_some());
    }

    #[test]
    fn a_descendant_confirms_a_block_and_another_fork_does_not() {
        let mut log = VoteLog::default();
        let confirmed = Record::Reached {
            slot: 4,
            milestone: Milestone::Confirmed,
        };
        [block(2, 1), block(3, 1), block(4, 2), confirmed]
            .into_iter()
            .for_each(|record| log.push(7, record));
        let [won, lost] = [2, 3].map(|slot| log.votes_on(slot, &EpochStakes::default()).unwrap());
        assert_eq!((won.milestones[0].slot, won.overtaken_at), (4, None));
        assert_eq!((lost.milestones.len(), lost.overtaken_at), (0, Some(7)));
    }
}

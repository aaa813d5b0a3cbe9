//! The newest notes, which readers fetch at their own pace.

use crate::{
    queries::NodeId,
    telemetry::{BlockKey, Member, Note, NoteKind, event::Event},
};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use sundog_faults::status::Network;
use sundog_types::bounded::{BoundedMap, Evict};

/// The most notes in an answer, about half a megabyte.
const BATCH_MAX: usize = 4_096;
/// Blocks and votes that are known again if another node notes them too. The oldest go first, and are then kept twice.
const SHARED_MAX: usize = 8_192;
/// Leaders are noted up to three groups ahead, so that many evicted notes may still name the leaders of the oldest slots.
const OLDEST_LEADERS_MAX: usize = 3;

/// What notes are about.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct About {
    pub title: String,
    /// When the journal began. If that changes, a reader's notes are of another run.
    pub began: u64,
    pub members: Vec<Member>,
    /// Whether whoever serves the notes also takes orders.
    pub acts: bool,
    /// Whether the notes are a console's, whose commands cannot start or stop a node.
    #[serde(default)]
    pub engine_owns_processes: bool,
}

/// Some notes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Batch {
    pub about: About,
    /// In the order of time for each node.
    pub notes: Vec<Note>,
    /// The number of the next note.
    pub next: u64,
    /// Whether that one is there already.
    pub more: bool,
}

/// The newest notes. When it is full, the oldest go.
pub struct Journal {
    pub about: About,
    capacity: usize,
    notes: VecDeque<Note>,
    /// The number of the oldest note.
    first: u64,
    network: Network,
    /// The faults as they were at the oldest note.
    oldest_network: Option<Note>,
    /// The last evicted notes about leaders.
    oldest_leaders: VecDeque<Note>,
    shared: BoundedMap<(BlockKey, Option<NodeId>), u64>,
}

impl Journal {
    /// An empty journal. Its numbers begin at the time in microseconds, so they go on rising after a restart.
    #[must_use]
    pub fn new(about: About, capacity: usize) -> Self {
        let (notes, network, oldest_network) = Default::default();
        let (first, shared) = (
            about.began.saturating_mul(1_000),
            BoundedMap::new(SHARED_MAX, Evict::Lowest),
        );
        Self {
            about,
            capacity,
            notes,
            first,
            network,
            oldest_network,
            oldest_leaders: VecDeque::new(),
            shared,
        }
    }

    /// Adds a note.
    pub fn push(&mut self, note: Note) {
        if self.notes.len() >= self.capacity
            && let Some(gone) = self.notes.pop_front()
        {
            self.first += 1;
            match gone.what {
                NoteKind::Network(_) => self.oldest_network = Some(gone),
                NoteKind::Leaders { .. } => {
                    if self.oldest_leaders.len() == OLDEST_LEADERS_MAX {
                        self.oldest_leaders.pop_front();
                    }
                    self.oldest_leaders.push_back(gone);
                }
                _ => {}
            }
        }
        self.notes.push_back(note);
    }

    /// Adds a note of one node among several. What all of them see is kept once: leaders, blocks, and a vote's arrival.
    pub fn merge(&mut self, note: Note) {
        let key = match &note.what {
            NoteKind::Leaders { from, .. } => (BlockKey(*from, 0), Some(NodeId::ALL)),
            NoteKind::Block { key, .. } => (*key, None),
            NoteKind::Vote(vote) if vote.voter != note.node => (vote.block, Some(vote.voter)),
            _ => return self.push(note),
        };
        // Nodes are not heard in the order of time, and a block must be there before any vote for it.
        if self.shared.get(&key).is_none_or(|at| key.1.is_none() && note.at < *at) {
            self.shared.insert(key, note.at);
            self.push(note);
        }
    }

    /// Adds an event that is about no single node.
    pub fn event(&mut self, at: u64, words: String) {
        self.push(Note {
            at,
            node: NodeId::ALL,
            what: NoteKind::Event(Event::plain(words)),
        });
    }

    /// Notes the faults, if they have changed.
    pub fn set_network(&mut self, at: u64, network: Network) {
        if network != self.network {
            network
                .changes(&self.network)
                .into_iter()
                .for_each(|words| self.event(at, words));
            self.push(Note {
                at,
                node: NodeId::ALL,
                what: NoteKind::Network(Box::new(network.clone())),
            });
            self.network = network;
        }
    }

    /// The notes from this number on, as far as they are kept. A number that was never given out is of another run.
    #[must_use]
    pub fn since(&self, next: u64) -> Batch {
        let known = next
            .checked_sub(self.first)
            .filter(|known| *known <= self.notes.len() as u64);
        let from = known.unwrap_or_default() as usize;
        let to = self.notes.len().min(from + BATCH_MAX);
        let mut notes = if known.is_none() {
            self.still_in_force()
        } else {
            Vec::new()
        };
        notes.extend(self.notes.range(from..to).cloned());
        Batch {
            about: self.about.clone(),
            notes,
            next: self.first + to as u64,
            more: to < self.notes.len(),
        }
    }

    /// All that is kept.
    #[must_use]
    pub fn into_batch(self) -> Batch {
        let next = self.first + self.notes.len() as u64;
        let mut notes = self.still_in_force();
        notes.extend(self.notes);
        Batch {
            about: self.about,
            notes,
            next,
            more: false,
        }
    }

    /// The evicted notes that a reader needs to understand the oldest ones.
    fn still_in_force(&self) -> Vec<Note> {
        self.oldest_network
            .iter()
            .chain(&self.oldest_leaders)
            .cloned()
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::telemetry::Vote;

    fn journal(capacity: usize) -> Journal {
        Journal::new(
            About {
                began: 5,
                ..About::default()
            },
            capacity,
        )
    }

    fn times(batch: &Batch) -> Vec<u64> {
        batch.notes.iter().map(|note| note.at).collect()
    }

    #[test]
    fn a_reader_gets_each_note_once_in_batches() {
        let mut journal = journal(2 * BATCH_MAX);
        (0..=BATCH_MAX as u64).for_each(|at| journal.event(at, String::new()));
        let first = journal.since(0);
        assert_eq!((first.notes.len(), first.more), (BATCH_MAX, true));
        let second = journal.since(first.next);
        assert_eq!((times(&second), second.more), (vec![BATCH_MAX as u64], false));
        assert_eq!(journal.since(second.next).notes, []);
        assert_eq!(journal.since(u64::MAX), first);
    }

    #[test]
    fn a_full_journal_forgets_the_oldest_notes_but_not_a_fault_that_lasts() {
        let mut journal = journal(3);
        journal.set_network(
            1,
            Network {
                down: vec![2],
                ..Network::default()
            },
        );
        (2..10).for_each(|at| journal.event(at, String::new()));
        let batch = journal.since(0);
        assert_eq!(times(&batch), [1, 7, 8, 9]);
        assert!(matches!(&batch.notes[0].what, NoteKind::Network(network) if network.down == [2]));
        assert_eq!(journal.into_batch(), batch);
    }

    #[test]
    fn a_full_journal_keeps_the_leaders_of_its_oldest_slots() {
        let mut journal = journal(1);
        for at in 1..=5 {
            journal.push(Note {
                at,
                node: NodeId(1),
                what: NoteKind::Leaders {
                    from: at,
                    leaders: Vec::new(),
                },
            });
        }
        journal.event(6, String::new());
        assert_eq!(times(&journal.since(0)), [3, 4, 5, 6]);
    }

    #[test]
    fn of_a_vote_its_casting_and_one_arrival_are_kept() {
        let mut journal = journal(4);
        for slot in 0..2 * SHARED_MAX as u64 {
            let vote = Vote {
                voter: NodeId(2),
                block: BlockKey(slot, 1),
                ..Vote::default()
            };
            (1..=4).for_each(|node| {
                journal.merge(Note {
                    at: node,
                    node: NodeId(node),
                    what: NoteKind::Vote(vote.clone()),
                })
            });
        }
        assert_eq!(
            (times(&journal.since(0)), journal.shared.len()),
            (vec![1, 2, 1, 2], SHARED_MAX)
        );
    }

    #[test]
    fn a_block_is_noted_again_if_another_node_had_it_sooner() {
        let mut journal = journal(4);
        let block = NoteKind::Block {
            key: BlockKey(2, 1),
            parent: BlockKey(1, 1),
            transactions: 0,
            last: None,
        };
        [7, 9, 5, 6].into_iter().for_each(|at| {
            journal.merge(Note {
                at,
                node: NodeId(at),
                what: block.clone(),
            })
        });
        assert_eq!(times(&journal.since(0)), [7, 5]);
    }
}

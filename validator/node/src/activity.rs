//! What `sundog trace` needs and the ledger lacks: the votes that arrived, and the transactions that were forwarded.
//!
//! It is read from the node's events, and decides nothing. Every view holds a copy, which shares nearly all its memory.

use crate::{
    block_work::{is_produced, ticks_and_hashes},
    event::Event,
    job::Done,
};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};
use sundog_gossip::machine::message_log::MessageLog;
use sundog_ledger::FrozenBlock;
use sundog_reports::{
    queries::{
        NodeId,
        votes::{Milestone, Route, VoteKind},
    },
    telemetry::{
        BlockKey,
        trace::{Record, VoteLog},
    },
};
use sundog_types::{
    Now, Pubkey, Slot, alpenglow,
    metrics::Family,
    vote::{VoteOnWire, is_simple_vote, parse_vote},
};

/// Three minutes of forwarding to two leaders in every slot. The oldest row is evicted.
const FORWARDS_MAX: usize = 1_024;
/// Dead slots whose reasons are kept: minutes of a leader that spoils every block. The lowest slot is evicted.
const DEAD_SLOTS_MAX: usize = 256;

/// The transactions that a node sent to one leader during one slot, retries included.
#[derive(Clone, Copy, Debug)]
pub struct Forwards {
    /// When the first of them left, in milliseconds since the Unix epoch.
    pub at: u64,
    pub slot: Slot,
    pub to: Pubkey,
    pub transactions: u64,
}

mod counters {
    sundog_types::metrics! {
        /// Totals since the node started.
        pub struct Counters {
            /// Transactions forwarded to upcoming leaders, counted once for each leader and attempt
            gulfstream_forwarded { forwarded }
            /// Proof of History hashes in complete blocks, by whether this node recorded or verified them
            poh_hashes by role {
                hashes_recorded = recorded,
                hashes_verified = verified,
            }
            /// Proof of History ticks in complete blocks
            poh_ticks { ticks }
        }
    }
}

/// A node's recent votes, forwards and gossip messages.
#[derive(Clone, Default)]
pub struct Activity {
    votes: VoteLog,
    dead_slots: Arc<BTreeMap<Slot, String>>,
    forwards: Arc<VecDeque<Forwards>>,
    /// How many of the newest entries of `forwards` are for the current slot. They are logged when it ends.
    open_rows: usize,
    counters: counters::Counters,
    pub(crate) gossip: MessageLog,
    /// Whether the current input is a vote from gossip.
    is_gossip_input: bool,
}

impl Activity {
    /// The blocks and votes that the node saw.
    #[must_use]
    pub const fn votes(&self) -> &VoteLog {
        &self.votes
    }

    /// The recent forwards, oldest first.
    #[must_use]
    pub fn forwards(&self) -> &VecDeque<Forwards> {
        &self.forwards
    }

    /// The recent dead slots, each with the reason why replay rejected its block.
    #[must_use]
    pub fn dead_slots(&self) -> &BTreeMap<Slot, String> {
        &self.dead_slots
    }

    /// How many transactions were forwarded since the node started.
    #[must_use]
    pub const fn forwarded(&self) -> u64 {
        self.counters.forwarded
    }

    /// The gossip messages that arrived lately.
    #[must_use]
    pub const fn gossip(&self) -> &MessageLog {
        &self.gossip
    }

    /// The counters, as metrics.
    #[must_use]
    pub fn families(&self) -> Vec<Family> {
        self.counters.families()
    }

    /// Notes where the next votes come from. `done` is the input, if that is the result of a job.
    pub(crate) fn begin_input(&mut self, done: Option<&Done>) {
        self.is_gossip_input = done.is_some_and(is_gossip_vote);
    }

    #[inline(never)]
    pub(crate) fn record_event(&mut self, at: u64, event: &Event) {
        let reached = |slot: &Slot, milestone| Record::Reached {
            slot: slot.get(),
            milestone,
        };
        let record = match event {
            Event::BlockComplete { block, .. } => return self.record_block(at, block),
            Event::Dead { slot, why } => return self.record_dead(*slot, why),
            Event::Voted { vote, .. } => tower_vote(vote, Route::Own),
            Event::VoteSeen { vote, .. } if self.is_gossip_input => tower_vote(vote, Route::Gossip),
            Event::VoteSeen { vote, .. } => tower_vote(vote, Route::Direct),
            Event::Ballot { voter, vote, mine } => ballot(voter, *vote, if *mine { Route::Own } else { Route::Direct }),
            Event::Confirmed { slot } => reached(slot, Milestone::Confirmed),
            Event::Rooted { slot } => reached(slot, Milestone::Rooted),
            Event::Finalized { slot } => reached(slot, Milestone::Finalized),
            Event::Certified { block, fast: true } => reached(&block.slot, Milestone::FastCertificate),
            Event::Certified { block, fast: false } => reached(&block.slot, Milestone::SlowCertificate),
            _ => return,
        };
        self.votes.push(at, record);
    }

    fn record_dead(&mut self, slot: Slot, why: &str) {
        let dead_slots = Arc::make_mut(&mut self.dead_slots);
        dead_slots.entry(slot).or_insert_with(|| why.to_owned());
        if dead_slots.len() > DEAD_SLOTS_MAX {
            dead_slots.pop_first();
        }
    }

    fn record_block(&mut self, at: u64, block: &FrozenBlock) {
        // Repair can replace a dead block with a valid duplicate.
        if self.dead_slots.contains_key(&block.slot) {
            Arc::make_mut(&mut self.dead_slots).remove(&block.slot);
        }

        let key = (block.slot, block.meta.bank_hash).into();
        self.votes.push(
            at,
            Record::Block {
                key,
                parent: block.meta.parent.get(),
            },
        );
        for executed in &block.transactions {
            if is_simple_vote(&executed.transaction)
                && executed.meta.status.is_ok()
                && let Some(vote) = parse_vote(&executed.transaction)
            {
                self.votes.push(at, tower_vote(&vote.voted, Route::Block));
            }
        }

        let (ticks, hashes) = ticks_and_hashes(block);
        self.counters.ticks += ticks;
        if is_produced(block) {
            self.counters.hashes_recorded += hashes;
        } else {
            self.counters.hashes_verified += hashes;
        }
    }

    #[inline(never)]
    pub(crate) fn record_forward(&mut self, now: Now, slot: Slot, to: Pubkey, transactions: u64) {
        self.counters.forwarded += transactions;
        self.log_forwards(slot);

        let rows = Arc::make_mut(&mut self.forwards);
        if let Some(row) = rows.iter_mut().rev().take(self.open_rows).find(|row| row.to == to) {
            row.transactions += transactions;
            return;
        }
        if rows.len() == FORWARDS_MAX {
            rows.pop_front();
        }
        rows.push_back(Forwards {
            at: now.unix_ms,
            slot,
            to,
            transactions,
        });
        self.open_rows += 1;
    }

    /// Logs one line for each leader once the clock has left the slot, so that load cannot flood the log.
    pub(crate) fn log_forwards(&mut self, clock: Slot) {
        if self.forwards.back().is_some_and(|row| row.slot != clock) {
            let open_rows = std::mem::take(&mut self.open_rows);
            for row in self.forwards.iter().rev().take(open_rows) {
                tracing::info!(slot = %row.slot, leader = %row.to, txs = row.transactions, "gulf stream forwarded");
            }
        }
    }
}

fn is_gossip_vote(done: &Done) -> bool {
    match done {
        Done::Numbered(_, done) => is_gossip_vote(done),
        done => matches!(done, Done::Vote(_)),
    }
}

fn tower_vote(vote: &VoteOnWire, route: Route) -> Record {
    let block = (Slot::new(vote.last_slot().unwrap_or_default()), vote.hash).into();
    Record::Vote {
        voter: NodeId::of(&vote.vote_account),
        block,
        kind: VoteKind::Tower,
        route,
    }
}

fn ballot(voter: &Pubkey, vote: alpenglow::Vote, route: Route) -> Record {
    let kind = match vote {
        alpenglow::Vote::Notarize(_) => VoteKind::Notarize,
        alpenglow::Vote::NotarizeFallback(_) => VoteKind::NotarizeFallback,
        alpenglow::Vote::Finalize(_) => VoteKind::Finalize,
        alpenglow::Vote::Skip(_) | alpenglow::Vote::SkipFallback(_) => VoteKind::Skip,
    };
    Record::Vote {
        voter: NodeId::of(voter),
        block: BlockKey(vote.slot().get(), 0),
        kind,
        route,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forwards_are_summed_by_slot_and_leader_and_the_oldest_are_evicted() {
        let mut activity = Activity::default();
        for slot in (0..FORWARDS_MAX as u64).map(Slot::new) {
            for leader in [1, 2, 1, 2] {
                activity.record_forward(Now::default(), slot, [leader; 32].into(), 3);
            }
        }
        assert_eq!(
            (activity.forwards.len(), activity.forwarded()),
            (FORWARDS_MAX, 12 * FORWARDS_MAX as u64)
        );
        assert!(
            activity
                .forwards
                .iter()
                .all(|row| row.transactions == 6 && row.slot.get() >= FORWARDS_MAX as u64 / 2)
        );
    }

    #[test]
    fn the_reasons_of_the_lowest_dead_slots_are_evicted() {
        let mut activity = Activity::default();
        for slot in (0..=DEAD_SLOTS_MAX as u64).map(Slot::new) {
            activity.record_event(
                0,
                &Event::Dead {
                    slot,
                    why: "a bad tick".to_owned(),
                },
            );
        }
        assert_eq!(
            (activity.dead_slots.len(), activity.dead_slots.get(&Slot::ZERO)),
            (DEAD_SLOTS_MAX, None)
        );
    }
}

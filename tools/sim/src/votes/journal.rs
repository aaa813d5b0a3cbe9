//! Records a run of consensus alone, so that the dashboard can play it back. Recording never changes the run.

use super::{chain::CastVote, chain::Chain, host::Host, plan::ByzantineBehavior, plan::Plan};
use crate::{cuts::Cuts, tree::BlockId};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use sundog_faults::status::Network;
use sundog_node::VoteObserver;
use sundog_reports::{
    queries::NodeId,
    telemetry::{Journal, LEADERS_AT_ONCE, Member, NoteKind, State, Totals, Vote, event::Event},
};
use sundog_tower::Effect;
use sundog_types::{Now, Slot};

pub(super) struct JournalWriter {
    journal: Journal,
    observers: Vec<Observer>,
    total_stake: u64,
}

/// Follows one host.
struct Observer {
    /// Writes the host's notes for the journal.
    vote_observer: VoteObserver,
    confirmed: BlockId,
    finalized: Slot,
}

impl JournalWriter {
    pub(super) fn new(seed: u64, now: Now, plan: &Plan, keys: &[Keypair], total_stake: u64) -> Self {
        let mut members = Vec::new();
        let mut observers = Vec::new();
        for (host, &validator) in plan.hosts.iter().enumerate() {
            // Two instances of a validator have one identity, and its stake must count only once.
            let stake = if host == validator {
                plan.validators[validator].stake
            } else {
                0
            };
            members.push(Member {
                id: node_id(host),
                ..Member::new(&keys[validator].pubkey(), stake).numbered(host)
            });
            observers.push(Observer {
                vote_observer: VoteObserver::new(node_id(host)),
                confirmed: 0,
                finalized: Slot::ZERO,
            });
        }

        let mut writer = Self {
            journal: crate::journal::start(seed, now.unix_ms, members),
            observers,
            total_stake,
        };
        for (host, &validator) in plan.hosts.iter().enumerate() {
            let text = match plan.validators[validator].behavior {
                Some(ByzantineBehavior::Twin) => "is Byzantine: one of two instances with the same identity",
                Some(ByzantineBehavior::Free) => "is Byzantine: it votes on every fork",
                None => continue,
            };
            writer.record(now, host, |vote_observer| {
                vote_observer.note(NoteKind::Event(Event::plain(text)))
            });
        }
        writer
    }

    /// Records which links are cut and which hosts are down.
    pub(super) fn record_network(&mut self, now: Now, hosts: &[Host], cuts: &Cuts) {
        let down = (0..hosts.len()).filter(|host| hosts[*host].machine.is_none()).collect();
        self.journal.set_network(
            now.unix_ms,
            Network {
                down,
                ..cuts.shown(hosts.len())
            },
        );
    }

    /// Records the current batch of the leader schedule and the next one.
    pub(super) fn record_leaders(&mut self, now: Now, slot: u64, plan: &Plan) {
        let batch_start = slot - slot % LEADERS_AT_ONCE;
        for from in [batch_start, batch_start + LEADERS_AT_ONCE] {
            let leaders = (from..from + LEADERS_AT_ONCE)
                .map(|slot| node_id(plan.leader(slot)))
                .collect();
            self.record(now, 0, |vote_observer| {
                vote_observer.note(NoteKind::Leaders { from, leaders })
            });
        }
    }

    /// Records how far each running host has come at the start of slot `clock`.
    pub(super) fn record_progress(&mut self, now: Now, clock: u64, hosts: &[Host], chain: &Chain) {
        for (index, host) in hosts.iter().enumerate() {
            let Some(consensus) = &host.machine else { continue };
            let observer = &self.observers[index];

            let tip = consensus.reset_block().0.get();
            let confirmed = chain[observer.confirmed].slot.get();
            let state = State {
                clock,
                tip,
                confirmed,
                finalized: observer.finalized.get(),
                ..State::default()
            };
            let totals = Totals {
                blocks: chain.line(observer.confirmed).count() as u64,
                ..Totals::default()
            };
            self.record(now, index, |vote_observer| {
                vote_observer.reached(state, totals, consensus.decision())
            });
        }
    }

    pub(super) fn record_block(&mut self, now: Now, block: BlockId, chain: &Chain) {
        let key = chain.key(block);
        let parent = chain.key(chain[block].parent);

        self.record(now, chain[block].notes.leader, |vote_observer| {
            vote_observer.note(NoteKind::Block {
                key: key.into(),
                parent: parent.into(),
                transactions: 0,
                last: None,
            });
            vote_observer.made(key.0, parent.0);
            if chain.versions(key.0).count() > 1 {
                vote_observer.note(NoteKind::Event(Event::plain(format!(
                    "produced a duplicate block in slot {}",
                    key.0
                ))));
            }
        });
    }

    /// Records a vote that the host at `index` has cast or received.
    pub(super) fn record_vote(&mut self, now: Now, index: usize, host: &Host, cast_vote: &CastVote) {
        let total = self.total_stake;
        self.record(now, index, |vote_observer| match &host.machine {
            Some(consensus) if host.validator == cast_vote.voter => {
                vote_observer.voted(&cast_vote.vote, consensus.fork_choice(), total)
            }
            _ => vote_observer.note(NoteKind::Vote(Vote::new(node_id(cast_vote.voter), &cast_vote.vote))),
        });
    }

    /// Tracks a host's commitment levels for [`Self::record_progress`].
    pub(super) fn record_effect(&mut self, host: usize, effect: &Effect, chain: &Chain) {
        let observer = &mut self.observers[host];
        match effect {
            Effect::Confirmed { slot, hash } if *slot > chain[observer.confirmed].slot => {
                observer.confirmed = chain.find((*slot, *hash)).unwrap_or(observer.confirmed);
            }
            Effect::Finalized { slot } => observer.finalized = *slot,
            _ => {}
        }
    }

    /// All notes of the run, ending with the `broken` rule if there is one.
    pub(super) fn end(self, now: Now, broken: Option<String>) -> sundog_reports::telemetry::Batch {
        crate::journal::end(self.journal, now.unix_ms, broken)
    }

    /// Lets a host's vote observer write notes, and moves them to the journal.
    fn record(&mut self, now: Now, host: usize, write: impl FnOnce(&mut VoteObserver)) {
        let vote_observer = &mut self.observers[host].vote_observer;
        vote_observer.at = now.unix_ms;
        write(vote_observer);
        for note in vote_observer.notes.drain(..) {
            self.journal.merge(note);
        }
    }
}

/// A host's id in the journal. Its identity would not do, because two instances of a validator share one.
const fn node_id(host: usize) -> NodeId {
    NodeId(host as u64 + 1)
}

//! Turns a node's effects into telemetry notes. The driver runs it next to the node, which does not depend on it.

use super::{Effect, Event, View, VoteObserver};
use crate::block_work::is_produced;
use solana_transaction_error::TransactionError;
use std::sync::Arc;
use sundog_cheats::Timeline;
use sundog_gulfstream::{Mark, Step};
use sundog_ledger::FrozenBlock;
use sundog_reports::{
    queries::{NodeId, failures::FailureKind},
    telemetry::{Cause, Failure, LEADERS_AT_ONCE, Member, Note, NoteKind, State, Totals, Vote, event::Code},
};
use sundog_types::{
    Hash, Pubkey, Slot, alpenglow,
    bounded::{BoundedMap, Evict},
    compact::{CompactCollect, CompactSort},
    executed::ExecutedTransaction,
    health::{Health, Leaderless},
    schedule::LEADER_WINDOW_SLOTS,
    vote::is_simple_vote,
};

/// How many of the newest blocks have their bank hashes kept. An older parent is named by its slot alone.
const HASHES_MAX: usize = 256;
/// Only the last this many failures are taken from one block or view, so that a flood does not slow the node.
const FAILURES_MAX: usize = 16;
/// How often gossip is noted, in milliseconds.
const GOSSIP_EVERY_MS: u64 = 2_000;
/// The most events that wait for replay to reach their slot. Further ones are noted at once.
const EARLY_EVENTS_MAX: usize = 256;
/// How long they wait at most, in milliseconds, since a halted node never gets there.
const EARLY_EVENT_WAIT_MS: u64 = 20_000;

/// Turns a node's effects into notes.
pub struct Observer {
    vote_observer: VoteObserver,
    view: Option<Arc<View>>,
    hashes: BoundedMap<Slot, Hash>,
    /// The first slot whose leader is not noted.
    leaders_end: u64,
    /// When gossip was last noted, in milliseconds since the Unix epoch.
    gossip_at: u64,
    /// Events whose slots have no known number yet, and when they happened.
    early_events: Vec<(u64, Event)>,
}

impl Observer {
    /// An observer of the node with this identity.
    #[must_use]
    pub fn new(identity: &Pubkey) -> Self {
        Self {
            vote_observer: VoteObserver::new(NodeId::of(identity)),
            view: None,
            hashes: BoundedMap::new(HASHES_MAX, Evict::Lowest),
            leaders_end: 0,
            gossip_at: 0,
            early_events: Vec::new(),
        }
    }

    /// The notes about an effect. Most effects have none.
    pub fn see(&mut self, unix_ms: u64, effect: &Effect) -> impl Iterator<Item = Note> {
        self.vote_observer.at = unix_ms;
        match effect {
            Effect::Publish(view) => self.published(view),
            Effect::Event(event) => self.event(event),
            _ => {}
        }
        self.vote_observer.notes.drain(..)
    }

    /// The transactions that failed in an effect's block, or that the node has dropped since its last view.
    #[must_use]
    pub fn failures(unix_ms: u64, effect: &Effect) -> Vec<Failure> {
        let mut failures: Vec<Failure> = match effect {
            Effect::Event(Event::BlockComplete { block, .. }) => {
                let failed = |executed: &ExecutedTransaction| {
                    let error = executed.meta.status.as_ref().err()?;
                    if is_simple_vote(&executed.transaction) {
                        return None;
                    }
                    Some(Failure {
                        at: unix_ms,
                        signature: executed.transaction.signatures[0],
                        kind: FailureKind::Failed,
                        slot: Some(block.slot.get()),
                        why: error_text(error),
                        is_expiry: false,
                        simulated: None,
                    })
                };
                block
                    .transactions
                    .iter()
                    .rev()
                    .filter_map(failed)
                    .take(FAILURES_MAX)
                    .collect()
            }
            Effect::Publish(view) => {
                let dropped = |mark: &Mark| {
                    let signature = *mark.lost()?;
                    let why = match &mark.step {
                        Step::Rejected(_, why) => why.to_string(),
                        Step::Dropped(why) => why.words().to_owned(),
                        _ => return None,
                    };
                    Some(Failure {
                        is_expiry: mark.is_expiry(),
                        ..Failure::dropped(unix_ms, signature, why)
                    })
                };
                view.marks.iter().rev().filter_map(dropped).take(FAILURES_MAX).collect()
            }
            _ => Vec::new(),
        };
        // They were collected newest first, so that the limit keeps the last ones.
        failures.reverse();
        failures
    }

    fn published(&mut self, view: &Arc<View>) {
        if view.confirmed.cheats().timeline().is_some() {
            self.vote_observer.timeline = view.timeline();
        }

        // The slot of a complete block is over, even if this node's clock is a moment behind its leader's.
        let tip = view.processed.slot().get();
        let clock = view.clock_slot.get().max(tip + 1);
        self.note_leaders(view, clock);

        let state = State {
            clock,
            tip,
            confirmed: view.confirmed.slot().get(),
            finalized: view.finalized.slot().get(),
            holds: view.holds.clone(),
            trouble: problem(view).map(str::to_owned),
            paused_at: self.vote_observer.timeline.paused_at(),
        };
        let slot_time = view.confirmed.slot_time(view.confirmed.slot()).duration;
        let totals = Totals {
            blocks: view.confirmed.block_height(),
            transactions: view.confirmed.transaction_count(),
            slot_ms: if view.confirmed.is_instant() {
                0
            } else {
                slot_time.as_millis() as u64
            },
        };
        let decision = view.vote_view.tower().and_then(|tower| tower.decision.as_ref());
        self.vote_observer.reached(state, totals, decision);

        if self.vote_observer.at.abs_diff(self.gossip_at) >= GOSSIP_EVERY_MS {
            self.gossip_at = self.vote_observer.at;
            self.note_gossip(view);
        }

        // Note only the Alpenglow rounds that have changed since the previous view, oldest first.
        let noted = self.view.as_ref().map_or(&[][..], |before| before.rounds());
        for round in view.rounds().iter().rev().filter(|round| !noted.contains(round)) {
            self.vote_observer.note(NoteKind::Round(round.clone()));
        }
        self.view = Some(Arc::clone(view));

        let now = self.vote_observer.at;
        let is_due =
            |(at, event): &mut (u64, Event)| !is_early(event, view) || now.abs_diff(*at) >= EARLY_EVENT_WAIT_MS;
        for (_, event) in Vec::from_iter(self.early_events.extract_if(.., is_due)) {
            self.note_event(&event);
        }
    }

    fn note_event(&mut self, event: &Event) {
        if let Some(note) = describe(event, &self.vote_observer.timeline) {
            self.vote_observer.note(note);
        }
    }

    fn note_gossip(&mut self, view: &View) {
        let peers = view.peers.iter().map(|peer| NodeId::of(&peer.identity));
        let knows = peers.filter(|peer| *peer != self.vote_observer.me).collect();

        // A peer can be in the active set of several stake buckets.
        let active_set = view.gossip_now.pushed_to.iter().map(|(_, peer, _)| NodeId::of(peer));
        let pushes = active_set.collect_set().into_iter().collect();
        self.vote_observer.note(NoteKind::Gossip { knows, pushes });
    }

    /// Notes the leaders in groups of [`LEADERS_AT_ONCE`] slots, until two groups beyond `clock` are covered.
    fn note_leaders(&mut self, view: &View, clock: u64) {
        self.leaders_end = self.leaders_end.max(clock - clock % LEADERS_AT_ONCE);
        while self.leaders_end < clock + 2 * LEADERS_AT_ONCE {
            let from = self.leaders_end;
            let leader = |slot| Some(NodeId::of(&view.leaders.leader(Slot::new(slot))?));
            let Some(leaders) = (from..from + LEADERS_AT_ONCE).map(leader).collect() else {
                return;
            };
            self.vote_observer.note(NoteKind::Leaders { from, leaders });
            self.leaders_end += LEADERS_AT_ONCE;
        }
    }

    fn event(&mut self, event: &Event) {
        match (event, &self.view) {
            (Event::BlockComplete { block, .. }, _) => self.block(block),
            (Event::Voted { vote, .. }, Some(view)) if let Some(tower) = view.vote_view.tower() => {
                self.vote_observer
                    .voted(vote, &tower.choice, view.finalized.current_epoch_stakes().total());
            }
            (Event::VoteSeen { vote, .. }, Some(view)) => {
                let stakes = view.processed.current_epoch_stakes();
                let voter = stakes
                    .by_vote_account
                    .get(&vote.vote_account)
                    .map(|stake| NodeId::of(&stake.node));
                if let Some(voter) = voter
                    && voter != self.vote_observer.me
                {
                    self.vote_observer.note(NoteKind::Vote(Vote::new(voter, vote)));
                }
            }
            (
                Event::Ballot {
                    voter,
                    vote: alpenglow::Vote::Notarize(block),
                    ..
                },
                Some(view),
            ) => {
                // A vote may leave after its block has lost, and then says nothing about the root.
                let root = if view.fork.contains(&block.slot) {
                    view.finalized.slot().get()
                } else {
                    0
                };
                let block = (block.slot, self.hashes.get(&block.slot).copied().unwrap_or_default()).into();
                self.vote_observer.note(NoteKind::Vote(Vote {
                    voter: NodeId::of(voter),
                    block,
                    root,
                    tower: Vec::new(),
                }));
            }
            (_, Some(view)) if is_early(event, view) && self.early_events.len() < EARLY_EVENTS_MAX => {
                self.early_events.push((self.vote_observer.at, event.clone()));
            }
            _ => self.note_event(event),
        }
    }

    fn block(&mut self, block: &FrozenBlock) {
        let FrozenBlock {
            slot,
            meta,
            transactions,
            ..
        } = block;
        self.hashes.insert(*slot, meta.bank_hash);

        let non_votes = || {
            transactions
                .iter()
                .filter(|executed| !is_simple_vote(&executed.transaction))
        };
        self.vote_observer.note(NoteKind::Block {
            key: (*slot, meta.bank_hash).into(),
            parent: (meta.parent, self.hashes.get(&meta.parent).copied().unwrap_or_default()).into(),
            transactions: non_votes().count() as u64,
            last: non_votes().next_back().map(|executed| executed.signature().to_string()),
        });

        // A block of ours that is replayed after a restart came from shreds, and is not noted as produced again.
        if is_produced(block)
            && let Some(view) = &self.view
            && let Some(leader) = view.leaders.leader(*slot)
            && NodeId::of(&leader) == self.vote_observer.me
        {
            self.vote_observer.made(*slot, meta.parent);
        }
    }
}

/// Whether a node that is catching up has heard of a slot that may follow a time travel which it has not replayed yet.
fn is_early(event: &Event, view: &View) -> bool {
    let (Event::Duplicate { slot, .. } | Event::Dead { slot, .. }) = event else {
        return false;
    };
    let is_catching_up = view.catching_up.is_some() || matches!(view.health(), Health::Behind(_) | Health::Unknown);
    is_catching_up && *slot > view.processed.slot() && view.confirmed.cheats().timeline().is_some()
}

/// An error with its instruction counted from 1, as the dashboard and `explain` count them.
fn error_text(error: &TransactionError) -> String {
    match error {
        TransactionError::InstructionError(index, error) => format!("instruction {}: {error}", u16::from(*index) + 1),
        error => error.to_string(),
    }
}

/// A word or two on what is wrong with the node, if anything is.
fn problem(view: &View) -> Option<&'static str> {
    if view.stranded.is_some() {
        return Some("stranded");
    }
    if view.catching_up.is_some() {
        return Some("catching up");
    }
    match view.health() {
        Health::Ok => None,
        Health::Behind(_) => Some("behind"),
        Health::Unknown => Some("starting"),
        Health::Waiting { .. } => Some("waiting"),
        Health::Leaderless(_) => Some("no leaders"),
    }
}

/// The code and the text of an event that is not routine. The text has RPC's slot numbers.
fn describe(event: &Event, timeline: &Timeline) -> Option<NoteKind> {
    let number = |slot: &Slot| timeline.rpc_slot(*slot);
    let begins_window = |slot: Slot| slot.get().is_multiple_of(LEADER_WINDOW_SLOTS);
    Some(match event {
        Event::Lost { slot, .. } => Code::BlockDumped.event(format!(
            "dumped its block for slot {}: the cluster chose a different version",
            number(slot)
        )),
        Event::Dead { slot, why } => Code::DeadSlot.event(format!("marked slot {} dead: {why}", number(slot))),
        Event::Duplicate { slot, why } => {
            Code::DuplicateDetected.event(format!("detected a duplicate block in slot {}: {why}", number(slot)))
        }
        // Reported once per leader window, at its last slot.
        Event::Ballot {
            vote: alpenglow::Vote::Skip(slot),
            mine: true,
            ..
        } if begins_window(slot.next()) => Code::SkipVote.event(format!(
            "voted to skip the rest of the leader window up to slot {}",
            number(slot)
        )),
        Event::CaughtUp { slot } => Code::CaughtUp.event(format!("caught up at slot {}", number(slot))),
        Event::Stranded { lowest, .. } => Code::Hold(Cause::Stranded).event(format!(
            "cannot catch up: no peer has blocks before slot {}",
            number(lowest)
        )),
        // Reported once per leader window, at its first slot.
        Event::Unpropagated { slot, last } if begins_window(*slot) => Code::LeaderSlotSkipped.event(format!(
            "skipped its leader slot {slot}: its block {last} has not propagated",
            slot = number(slot),
            last = number(last)
        )),
        Event::Diverged(found) => Code::Hold(Cause::BankHashMismatch).event(format!(
            "stopped voting: bank hash mismatch at slot {}",
            number(&found.slot)
        )),
        Event::Abandoned { slot, root, .. } => Code::ConfirmedSlotAbandoned.event(format!(
            "rooted {root}, which abandons the confirmed slot {slot}",
            slot = number(slot),
            root = number(root)
        )),
        Event::ClusterResumed(online) => Code::ClusterRestarted.event(format!(
            "resumed from slot {}: {} % of the stake is online",
            number(&online.slot),
            online.percent()
        )),
        Event::Leaderless(Leaderless { from, root }) => {
            let leaderless = Leaderless {
                from: timeline.number(*from),
                root: timeline.number(*root),
            };
            Code::Hold(Cause::NoLeaderSchedule).event(format!("reports: {leaderless}"))
        }
        Event::Gossip(warning) => Code::GossipWarning.event(format!("reports: {warning}")),
        _ => return None,
    })
}

impl View {
    /// The nodes that have stake or are in gossip, the heaviest first.
    #[must_use]
    pub fn members(&self) -> Vec<Member> {
        let mut stakes = self.processed.current_epoch_stakes().by_node();
        for peer in self.peers.iter() {
            stakes.entry(peer.identity).or_default();
        }
        let mut members: Vec<Member> = stakes
            .iter()
            .map(|(identity, stake)| Member::new(identity, *stake))
            .collect();
        members.compact_sort_by_key(|member| std::cmp::Reverse(member.stake));
        members
    }
}

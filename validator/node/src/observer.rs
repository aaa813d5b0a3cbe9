//! Turns a node's effects into notes for those who watch. It stands beside the node, which knows nothing of it.

use super::{Effect, Event, View, VoteObserver};
use solana_transaction_error::TransactionError;
use std::sync::Arc;
use sundog_cheats::Timeline;
use sundog_gulfstream::{Mark, Step};
use sundog_ledger::FrozenBlock;
use sundog_queries::{NodeId, failures::FailureKind};
use sundog_telemetry::{Cause, Failure, LEADERS_AT_ONCE, Member, Note, NoteKind, State, Totals, Vote, event::Code};
use sundog_types::{
    Hash, Pubkey, Slot, alpenglow,
    bounded::{BoundedMap, Evict},
    compact::{CompactCollect, CompactSort},
    executed::ExecutedTransaction,
    health::{Health, Leaderless},
    vote::is_simple_vote,
};

/// Blocks whose bank hashes are kept, the newest. An older parent is named by its slot alone.
const HASHES_MAX: usize = 256;
/// The most failures that are taken from one block or view, the last ones. A flood must not slow the node.
const FAILURES_MAX: usize = 16;
/// How often gossip is noted, in milliseconds.
const GOSSIP_EVERY_MS: u64 = 2_000;

/// Turns a node's effects into notes.
pub struct Observer {
    vote_observer: VoteObserver,
    view: Option<Arc<View>>,
    hashes: BoundedMap<Slot, Hash>,
    /// The first slot whose leader is not noted.
    leaders_end: u64,
    gossip_at: u64,
}

impl Observer {
    /// An observer of the node with this identity.
    #[must_use]
    pub fn new(identity: &Pubkey) -> Self {
        let (vote_observer, hashes) = (
            VoteObserver::new(NodeId::of(identity)),
            BoundedMap::new(HASHES_MAX, Evict::Lowest),
        );
        Self {
            vote_observer,
            view: None,
            hashes,
            leaders_end: 0,
            gossip_at: 0,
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
                    let error = executed
                        .meta
                        .status
                        .as_ref()
                        .err()
                        .filter(|_| !is_simple_vote(&executed.transaction))?;
                    let (signature, slot) = (executed.transaction.signatures[0], Some(block.slot.get()));
                    let (kind, why) = (FailureKind::Failed, error_words(error));
                    Some(Failure {
                        at: unix_ms,
                        signature,
                        kind,
                        slot,
                        why,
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
                        Step::Rejected(why) => why.to_string(),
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
        failures.reverse();
        failures
    }

    fn published(&mut self, view: &Arc<View>) {
        if view.confirmed.cheats().timeline().is_some() {
            self.vote_observer.timeline = view.timeline();
        }
        let slots = [
            view.clock_slot,
            view.processed.slot(),
            view.confirmed.slot(),
            view.finalized.slot(),
        ];
        let [clock, tip, confirmed, finalized] = slots.map(Slot::get);
        // The slot of a whole block is over, even if this node's clock is a moment behind its leader's.
        let clock = clock.max(tip + 1);
        self.note_leaders(view, clock);
        let holds = view.holds.clone();
        let state = State {
            clock,
            tip,
            confirmed,
            finalized,
            holds,
            trouble: problem(view).map(str::to_owned),
        };
        let totals = Totals {
            blocks: view.confirmed.block_height(),
            transactions: view.confirmed.transaction_count(),
        };
        self.vote_observer.reached(
            state,
            totals,
            view.vote_view.tower().and_then(|tower| tower.decision.as_ref()),
        );
        if self.vote_observer.at.abs_diff(self.gossip_at) >= GOSSIP_EVERY_MS {
            self.gossip_at = self.vote_observer.at;
            let knows = view
                .peers
                .iter()
                .map(|peer| NodeId::of(&peer.identity))
                .filter(|peer| *peer != self.vote_observer.me);
            let pushes = view
                .gossip_now
                .pushed_to
                .iter()
                .map(|(_, peer, _)| NodeId::of(peer))
                .collect_set();
            self.vote_observer.note(NoteKind::Gossip {
                knows: knows.collect(),
                pushes: pushes.into_iter().collect(),
            });
        }
        let noted = self.view.as_ref().map_or(&[][..], |before| before.rounds());
        for round in view.rounds().iter().rev().filter(|round| !noted.contains(round)) {
            self.vote_observer.note(NoteKind::Round(round.clone()));
        }
        self.view = Some(Arc::clone(view));
    }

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
                if let Some(voter) = voter.filter(|voter| *voter != self.vote_observer.me) {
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
            _ => describe(event, &self.vote_observer.timeline)
                .into_iter()
                .for_each(|what| self.vote_observer.note(what)),
        }
    }

    fn block(
        &mut self,
        FrozenBlock {
            slot,
            meta,
            transactions,
            ..
        }: &FrozenBlock,
    ) {
        self.hashes.insert(*slot, meta.bank_hash);
        let others = || {
            transactions
                .iter()
                .filter(|executed| !is_simple_vote(&executed.transaction))
        };
        self.vote_observer.note(NoteKind::Block {
            key: (*slot, meta.bank_hash).into(),
            parent: (meta.parent, self.hashes.get(&meta.parent).copied().unwrap_or_default()).into(),
            transactions: others().count() as u64,
            last: others().next_back().map(|executed| executed.signature().to_string()),
        });
        // A block of ours that is replayed after a restart was made of shreds.
        if meta.last_index.is_none()
            && self
                .view
                .as_ref()
                .and_then(|view| view.leaders.leader(*slot))
                .is_some_and(|leader| NodeId::of(&leader) == self.vote_observer.me)
        {
            self.vote_observer.made(*slot, meta.parent);
        }
    }
}

/// An error with its instruction counted from 1, as the dashboard and `explain` count them.
fn error_words(error: &TransactionError) -> String {
    match error {
        TransactionError::InstructionError(index, error) => format!("instruction {}: {error}", u16::from(*index) + 1),
        error => error.to_string(),
    }
}

fn problem(view: &View) -> Option<&'static str> {
    Some(match view.health() {
        _ if view.stranded.is_some() => "stranded",
        _ if view.catching_up.is_some() => "catching up",
        Health::Ok => return None,
        Health::Behind(_) => "behind",
        Health::Unknown => "starting",
        Health::Waiting { .. } => "waiting",
        Health::Leaderless(_) => "no leaders",
    })
}

/// The code and the text of an event that is not routine. The text has RPC's slot numbers.
fn describe(event: &Event, timeline: &Timeline) -> Option<NoteKind> {
    let number = |slot: &Slot| timeline.rpc_slot(*slot);
    Some(match event {
        Event::Lost { slot, .. } => Code::BlockDumped.event(format!(
            "dumped its block for slot {}: the cluster chose a different version",
            number(slot)
        )),
        Event::Dead { slot, why } => Code::DeadSlot.event(format!("marked slot {} dead: {why}", number(slot))),
        Event::Duplicate { slot, why } => {
            Code::DuplicateDetected.event(format!("detected a duplicate block in slot {}: {why}", number(slot)))
        }
        // Once for a window.
        Event::Ballot {
            vote: alpenglow::Vote::Skip(slot),
            mine: true,
            ..
        } if slot.next().get().is_multiple_of(4) => Code::SkipVote.event(format!(
            "voted to skip the rest of the leader window up to slot {}",
            number(slot)
        )),
        Event::CaughtUp { slot } => Code::CaughtUp.event(format!("caught up at slot {}", number(slot))),
        Event::Stranded { lowest, .. } => Code::Hold(Cause::Stranded).event(format!(
            "cannot catch up: no peer has blocks before slot {}",
            number(lowest)
        )),
        // Once for a turn of four.
        Event::Unpropagated { slot, last } if slot.get().is_multiple_of(4) => Code::LeaderSlotSkipped.event(format!(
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
        Event::GoesOn(who) => Code::ClusterRestarted.event(format!(
            "resumed from slot {}: {} % of the stake is online",
            number(&who.slot),
            who.percent()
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

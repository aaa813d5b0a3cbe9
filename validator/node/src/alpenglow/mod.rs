//! Alpenglow in the node: connects [`sundog_votor`] to blocks, peers and the leader's timing.

mod check;
mod holds;
mod leader;
mod messages;
mod report;
mod start;
mod versions;

pub use check::VoteCheck;
pub(crate) use report::Report;
pub use sundog_votor::{History, HistoryError};

use crate::{Done, Effect, Event, Frozen, Node, consensus::Protocol, wiring::Queued};
use bytes::Bytes;
use std::sync::Arc;
use sundog_runtime::Bank;
use sundog_telemetry::Hold;
use sundog_types::{
    Epoch, Hash, Machine as _, Now, Pubkey, Slot,
    alpenglow::{BlockRef, Claim, Keypair, Outline, Scheme},
    machine::earliest,
};
use sundog_votor::{EpochRanks, Input, Votor, window_of};

/// What Votor asks of the node.
pub(crate) type Request = sundog_votor::Effect;

/// Alpenglow's state in a node.
pub(crate) struct State {
    votor: Votor,
    scheme: Scheme,
    /// The BLS keys of all authorized voters that the node has.
    keys: Vec<Arc<Keypair>>,
    start: start::Start,
    mail: messages::Mail,
    leader: leader::Leader,
    versions: versions::Versions,
    /// The last block that this node notarized, or replayed while it did not vote.
    tip: Slot,
    /// Votor's current slot, and since when.
    current: (Slot, Now),
    finalized_at: Now,
}

/// Votor, with blocks that are paced by the leader's own clock.
pub(crate) struct Alpenglow;

impl Protocol for Alpenglow {
    fn start(&self, node: &mut Node, _root: &Arc<Bank>) {
        let restored = std::mem::take(&mut node.alpenglow.start.restored);
        node.queue.extend(restored.into_iter().map(Queued::Votor));
        if let Some(restart) = node.alpenglow.start.pending_restart {
            node.votor(Input::AbstainThrough(restart));
        }
    }

    /// [`Node::start_voting`] checks for this after every input.
    fn go_on(&self, _node: &mut Node) {}

    fn epoch(&self, node: &mut Node, root: &Bank, epoch: Epoch) {
        let Some(ranks) = root.ranks(epoch) else { return };
        let first = |epoch: Epoch| Slot::new(root.epoch_schedule().get_first_slot_in_epoch(epoch.get()));
        let own = ranks.of_node(&node.config.identity).filter(|rank| node.key_of(&ranks, *rank).is_some());
        let slot_time = root.slot_time(first(epoch)).duration;
        node.votor(Input::Epoch(EpochRanks { slots: first(epoch)..first(epoch.next()), ranks, own, slot_time }));
    }

    fn begun(&self, node: &mut Node, slot: Slot, batch: &[u8]) {
        node.note_header(slot, batch);
    }

    fn complete(&self, node: &mut Node, slot: Slot) {
        node.note_complete(slot);
    }

    fn fetched(&self, node: &mut Node, block: BlockRef, outline: &Outline, shreds: &[Bytes]) {
        node.keep_alternate(block, outline, shreds);
    }

    fn check(&self, node: &mut Node, bank: &Bank) -> Result<(), String> {
        node.identify(bank)
    }

    fn frozen(&self, node: &mut Node, Frozen { bank, .. }: &Frozen) {
        let slot = bank.slot();
        let block = node.held_block(slot).expect("it was just frozen");
        let parent = node.held_block(bank.parent_slot()).expect("a frozen block has its parent");
        node.look_for_lost_votes(bank);
        node.take_finality(bank);
        if !node.votes_in(slot) {
            node.alpenglow.tip = slot;
        }
        node.votor(Input::Block { block, parent });
        node.commit_final();
    }

    fn dead(&self, node: &mut Node, _slot: Slot) {
        node.alpenglow.versions.look_at(node.now);
    }

    fn make_room_for(&self, node: &mut Node, slot: Slot, _last_root: Option<Hash>) -> bool {
        node.vacate(slot)
    }

    /// `confirmed` and `finalized` are both the root, so a client that sees one never reads older state from the other.
    fn root_moved(&self, node: &mut Node) {
        node.confirmed(node.slots.root());
        node.alpenglow.versions.set_root(node.slots.root());
    }

    fn message(&self, node: &mut Node, from: Pubkey, bytes: &[u8]) {
        node.take_message(from, bytes);
    }

    fn done(&self, node: &mut Node, done: Done) {
        match done {
            Done::Ballots(checked) => node.messages_checked(checked),
            Done::Signed { vote, signature } => node.votor(Input::Signed { vote, signature: *signature }),
            _ => {}
        }
    }

    fn peers(&self, node: &mut Node) {
        node.choose_recipients();
    }

    fn saved(&self, node: &mut Node, id: u64) {
        node.votor(Input::Saved { id });
    }

    fn timeout(&self, node: &mut Node) {
        node.votor(None);
    }

    fn lead_timeout(&self, node: &mut Node) {
        node.continue_own_block();
    }

    fn poll_timeout(&self, node: &Node) -> Option<Now> {
        earliest(earliest(node.alpenglow.votor.poll_timeout(), node.alpenglow.versions.due), node.leader_timeout())
    }

    fn tend(&self, node: &mut Node) {
        node.sign_withheld();
    }

    fn after_input(&self, node: &mut Node) {
        node.settle();
        node.start_voting();
        node.follow_current();
        node.pursue_if_due();
        node.lead_window();
        node.check_messages();
    }

    fn record(&self, node: &mut Node, id: u64, _slot: Slot, mixin: Hash) {
        node.record_entry(id, &mixin);
    }

    fn continue_block(&self, node: &mut Node) {
        node.continue_own_block();
    }

    fn end_block(&self, node: &mut Node, _slot: Slot) {
        node.seal_own_block();
    }

    fn own_bank_frozen(&self, node: &mut Node, bank: Box<Bank>) {
        node.send_footer(bank);
    }

    fn own_sets_made(&self, node: &mut Node, slot: Slot, roots: &[Hash]) {
        node.note_own_sets(slot, roots);
    }

    fn own_block_abandoned(&self, node: &mut Node) {
        node.alpenglow.leader.abandon();
    }

    fn tip(&self, node: &Node) -> Slot {
        let root = node.roots.tower;
        let builds_on_it = node.slots.ancestor_not_above(node.alpenglow.tip, root) == Some(root);
        if builds_on_it { node.alpenglow.tip } else { root }
    }

    /// No later window can begin before certificates say so.
    fn clock_slot(&self, node: &Node, now: Now) -> Slot {
        node.slot_by_clock(now).min(window_of(node.alpenglow.current.0).end)
    }

    fn shown_slot(&self, node: &Node) -> Slot {
        node.slot_by_clock(node.now)
    }

    /// Skip certificates use up slots for good, however far back the last block is.
    fn has_reached(&self, node: &Node, end: Slot) -> bool {
        node.alpenglow.votor.current() >= end
    }

    fn report(&self, node: &Node) -> Option<Report> {
        Some(Report::of(node))
    }

    fn holds(&self, node: &Node) -> Vec<Hold> {
        node.alpenglow_holds()
    }
}

impl Node {
    /// Its Votor, which is idle under Tower BFT.
    #[must_use]
    pub const fn alpenglow(&self) -> &Votor {
        &self.alpenglow.votor
    }

    fn votor(&mut self, input: impl Into<Option<Input>>) {
        self.drive(|node| &mut node.alpenglow.votor, input.into(), Queued::Votor);
    }

    pub(crate) fn votor_effect(&mut self, effect: Request) {
        match effect {
            Request::Sign(vote) => self.sign(vote),
            Request::Save { id, bytes } => self.save_votes(id, bytes),
            Request::Send(message) => self.send_message(&message),
            Request::Voted(vote) => {
                self.counters.votes += 1;
                self.note_vote(self.config.identity, vote);
                self.out.push(Effect::Event(Event::Ballot { voter: self.config.identity, vote, mine: true }));
                self.view.touch();
            }
            Request::Ready { .. } => self.alpenglow.versions.look_at(self.now),
            Request::Finalized { block, fast } => {
                self.counters.finalized_fast += u64::from(fast);
                self.counters.finalized_slow += u64::from(!fast);
                self.alpenglow.finalized_at = self.now;
                self.out.push(Effect::Event(Event::Certified { block, fast }));
                self.alpenglow.versions.note_final(block);
                self.commit_final();
            }
            Request::Fetch(block) => self.alpenglow.versions.want(self.now, block),
        }
    }

    /// Learns from a replayed footer which block is final. A node that catches up has no other source.
    fn take_finality(&mut self, bank: &Bank) {
        let Some(finality) = bank.footer().and_then(|footer| footer.finality.as_ref()) else { return };
        self.alpenglow.versions.note_final(finality.block);
        if self.alpenglow.votor.wants_certificate(Claim::FastFinalize(finality.block)).is_ok() {
            for certificate in finality.certificates(self.alpenglow.scheme).unwrap_or_default() {
                self.votor(Input::Certificate { certificate, relay: false });
            }
        }
    }

    /// Roots the newest final block that is replayed here.
    fn commit_final(&mut self) {
        self.alpenglow.versions.look_at(self.now);
        let Some(block) = self.newest_held_final() else { return };
        self.rooted(block.slot);
        self.finalized(block.slot);
    }

    /// Tells Gulf Stream and Turbine when the cluster has moved on.
    fn follow_current(&mut self) {
        let current = self.alpenglow.votor.current();
        if current != self.alpenglow.current.0 {
            self.alpenglow.current = (current, self.now);
            self.config.slot = self.slots.root_bank().slot_time(current).duration;
            self.turbine(sundog_turbine::Input::Tip(current));
            self.tell_upcoming();
            self.gulf(sundog_gulfstream::Input::Overtaken);
        }
    }

    fn slot_by_clock(&self, now: Now) -> Slot {
        let (slot, since) = self.alpenglow.current;
        let elapsed = now.since(since).as_micros() / self.config.slot.as_micros().max(1);
        slot.saturating_add(u64::try_from(elapsed).unwrap_or(u64::MAX))
    }

    /// Whether this node may vote in a slot.
    fn votes_in(&self, slot: Slot) -> bool {
        let has_rank = self.alpenglow.votor.epoch(slot).is_some_and(|epoch| epoch.own.is_some());
        has_rank && self.alpenglow.start.is_voting && Some(slot) > self.alpenglow.start.abstains_through
    }
}

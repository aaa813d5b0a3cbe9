//! Tower BFT in the node: connects [`sundog_tower`] and the PoH recorder to blocks, gossip and the leaders.

mod duplicate_blocks;
mod holds;
mod missing_tower;
mod start;
mod timeline;
mod vote_view;
mod voting;
mod witness;

pub(crate) use start::saved_votes;
pub use sundog_tower::{Divergence, SavedError};
#[cfg(test)]
pub(crate) use timeline::MISSING_SLOTS_MAX;
pub use vote_view::{VoteView, fork_blocks, votes_of};
pub use witness::Witness;

use crate::{Effect, Event, Frozen, Node, consensus::Protocol, windows, wiring::Queued};
use solana_transaction::versioned::VersionedTransaction;
use std::sync::Arc;
use sundog_poh::RecorderInput;
use sundog_runtime::Bank;
use sundog_telemetry::Hold;
use sundog_tower::{Abstain, Block, Consensus, Input, Versions};
use sundog_types::{Epoch, Hash, Machine as _, Now, Pubkey, Slot, machine::earliest};
use timeline::Timeline;

/// What the tower asks of the node.
pub(crate) type Request = sundog_tower::Effect;

/// The most data shreds of a block that are sent again in one turn: what a busy node sends in a tenth of a second.
const RESENT_SHREDS_MAX: usize = 2_048;

/// Tower BFT's state in a node.
pub(crate) struct State {
    consensus: Consensus,
    versions: Versions,
    timeline: Timeline,
    /// The last vote in the tower file at the start.
    pub(crate) saved_vote: Option<Slot>,
    /// Set while votes of an earlier run are looked for, because there is no tower file.
    listens: bool,
    /// The ledger says up to this slot which blocks are duplicate-confirmed.
    noted: Slot,
    /// The last block not voted for, and why not.
    abstained: Option<(Slot, Abstain)>,
}

/// Proof of History with Tower BFT.
pub(crate) struct TowerBft;

impl Protocol for TowerBft {
    fn start(&self, node: &mut Node, root: &Arc<Bank>) {
        if let Some(own) = node.own_tower(root) {
            node.consensus(Input::OwnVote(own));
        }
    }

    fn go_on(&self, node: &mut Node) {
        node.lead_reset(node.slots.root());
    }

    fn epoch(&self, node: &mut Node, root: &Bank, epoch: Epoch) {
        let Some(stakes) = root.epoch_stakes(epoch) else { return };
        let first = Slot::new(root.epoch_schedule().get_first_slot_in_epoch(epoch.get()));
        node.consensus(Input::Epoch { first, stakes });
    }

    fn frozen(&self, node: &mut Node, Frozen { bank, mine, block_id, .. }: &Frozen) {
        node.look_for_first_vote(bank);
        let epoch_stakes = bank.current_epoch_stakes();
        node.consensus(Input::Frozen(Block {
            slot: bank.slot(),
            parent: bank.parent_slot(),
            parent_hash: bank.parent_hash(),
            hash: bank.hash(),
            block_id: block_id.unwrap_or_default(),
            leader: bank.leader(),
            mine: *mine,
            votes: node.voters(bank),
            total_stake: epoch_stakes.total(),
            epoch_stakes,
        }));
    }

    fn dead(&self, node: &mut Node, slot: Slot) {
        node.consensus(Input::Dead(slot));
    }

    fn duplicate(&self, node: &mut Node, slot: Slot) {
        node.consensus(Input::Duplicate(slot));
    }

    fn ancestors(&self, node: &mut Node, hashes: &[(Slot, Hash)]) {
        node.ancestors_agreed(hashes);
    }

    fn make_room_for(&self, node: &mut Node, slot: Slot, last_root: Option<Hash>) -> bool {
        node.make_room_for(slot, last_root)
    }

    fn reexecuted(&self, node: &mut Node) {
        node.consensus(Input::Reexecuted);
    }

    fn root_moved(&self, node: &mut Node) {
        node.tower.versions.set_root(node.slots.root());
    }

    fn gossip_vote(&self, node: &mut Node, from: Pubkey, transaction: VersionedTransaction) {
        node.take_vote(from, transaction);
    }

    /// An instant chain cannot wait for gossip to confirm a block.
    fn checked_votes(&self, node: &mut Node, votes: &mut dyn Iterator<Item = &VersionedTransaction>) {
        if node.is_instant() {
            votes.for_each(|vote| node.vote_seen(vote));
        }
    }

    fn verified_vote(&self, node: &mut Node, transaction: &VersionedTransaction) {
        node.vote_in_gossip(transaction);
    }

    fn announced(&self, node: &mut Node, from: Pubkey, slots: &[Slot]) {
        slots.iter().for_each(|slot| node.consensus(Input::Announced { node: from, slot: *slot }));
    }

    fn saved(&self, node: &mut Node, id: u64) {
        node.consensus(Input::Saved { id });
    }

    fn timeout(&self, node: &mut Node) {
        node.consensus(None);
    }

    fn lead_timeout(&self, node: &mut Node) {
        node.lead_timeout();
    }

    fn poll_timeout(&self, node: &Node) -> Option<Now> {
        let timeline = node.tower.timeline.poll_timeout().filter(|_| !node.leading.is_busy());
        earliest(node.tower.consensus.poll_timeout(), timeline)
    }

    fn tend(&self, node: &mut Node) {
        node.resend_own_block();
        node.check_versions();
        node.note_others();
        node.note_settled();
        node.note_dispute();
    }

    fn after_input(&self, node: &mut Node) {
        node.tell_caught_up();
    }

    fn is_vote_only(&self, node: &Node, slot: Slot) -> bool {
        windows::is_vote_only(slot, node.roots.tower)
    }

    fn record(&self, node: &mut Node, id: u64, slot: Slot, mixin: Hash) {
        let generation = node.tower.timeline.generation;
        node.out.push(Effect::Poh(RecorderInput::Record { generation, id, slot, mixins: vec![mixin] }));
        node.absorb_ticks();
    }

    fn continue_block(&self, node: &mut Node) {
        node.absorb_ticks();
    }

    fn end_block(&self, node: &mut Node, slot: Slot) {
        node.out.push(Effect::Poh(RecorderInput::Finish { generation: node.tower.timeline.generation, slot }));
    }

    fn own_bank_frozen(&self, node: &mut Node, bank: Box<Bank>) {
        node.lead_frozen(bank);
    }

    fn own_sets_made(&self, node: &mut Node, slot: Slot, _roots: &[Hash]) {
        if let Some(root) = node.leading.broadcast.last_root(slot) {
            node.slots.set_block_id(slot, root);
        }
    }

    fn own_block_abandoned(&self, node: &mut Node) {
        node.lead_abandoned();
    }

    fn tip(&self, node: &Node) -> Slot {
        node.tower.timeline.reset.map_or(node.slots.root(), |reset| reset.slot)
    }

    fn clock_slot(&self, node: &Node, now: Now) -> Slot {
        node.timeline_slot(now)
    }

    fn holds(&self, node: &Node) -> Vec<Hold> {
        node.tower_holds()
    }
}

impl Node {
    /// Its tower and its fork choice.
    #[must_use]
    pub const fn tower_bft(&self) -> &Consensus {
        &self.tower.consensus
    }

    /// See [`Consensus::replay_v2_recording`].
    pub fn replay_v2_recording(&mut self) {
        self.tower.consensus.replay_v2_recording();
        self.config.replays_v2_recording = true;
    }

    pub(crate) fn consensus(&mut self, input: impl Into<Option<Input>>) {
        self.drive(|node| &mut node.tower.consensus, input.into(), Queued::Tower);
    }

    pub(crate) fn tower_effect(&mut self, effect: Request) {
        use sundog_tower::Effect as E;
        match effect {
            E::Save { id, bytes } => self.save_votes(id, bytes),
            E::Vote { vote, blockhash_of, last_slot } => self.cast(&vote, (blockhash_of, last_slot)),
            E::Root { slot } => self.rooted(slot),
            E::Reset { slot } => self.lead_reset(slot),
            E::Confirmed { slot, .. } => self.confirmed(slot),
            E::Finalized { slot } => self.finalized(slot),
            E::OtherVersion { slot, hash } => self.other_version(slot, hash),
            E::Diverged(found) => self.out.push(Effect::Event(Event::Diverged(Box::new(found)))),
            E::Abandoned { slot, hash, root } => self.out.push(Effect::Event(Event::Abandoned { slot, hash, root })),
            E::Abstained { slot, why } => self.abstained(slot, why),
        }
    }

    /// Sends the last own block on the present fork again, if too few nodes have it after too long.
    fn resend_own_block(&mut self) {
        let Some(own) = self.tower.consensus.resend(self.now) else { return };
        let mut shreds = self.disk.ledger.data_shreds(own).unwrap_or_default();
        shreds.truncate(RESENT_SHREDS_MAX);
        self.counters.spread_again += 1;
        self.turbine(sundog_turbine::Input::OwnAgain { shreds });
    }

    /// Notes in the ledger which blocks the cluster settled on, for peers that ask: the highest block that more than 52
    /// % of the stake stands behind, and those below it.
    fn note_settled(&mut self) {
        let (choice, noted) = (self.tower.consensus.fork_choice(), self.tower.noted);
        let is_settled = |slot: Slot, frozen: &Frozen| choice.is_confirmed(&(slot, frozen.bank.hash()));
        let fresh = || self.slots.iter().rev().take_while(|(slot, _)| *slot > noted);
        let Some((highest, _)) = fresh().find(|(slot, frozen)| is_settled(*slot, frozen)) else { return };
        let chain = self.slots.chain_to(highest).into_iter().filter(|slot| *slot > noted);
        let settled: Vec<_> = chain.filter_map(|slot| Some((slot, self.slots.get(slot)?.bank.hash()))).collect();
        self.tower.noted = highest;
        self.write(|batch| settled.iter().for_each(|(slot, hash)| sundog_ledger::put_settled(batch, *slot, hash)));
    }
}

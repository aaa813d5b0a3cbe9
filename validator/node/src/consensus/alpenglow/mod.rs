//! Alpenglow in the node: connects [`sundog_votor`] to blocks and peers.
//!
//! A validator's *rank* is its index among the stakes of an epoch. Only a node with a rank votes.

mod block_fetcher;
pub(crate) mod input;
mod leader;
mod obstacles;
pub(crate) mod report;
pub(crate) mod start;
mod successors;
mod transport;

pub(crate) use sundog_votor::Votor;

use super::{
    chain_view::{ChainView, ConsensusInit},
    cluster_votes::{ClusterVotes, Lag},
    ports::{self, Effect, LeaderStep, Out},
    report::Report,
};
use crate::{
    job::Job,
    ports::Event,
    slot_clock::view::{Expected, Timeouts},
};
use block_fetcher::BlockFetcher;
use input::Input;
use leader::Leader;
use report::AlpenglowReport;
use start::Startup;
use std::{sync::Arc, time::Duration};
use sundog_marks::Mark;
use sundog_runtime::Bank;
use sundog_types::{
    Epoch, Machine as _, Now, Pubkey, Slot, StakeThreshold,
    alpenglow::{BlockRef, Claim, Footer, Keypair, Message, Rank, Ranks, Vote},
    machine::earliest,
};
use sundog_votor::{Effect as VotorEffect, EpochRanks, HistoryError, Input as VotorInput, window_of};
use transport::{DropReason, Transport, ranks_of_slot_or_root};

/// After a whole cluster has restarted, the window that was open is skipped this soon. Its leader may not lead it again.
const RESUME_TIMEOUT: Duration = Duration::from_millis(50);
/// The [`backoff`] begins after this many slots without finality. Offline leaders seldom account for so many in a row.
const BACKOFF_AFTER_SLOTS: u64 = 24;
/// The backoff then doubles every two windows.
const BACKOFF_DOUBLING_SLOTS: u64 = 8;
/// This caps the backoff at about seven minutes.
const BACKOFF_DOUBLINGS_MAX: u64 = 10;

pub(crate) struct Alpenglow {
    pub(crate) votor: Votor,
    /// The BLS keys of all authorized voters that the node has.
    keys: Vec<Arc<Keypair>>,
    startup: Startup,
    transport: Transport,
    pub(super) blocks: BlockFetcher,
    leader: Leader,
    votes: ClusterVotes,
    /// The newest block that this node notarized, or replayed while it did not vote.
    tip: Slot,
    finalized_at: Now,
}

impl Alpenglow {
    /// Restores Votor from the vote history. Also returns the slot of its last vote.
    pub(crate) fn restore(init: &ConsensusInit<'_>) -> Result<(Self, Option<Slot>), HistoryError> {
        let (votor, startup) = start::restore(init)?;
        let last_vote = votor.history().votes().next_back().map(|vote| vote.slot());
        let voters = init.config.voter.iter().flat_map(|voter| &voter.keys);
        let this = Self {
            votor,
            keys: voters.map(|key| Arc::new(Keypair::derive(&**key))).collect(),
            startup,
            transport: Transport::default(),
            blocks: BlockFetcher::new(),
            leader: Leader::default(),
            votes: ClusterVotes::default(),
            tip: init.root.slot(),
            finalized_at: init.config.started,
        };
        Ok((this, last_vote))
    }

    /// Handles an input that both consensus protocols take.
    pub(super) fn handle_common(&mut self, input: ports::Input<'_>, chain: &ChainView<'_>, out: &mut Out) {
        use ports::Input;
        let now = chain.now;
        match input {
            Input::Start => {
                let restored = std::mem::take(&mut self.startup.restored);
                self.apply(restored, chain, out);
                if let Some(hard_fork) = self.startup.pending_hard_fork {
                    self.feed(VotorInput::AbstainThrough(hard_fork), chain, out);
                }
            }
            Input::Resumed => {
                let open = window_of(chain.forks.highest().next());
                self.votor.expire_early(open.end, now.after(RESUME_TIMEOUT));
            }
            Input::Epoch(bank, epoch) => self.add_epoch(bank, epoch, chain, out),
            Input::Frozen(frozen) => self.frozen(&frozen.bank, chain, out),
            Input::Dead(_) => self.blocks.wake(now),
            Input::Offered { from, slot, shreds } => {
                let is_vacant = self.blocks.dump_for_replacement(slot, chain, out);
                if is_vacant {
                    out.turbine(sundog_turbine::Input::Synced { from, shreds });
                }
            }
            Input::RootMoved => {
                // `confirmed` and `finalized` are both the root, so a client never reads older state from either.
                out.push(Effect::Confirmed(chain.forks.root()));
                self.blocks.set_root(chain.forks.root());
            }
            Input::Saved(id) => self.feed(VotorInput::Saved { id }, chain, out),
            Input::ClockWaited(delay) => self.votor.postpone(delay),
            Input::Timeout => {
                let mut effects = Vec::new();
                self.votor.handle_timeout(now, &mut effects);
                self.apply(effects, chain, out);
            }
            Input::Maintain => self.votes.track_lag(now, chain.clock.slot_time(), chain.forks),
        }
    }

    /// Handles an input that only Alpenglow takes.
    pub(crate) fn handle(&mut self, input: Input<'_>, chain: &ChainView<'_>, out: &mut Out) {
        let now = chain.now;
        match input {
            Input::FirstBatch(slot, batch) => self.blocks.first_batch(now, slot, batch),
            Input::Arrived(slot) => {
                if let Some((block, parent)) = self.blocks.arrived(slot, chain, out) {
                    self.report_parent(block, parent, chain, out);
                }
            }
            Input::Fetched(block, outline, shreds) => {
                out.write(|batch| sundog_ledger::put_alternate(batch, block, outline, shreds));
                self.blocks.add_alternate(now, block, outline.parent);
                self.report_parent(block, outline.parent, chain, out);
            }

            Input::Message(from, bytes) => {
                self.votes.last_message = Some(now);
                if let Err(reason) = self.receive(from, bytes, chain) {
                    reason.count(out);
                }
            }
            Input::VerifiedMessages(messages) => {
                for input in self.transport.verified(now, messages, &self.votor, out) {
                    self.feed(input, chain, out);
                }
            }
            Input::Signed(vote, signature) => {
                let signature = *signature;
                self.feed(VotorInput::Signed { vote, signature }, chain, out);
            }
            Input::Peers(ports) => self.transport.set_peers(&ports, &self.votor, chain, out),
        }
    }

    /// Does what depends on the whole outcome of an input: starts or pauses voting, and requests blocks and checks.
    pub(super) fn end_input(&mut self, chain: &ChainView<'_>, out: &mut Out) {
        match self.startup.update(&self.votor, chain) {
            // The node has become ready to vote.
            Some(true) => {
                self.check_history(chain.forks.newest_bank(), chain, out);
                out.push(Effect::RestartClock);
                self.feed(VotorInput::Start, chain, out);
            }
            // It is no longer ready.
            Some(false) => self.feed(VotorInput::Pause, chain, out),
            None => {}
        }

        self.blocks.search_if_due(&self.votor, &self.votes, chain, out);
        self.transport.verify_waiting(&self.votor, chain, out);
    }

    pub(super) fn poll_leader(&mut self, chain: &ChainView<'_>, out: &mut Out) -> Option<LeaderStep> {
        let slot = self.votor.current();
        if slot != chain.clock.anchor().slot {
            self.votor.postpone(backoff(slot, self.votor.finalized().slot, chain));
            return Some(LeaderStep::Enter {
                slot,
                limit: self.clock_limit(),
            });
        }

        let may_repeat_block = chain.is_leader(slot) && self.votes.may_repeat_block(slot, chain);
        if self.startup.is_voting && !may_repeat_block {
            self.leader.plan_window(&self.votor, chain, out);
        }
        self.leader.next_block(&self.votor, chain).map(LeaderStep::Begin)
    }

    /// The slot at which the clock must stop. No later window can begin before certificates say so.
    pub(super) fn clock_limit(&self) -> Slot {
        window_of(self.votor.current()).end
    }

    pub(super) fn footer(&self, bank: &Bank, now: Now) -> Box<Footer> {
        leader::footer(bank, &self.votor, now)
    }

    pub(super) fn expected(&self, chain: &ChainView<'_>) -> Expected<'_> {
        let open = self.votor.current().max(self.tip(chain).next());
        Expected {
            open,
            timeouts: Some(&self.votor),
            lacks_header: chain.forks.block(open).is_none() && chain.producer.last_begun() != Some(open),
            is_saving_slots: false,
            awaits_hashes_since: None,
        }
    }

    pub(super) fn poll_timeout(&self, _chain: &ChainView<'_>) -> Option<Now> {
        let voting = earliest(self.votor.poll_timeout(), self.transport.poll_timeout());
        earliest(voting, self.blocks.due)
    }

    pub(super) fn check_invariants(&self, chain: &ChainView<'_>) {
        self.votor.check_invariants();
        assert!(
            chain.clock.anchor().slot <= self.votor.current(),
            "the clock is ahead of the certificates"
        );
    }

    pub(super) fn tip(&self, chain: &ChainView<'_>) -> Slot {
        let descends_from_root = chain.forks.ancestor_not_above(self.tip, chain.root) == Some(chain.root);
        if descends_from_root { self.tip } else { chain.root }
    }

    pub(super) const fn votes(&self) -> &ClusterVotes {
        &self.votes
    }

    pub(super) fn lag(&self, chain: &ChainView<'_>) -> Lag {
        self.votes.lag(chain.forks, true)
    }

    pub(super) fn report(&self, chain: &ChainView<'_>) -> Report {
        Report::Alpenglow(AlpenglowReport::new(&self.votor, chain.forks))
    }

    /// Gives Votor an input, and acts on its effects.
    pub(super) fn feed(&mut self, input: VotorInput, chain: &ChainView<'_>, out: &mut Out) {
        let mut effects = Vec::new();
        self.votor.handle(chain.now, input, &mut effects);
        self.apply(effects, chain, out);
    }

    pub(super) fn apply(&mut self, effects: Vec<VotorEffect>, chain: &ChainView<'_>, out: &mut Out) {
        for effect in effects {
            match effect {
                VotorEffect::Sign(vote) => {
                    self.startup.voted_in(vote.slot());
                    if let Vote::Notarize(block) = vote
                        && chain.is_frozen(block)
                    {
                        self.move_tip(block.slot, chain);
                        out.is_view_stale = true;
                    }
                    self.sign(vote, chain, out);
                }
                VotorEffect::Save { id, bytes } => out.push(Effect::Save { id, bytes }),
                VotorEffect::Send(message) => self.transport.broadcast(&message, &self.votor, chain, out),
                VotorEffect::Voted(vote) => {
                    self.transport.voted();
                    self.note_vote(chain.config.identity, vote, chain);
                    out.counters().votes += 1;
                    out.event(Event::Ballot {
                        voter: chain.config.identity,
                        vote,
                        mine: true,
                    });
                    out.is_view_stale = true;
                }
                VotorEffect::Ready { .. } => self.blocks.wake(chain.now),
                VotorEffect::Finalized { block, fast } => {
                    out.counters().finalized_fast += u64::from(fast);
                    out.counters().finalized_slow += u64::from(!fast);
                    out.event(Event::Certified { block, fast });
                    self.finalized_at = chain.now;
                    self.votes.finalized = self.votes.finalized.max(block.slot);
                    self.votes.highest_seen = self.votes.highest_seen.max(block.slot);
                    self.blocks.add_finalized(block);
                    self.blocks.root_newest_finalized(chain, out);
                }
                VotorEffect::Fetch(block) => self.blocks.want(chain.now, block),
            }
        }
    }

    /// Tells Votor a block's parent. Votor knows a frozen root without an id under the default id, whatever id the child's
    /// header names.
    fn report_parent(&mut self, block: BlockRef, named: BlockRef, chain: &ChainView<'_>, out: &mut Out) {
        let parent = if chain.is_frozen(named) {
            chain.frozen_block(named.slot).unwrap_or(named)
        } else {
            named
        };
        self.feed(VotorInput::Parent { block, parent }, chain, out);
    }

    fn add_epoch(&mut self, root: &Bank, epoch: Epoch, chain: &ChainView<'_>, out: &mut Out) {
        let Some(ranks) = root.ranks(epoch) else { return };
        let first = |epoch: Epoch| Slot::new(root.epoch_schedule().get_first_slot_in_epoch(epoch.get()));
        let ranks = successors::with_successors(&ranks, root).unwrap_or(ranks);
        let own = self.own_rank(&ranks, chain);
        let slot_time = root.slot_time(first(epoch)).duration;
        let slots = first(epoch)..first(epoch.next());
        let epoch_ranks = EpochRanks {
            slots,
            ranks,
            own,
            slot_time,
        };
        self.feed(VotorInput::Epoch(epoch_ranks), chain, out);
    }

    fn frozen(&mut self, bank: &Bank, chain: &ChainView<'_>, out: &mut Out) {
        let block = chain.frozen_block(bank.slot()).expect("it was just frozen");
        let parent = chain
            .frozen_block(bank.parent_slot())
            .expect("a frozen block has its parent");

        self.check_history(bank, chain, out);
        self.follow_identities(bank, chain, out);
        self.leader.note_frozen(bank.slot(), chain.now);

        // After time travel, a feature gate can shorten the slots in the middle of an epoch.
        if bank.cheat_authority().is_some() {
            let slot_time = chain.forks.root_bank().slot_time(chain.root).duration;
            self.votor.shorten_slots(slot_time);
        }

        // A node that is catching up learns of finality only from footers.
        if let Some(finality) = bank.footer().and_then(|footer| footer.finality.as_ref()) {
            self.blocks.add_finalized(finality.block);
            let claim = Claim::FastFinalize(finality.block);
            if self.votor.wants_certificate(claim).is_ok() {
                for certificate in finality.certificates(chain.config.signer.scheme()).unwrap_or_default() {
                    let input = VotorInput::Certificate {
                        certificate,
                        relay: false,
                    };
                    self.feed(input, chain, out);
                }
            }
        }

        // A voter moves its tip when it notarizes a block. Any other node follows replay.
        let has_rank = self.votor.epoch(block.slot).is_some_and(|epoch| epoch.own.is_some());
        let may_vote = has_rank && self.startup.may_vote_in(block.slot);
        if !may_vote {
            self.move_tip(block.slot, chain);
        }
        self.feed(VotorInput::Block { block, parent }, chain, out);
        self.blocks.root_newest_finalized(chain, out);
    }

    /// Moves the tip only forward. A node that catches up can vote for, or replay, a block of a window that the cluster
    /// skipped long ago, and that must not move `processed` backward.
    fn move_tip(&mut self, slot: Slot, chain: &ChainView<'_>) {
        if slot > self.tip(chain) {
            self.tip = slot;
        } else if slot < self.tip {
            Mark::OldBlockLeavesTip.hit();
        }
    }

    /// Abstains for a while if `bank` holds a vote of ours that the saved history lacks.
    fn check_history(&mut self, bank: &Bank, chain: &ChainView<'_>, out: &mut Out) {
        if let Some(through) = self.startup.find_lost_votes(bank, &self.votor, chain.config) {
            self.feed(VotorInput::AbstainThrough(through), chain, out);
            self.follow_identities(bank, chain, out);
        }
    }

    fn receive(&mut self, from: Pubkey, bytes: &[u8], chain: &ChainView<'_>) -> Result<(), DropReason> {
        let message = self.transport.decode(from, bytes, &self.votor, chain)?;
        if let Message::Vote(vote, _) = message {
            self.note_vote(from, vote, chain);
        }
        let ranks = ranks_of_slot_or_root(&self.votor, message.slot(), chain);
        if ranks.is_some_and(|ranks| transport::is_temporary_node(ranks, chain)) {
            self.votes.claim(chain.now, message.slot());
        }
        self.transport.enqueue(from, message, &self.votor, chain)
    }

    /// Notes which slot a validator has reached. The connection authenticates the sender, so the vote counts even in an
    /// epoch whose keys this node does not know yet. That is how a node finds out that it must catch up.
    fn note_vote(&mut self, voter: Pubkey, vote: Vote, chain: &ChainView<'_>) {
        let ranks = ranks_of_slot_or_root(&self.votor, vote.slot(), chain);
        let Some(member) = ranks.and_then(|ranks| ranks.get(ranks.of_node(&voter)?)) else {
            return;
        };

        let Vote::Notarize(block) = vote else {
            self.votes.hear(member.vote_account, vote.slot());
            return;
        };
        self.votes.add(member.vote_account, block.slot);
        let reached = self
            .votes
            .reached_by(StakeThreshold::OverOneThird, chain.forks)
            .unwrap_or_default();
        self.votes.highest_seen = self.votes.highest_seen.max(reached);
        if chain.forks.lacks(block.slot) && chain.turbine.slot_status(block.slot).is_none() {
            self.blocks.wake(chain.now);
        }
    }

    fn sign(&self, vote: Vote, chain: &ChainView<'_>, out: &mut Out) {
        let epoch = self.votor.epoch(vote.slot());
        if let Some(key) = epoch.and_then(|epoch| self.key_of(&epoch.ranks, epoch.own?, chain)) {
            out.run(Job::SignVote {
                vote,
                key: Arc::clone(key),
                shred_version: chain.config.shred_version,
            });
        }
    }

    /// The key of a rank, if that is our vote account's rank.
    fn key_of(&self, ranks: &Ranks, rank: Rank, chain: &ChainView<'_>) -> Option<&Arc<Keypair>> {
        let member = ranks.get(rank)?;
        if Some(member.vote_account) != chain.config.vote_account() {
            return None;
        }
        self.keys.iter().find(|key| *key.key() == member.key)
    }
}

/// The extra time for the window at `slot`. Skipped slots are gone for good, and only finality extends the leader
/// schedule. Near its end, the timeouts must therefore outgrow a slowdown within a few windows.
fn backoff(slot: Slot, finalized: Slot, chain: &ChainView<'_>) -> Duration {
    let depth_in_reserve = chain.depth_in_reserve(slot).unwrap_or_default();
    let wasted = depth_in_reserve.min(slot.get() - finalized.get());
    let Some(excess) = wasted.checked_sub(BACKOFF_AFTER_SLOTS) else {
        return Duration::ZERO;
    };

    Mark::TimeoutsBackedOff.hit();
    let doublings = (excess / BACKOFF_DOUBLING_SLOTS).min(BACKOFF_DOUBLINGS_MAX);
    sundog_votor::TIMEOUT_MARGIN * (1 << doublings)
}

impl Timeouts for Votor {
    fn slot_end(&self, slot: Slot) -> Option<Now> {
        Self::slot_end(self, slot)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::Fixture;

    #[test]
    fn timeouts_double_without_finality_only_if_the_leader_schedule_is_short() {
        let extra_ms = |slots_per_epoch| {
            let fixture = Fixture::with_genesis(&[1_000], |genesis| genesis.slots_per_epoch = slots_per_epoch);
            [20, 24, 32, 40].map(|slot| backoff(Slot::new(slot), Slot::ZERO, &fixture.chain()).as_millis())
        };
        assert_eq!(extra_ms(32), [0, 400, 800, 1_600]);
        assert_eq!(extra_ms(8_192), [0; 4]);
    }
}

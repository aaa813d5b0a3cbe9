//! Alpenglow in the node: connects [`sundog_votor`] to blocks, peers and the leader's clock.

mod block_fetcher;
mod leader;
mod obstacles;
pub(crate) mod report;
pub(crate) mod start;
pub(crate) mod step;
mod successors;
mod transport;

pub(crate) use sundog_votor::Votor;

use super::{
    chain_view::{ChainView, Origin},
    cluster_votes::{ClusterVotes, Lag},
    ports::{Effect, Input, OurVote, Out, Phase, Step},
    report::Report,
    slow_block_wait::{ClockReading, SlowBlockWait},
};
use crate::{job::Job, ports::Event, producer::ports::Progress, stalls::Passed};
use block_fetcher::BlockFetcher;
use leader::{Clock, Leader};
use report::AlpenglowReport;
use start::Startup;
use std::{sync::Arc, time::Duration};
use step::AlpenglowStep;
use sundog_runtime::Bank;
use sundog_types::{
    Epoch, Machine as _, Now, Pubkey, Slot, StakeThreshold,
    alpenglow::{Claim, Keypair, Message, Rank, Ranks, Vote},
    machine::earliest,
};
use sundog_votor::{EpochRanks, HistoryError, Input as I, window_of};
use transport::{DropReason, Transport, nearest_ranks};

/// After a whole cluster has restarted, the window that was open is skipped this soon. Its leader may not lead it again.
const RESUME_TIMEOUT: Duration = Duration::from_millis(50);
/// Offline leaders seldom account for this many slots in a row. Beyond them, the [`backoff`] doubles every two windows,
/// up to about seven minutes.
const BACKOFF_AFTER_SLOTS: u64 = 24;
const BACKOFF_DOUBLING_SLOTS: u64 = 8;
const BACKOFF_DOUBLINGS_MAX: u64 = 10;

/// Votor, with blocks that are paced by the leader's own clock.
pub(crate) struct Alpenglow {
    pub(crate) votor: Votor,
    /// The BLS keys of all authorized voters that the node has.
    keys: Vec<Arc<Keypair>>,
    startup: Startup,
    transport: Transport,
    pub(super) blocks: BlockFetcher,
    leader: Leader,
    clock: Clock,
    pub(super) slow_block_wait: SlowBlockWait,
    votes: ClusterVotes,
    /// The newest block that this node notarized, or replayed while it did not vote.
    tip: Slot,
    finalized_at: Now,
}

impl Alpenglow {
    /// Restores Votor from the vote history. Also returns the slot of its last vote.
    pub(crate) fn restore(origin: &Origin<'_>, slot_time: Duration) -> Result<(Self, Option<Slot>), HistoryError> {
        let (votor, startup) = start::restore(origin)?;
        let last_vote = votor.history().votes().next_back().map(|vote| vote.slot());
        let voters = origin.config.voter.iter().flat_map(|voter| &voter.keys);
        let this = Self {
            clock: Clock {
                slot: votor.current(),
                since: origin.config.started,
                slot_time,
            },
            votor,
            keys: voters.map(|key| Arc::new(Keypair::derive(&**key))).collect(),
            startup,
            transport: Transport::default(),
            blocks: BlockFetcher::new(),
            leader: Leader::default(),
            slow_block_wait: SlowBlockWait::default(),
            votes: ClusterVotes::default(),
            tip: origin.root.slot(),
            finalized_at: origin.config.started,
        };
        Ok((this, last_vote))
    }

    pub(super) fn handle(&mut self, input: Input<'_>, chain: &ChainView<'_>, out: &mut Out) {
        let now = chain.now;
        match input {
            Input::Start => {
                queue(std::mem::take(&mut self.startup.restored), out);
                if let Some(hard_fork) = self.startup.pending_hard_fork {
                    self.feed(now, I::AbstainThrough(hard_fork), out);
                }
            }
            Input::Resumed => {
                let open = window_of(chain.forks.highest().next());
                self.votor.expire_early(open.end, now.after(RESUME_TIMEOUT));
            }
            Input::Epoch(bank, epoch) => self.add_epoch(bank, epoch, chain, out),
            Input::FirstBatch(slot, batch) => self.blocks.first_batch(now, slot, batch),
            Input::Arrived(slot) => self.blocks.arrived(slot, chain, out),
            Input::Fetched(block, outline, shreds) => {
                out.write(|batch| sundog_ledger::put_alternate(batch, block, outline, shreds));
                self.blocks.add_alternate(block, outline.parent, chain, out);
            }
            Input::Frozen(frozen) => self.frozen(&frozen.bank, chain, out),
            Input::Dead(_) => self.blocks.wake(now),
            Input::Offered { from, slot, shreds } => {
                let is_vacant = self.blocks.vacate(slot, chain, out);
                if is_vacant {
                    out.turbine(sundog_turbine::Input::Synced { from, shreds });
                }
            }
            Input::RootMoved => {
                // `confirmed` and `finalized` are both the root, so a client never reads older state from either.
                out.push(Effect::Confirmed(chain.forks.root()));
                self.blocks.set_root(chain.forks.root());
            }
            Input::Message(from, bytes) => {
                self.votes.last_message = Some(now);
                if let Err(reason) = self.receive(from, bytes, chain) {
                    reason.count(out);
                }
            }
            Input::VerifiedMessages(messages) => self.transport.verified(now, messages, &self.votor, out),
            Input::Peers(ports) => self.transport.set_peers(&ports, &self.votor, chain, out),
            Input::Cast(OurVote::Alpenglow(vote)) => self.sign(vote, chain, out),
            Input::Signed(vote, signature) => {
                let signature = *signature;
                self.feed(now, I::Signed { vote, signature }, out);
            }
            Input::Saved(id) => self.feed(now, I::Saved { id }, out),
            Input::Record { mixin, .. } => self.leader.record(&mixin, out),
            Input::OurBlock(Progress::Idle) | Input::LeaderTimeout => {
                self.leader.pace(self.clock.tick(chain), &self.votor, chain, out)
            }
            Input::OurBlock(Progress::EndEarly(_) | Progress::Filled) => self.leader.seal(&self.votor, chain, out),
            Input::OurBlock(Progress::Shredded { slot, roots }) => self.leader.shredded(slot, roots),
            Input::OurBlock(Progress::Abandoned) => self.leader.abandon(),
            Input::TimePassed(passed) => self.postpone_clock(passed, chain, out),
            Input::Timed(took) => self.slow_block_wait.note_batch(now, took),
            Input::BlockTimed(block) => self.slow_block_wait.note_block(block, self.clock.slot_time, chain),
            Input::Timeout => {
                let mut effects = Vec::new();
                self.votor.handle_timeout(now, &mut effects);
                queue(effects, out);
            }
            Input::Maintain => self.votes.track_lag(now, self.clock.slot_time, chain.forks),
            Input::Phase(phase) => self.phase(phase, chain, out),
            Input::Step(Step::Alpenglow(step)) => self.step(step, chain, out),

            // Votes are not transactions, and there is no Proof of History.
            Input::GossipVote(..) | Input::VerifiedVote(_) | Input::DirectVote(_) | Input::ScheduleExtended => {}
            Input::StartClock | Input::Poh(_) | Input::HashRate => {}
            Input::Cast(OurVote::Tower(_)) | Input::Step(Step::Tower(_)) => {}
            // Certificates say which blocks count, whatever peers or the ledger hold.
            Input::Duplicate(_) | Input::Ancestors(_) | Input::Announced(..) | Input::Stored(_) => {}
            // The phases read these from the chain view.
            Input::LedgerReplayed | Input::OurBlock(Progress::Frozen | Progress::Released(_)) => {}
        }
    }

    pub(super) fn poll_timeout(&self, chain: &ChainView<'_>) -> Option<Now> {
        let mut deadline = earliest(self.votor.poll_timeout(), self.transport.poll_timeout());
        deadline = earliest(deadline, self.blocks.due);
        earliest(deadline, self.leader.poll_timeout(self.clock.tick(chain), chain))
    }

    pub(super) fn check_invariants(&self, chain: &ChainView<'_>) {
        self.votor.check_invariants();
        self.leader.check_invariants(chain);
        assert!(
            self.clock.slot <= self.votor.current(),
            "the clock is ahead of the certificates"
        );
    }

    pub(super) fn tip(&self, chain: &ChainView<'_>) -> Slot {
        let descends_from_root = chain.forks.ancestor_not_above(self.tip, chain.root) == Some(chain.root);
        if descends_from_root { self.tip } else { chain.root }
    }

    /// No later window can begin before certificates say so.
    pub(super) fn clock_slot(&self, now: Now, _chain: &ChainView<'_>) -> Slot {
        self.elapsed_slot(now).min(window_of(self.clock.slot).end)
    }

    pub(super) fn elapsed_slot(&self, now: Now) -> Slot {
        let elapsed_slots = now.since(self.clock.since).as_micros() / self.clock.slot_time.as_micros().max(1);
        let elapsed_slots = u64::try_from(elapsed_slots).unwrap_or(u64::MAX);
        self.clock.slot.saturating_add(elapsed_slots)
    }

    pub(super) const fn slot_time(&self) -> Duration {
        self.clock.slot_time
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

    fn step(&mut self, step: AlpenglowStep, chain: &ChainView<'_>, out: &mut Out) {
        match step {
            AlpenglowStep::Input(input) => self.feed(chain.now, *input, out),
            AlpenglowStep::Effect(effect) => self.votor_effect(effect, chain, out),
            AlpenglowStep::Request { is_behind } => self.blocks.request(is_behind, &self.votes, chain, out),
        }
    }

    fn feed(&mut self, now: Now, input: I, out: &mut Out) {
        let mut effects = Vec::new();
        self.votor.handle(now, input, &mut effects);
        queue(effects, out);
    }

    fn phase(&mut self, phase: Phase, chain: &ChainView<'_>, out: &mut Out) {
        match phase {
            Phase::Received => {}
            Phase::StartVoting => match self.startup.update(&self.votor, chain) {
                Some(true) => {
                    self.check_history(chain.forks.newest_bank(), chain, out);
                    self.clock.since = chain.now;
                    self.feed(chain.now, I::Start, out);
                }
                Some(false) => self.feed(chain.now, I::Pause, out),
                None => {}
            },
            Phase::FetchBlocks => {
                self.follow_votor(chain, out);
                self.blocks.search_if_due(&self.votor, chain, out);
            }
            Phase::CompleteBlock => self.leader.complete(chain, out),
            Phase::BeginBlock => {
                let may_repeat_block =
                    chain.is_leader(self.clock.slot) && self.votes.may_repeat_block(self.clock.slot, chain);
                if self.startup.is_voting && !may_repeat_block {
                    self.leader.plan_window(self.clock, &self.votor, chain, out);
                }
                self.leader.try_begin(self.clock.slot_time, &self.votor, chain, out);
                self.transport.verify_waiting(&self.votor, chain, out);
            }
        }
    }

    fn votor_effect(&mut self, effect: sundog_votor::Effect, chain: &ChainView<'_>, out: &mut Out) {
        use sundog_votor::Effect as E;
        match effect {
            E::Sign(vote) => {
                self.startup.voted_in(vote.slot());
                if let Vote::Notarize(block) = vote
                    && chain.is_frozen(block)
                {
                    self.move_tip(block.slot, chain);
                    out.is_view_stale = true;
                }
                out.push(Effect::Vote(OurVote::Alpenglow(vote)));
            }
            E::Save { id, bytes } => out.push(Effect::Save { id, bytes }),
            E::Send(message) => self.transport.broadcast(&message, &self.votor, chain, out),
            E::Voted(vote) => {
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
            E::Ready { .. } => self.blocks.wake(chain.now),
            E::Finalized { block, fast } => {
                out.counters().finalized_fast += u64::from(fast);
                out.counters().finalized_slow += u64::from(!fast);
                out.event(Event::Certified { block, fast });
                self.finalized_at = chain.now;
                self.votes.finalized = self.votes.finalized.max(block.slot);
                self.blocks.add_finalized(block);
                self.blocks.root_newest_finalized(chain, out);
            }
            E::Fetch(block) => self.blocks.want(chain.now, block),
        }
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
        self.feed(chain.now, I::Epoch(epoch_ranks), out);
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
                    let input = I::Certificate {
                        certificate,
                        relay: false,
                    };
                    self.feed(chain.now, input, out);
                }
            }
        }

        // A voter moves its tip when it notarizes a block. Any other node follows replay.
        let has_rank = self.votor.epoch(block.slot).is_some_and(|epoch| epoch.own.is_some());
        let may_vote = has_rank && self.startup.may_vote_in(block.slot);
        if !may_vote {
            self.move_tip(block.slot, chain);
        }
        self.feed(chain.now, I::Block { block, parent }, out);
        self.blocks.root_newest_finalized(chain, out);
    }

    /// A node that catches up can vote for, or replay, a block of a window that the cluster skipped long ago. That must
    /// not move `processed` backward.
    fn move_tip(&mut self, slot: Slot, chain: &ChainView<'_>) {
        if slot > self.tip(chain) {
            self.tip = slot;
        }
    }

    /// Abstains for a while if `bank` holds a vote of ours that the saved history lacks.
    fn check_history(&mut self, bank: &Bank, chain: &ChainView<'_>, out: &mut Out) {
        if let Some(through) = self.startup.find_lost_votes(bank, &self.votor, chain.config) {
            self.feed(chain.now, I::AbstainThrough(through), out);
            self.follow_identities(bank, chain, out);
        }
    }

    /// Postpones Votor's timeouts by the time that should not count against any leader.
    fn postpone_clock(&mut self, passed: Passed, chain: &ChainView<'_>, out: &mut Out) {
        let stalled = passed.stalled;
        let slot_end = &|slot| Some(self.votor.slot_end(slot)?.after(stalled));
        let tip = self.tip(chain);
        let open = self.votor.current().max(tip.next());
        let clock = ClockReading {
            passed,
            tip,
            open,
            last_due: open,
            slot_time: self.clock.slot_time,
            slot_end,
        };

        let delay = stalled + self.slow_block_wait.hold(&clock, chain).unwrap_or_default();
        if !delay.is_zero() {
            self.votor.postpone(delay);
            self.clock.since = self.clock.since.after(delay).min(chain.now);
            out.push(Effect::ClockHeld(delay));
        }
    }

    /// Moves the clock when certificates have moved the cluster on, and tells Turbine and Gulf Stream.
    fn follow_votor(&mut self, chain: &ChainView<'_>, out: &mut Out) {
        let slot = self.votor.current();
        if slot != self.clock.slot {
            self.votor.postpone(backoff(slot, self.votor.finalized().slot, chain));
            self.clock = Clock {
                slot,
                since: chain.now,
                slot_time: chain.forks.root_bank().slot_time(slot).duration,
            };
            out.turbine(sundog_turbine::Input::Tip(slot));
            out.push(Effect::ClockMoved(slot));
            out.gulfstream(sundog_gulfstream::Input::Overtaken);
        }
    }

    fn receive(&mut self, from: Pubkey, bytes: &[u8], chain: &ChainView<'_>) -> Result<(), DropReason> {
        let message = self.transport.decode(from, bytes, &self.votor, chain)?;
        if let Message::Vote(vote, _) = message {
            self.note_vote(from, vote, chain);
        }
        self.transport.enqueue(from, message, &self.votor, chain)
    }

    /// Notes which slot a validator has reached. The connection authenticates the sender, so the vote counts even in an
    /// epoch whose keys this node does not know yet. That is how a node finds out that it must catch up.
    fn note_vote(&mut self, voter: Pubkey, vote: Vote, chain: &ChainView<'_>) {
        let ranks = nearest_ranks(&self.votor, vote.slot(), chain);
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

    let doublings = (excess / BACKOFF_DOUBLING_SLOTS).min(BACKOFF_DOUBLINGS_MAX);
    sundog_votor::TIMEOUT_MARGIN * (1 << doublings)
}

fn queue(effects: Vec<sundog_votor::Effect>, out: &mut Out) {
    for effect in effects {
        out.push(Effect::Queue(Step::Alpenglow(AlpenglowStep::Effect(effect))));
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

//! Tower BFT in the node: connects [`sundog_tower`] and the PoH recorder to blocks, gossip and the leaders.

mod duplicate_blocks;
pub(crate) mod entries;
mod leader;
pub(crate) mod leader_rules;
mod observed_votes;
mod obstacles;
mod pace;
pub(crate) mod report;
mod reserve;
pub(crate) mod start;
pub(crate) mod step;
pub(crate) mod timeline;
pub(crate) mod vote_observer;
mod voting;

pub(crate) use sundog_tower::Consensus as Tower;

use super::{
    chain_view::{ChainView, Origin},
    cluster_votes::{ClusterVotes, Lag},
    ports::{Effect, Input, OurVote, Out, Phase, Step, TowerVote},
    report::Report,
    slow_block_wait::SlowBlockWait,
};
use crate::{ports::Event, replay::progress::Frozen};
use duplicate_blocks::{DuplicateBlocks, LocalState};
use leader_rules::FirstVote;
use observed_votes::ObservedVotes;
use report::TowerReport;
use reserve::Reserve;
use std::{sync::Arc, time::Duration};
use step::TowerStep;
use sundog_poh::RecorderConfig;
use sundog_runtime::Bank;
use sundog_tower::{Block, SavedError};
use sundog_types::{
    Epoch, Machine as _, Now, Pubkey, Slot, StakeThreshold, compact::CompactCollect, machine::earliest,
};
use timeline::Timeline;
use voting::Voting;

/// The most data shreds of a block that are sent again at once: what a busy node sends in a tenth of a second.
const RESENT_SHREDS_MAX: usize = 2_048;

/// Proof of History with Tower BFT.
pub(crate) struct TowerBft {
    pub(crate) tower: Tower,
    pub(crate) timeline: Timeline,
    pub(super) slow_block_wait: SlowBlockWait,
    reserve: Reserve,
    /// How long the reserve has stopped the clock since the last block.
    saved_time: Duration,
    pub(crate) observed: ObservedVotes,
    voting: Voting,
    pub(crate) duplicates: DuplicateBlocks,
    first_vote: FirstVote,
    /// Set while the node looks for votes of an earlier run, because it has no tower file.
    is_listening: bool,
}

impl TowerBft {
    /// Restores the tower. Also returns the slot of its last vote.
    pub(crate) fn restore(
        origin: &Origin<'_>,
        pace: RecorderConfig,
        slot_time: Duration,
    ) -> Result<(Self, Option<Slot>), SavedError> {
        let restored = start::restore(origin)?;
        let this = Self {
            tower: restored.tower,
            timeline: Timeline::new(pace, slot_time),
            slow_block_wait: SlowBlockWait::default(),
            reserve: Reserve::new(),
            saved_time: Duration::ZERO,
            observed: ObservedVotes::default(),
            voting: Voting::default(),
            duplicates: DuplicateBlocks::new(),
            first_vote: FirstVote::after(origin.root.slot()),
            is_listening: restored.is_listening,
        };
        Ok((this, restored.last_vote))
    }

    pub(super) fn handle(&mut self, input: Input<'_>, chain: &ChainView<'_>, out: &mut Out) {
        use sundog_tower::Input as I;
        let now = chain.now;
        let state = &LocalState {
            tower: &self.tower,
            chain,
        };
        match input {
            Input::Start => {
                if let Some(ours) = voting::our_state(chain.forks.root_bank(), chain.config) {
                    self.feed(now, I::OwnVote(ours), out);
                }
            }
            Input::StartClock => self.build_on(chain.forks.root(), chain, out),
            Input::Resumed => self.resume(chain, out),
            Input::Epoch(bank, epoch) => self.add_epoch(now, bank, epoch, out),
            Input::ScheduleExtended => self.observed.schedule_extended(chain, out),
            Input::Stored(slot) => self.first_vote.was_stored(slot),
            Input::LedgerReplayed => self.feed(now, I::Reexecuted, out),
            Input::Frozen(frozen) => self.frozen(frozen, chain, out),
            Input::Dead(slot) => self.feed(now, I::Dead(slot), out),
            Input::Duplicate(slot) => {
                self.duplicates.proven(slot);
                self.feed(now, I::Duplicate(slot), out);
            }
            Input::Ancestors(hashes) => self.duplicates.ancestors_agreed(hashes, state, out),
            Input::Offered { from, slot, shreds } => {
                let block_id = shreds.last().map(|shred| shred.merkle_root());
                if self.duplicates.clear_for_synced_block(slot, block_id, state, out) {
                    out.turbine(sundog_turbine::Input::Synced { from, shreds });
                }
            }
            Input::RootMoved => self.duplicates.set_root(chain.forks.root()),
            Input::GossipVote(from, transaction) => {
                observed_votes::verify_if_relevant(from, transaction, &self.tower, chain, out)
            }
            Input::VerifiedVote(transaction) => self.observed.count(transaction, chain, out),
            Input::DirectVote(transaction) if chain.config.policies.votes.broadcasts => {
                self.observed.count(transaction, chain, out)
            }
            Input::Announced(node, slots) => self.announced(node, slots, chain, out),

            Input::Cast(OurVote::Tower(vote)) => self.cast(&vote, chain, out),
            Input::Saved(id) => self.feed(now, I::Saved { id }, out),
            Input::Record { id, slot, mixin } => {
                self.timeline.record(id, slot, mixin, out);
                self.timeline.pass_ticks(chain, out);
            }
            Input::Poh(effect) => self.timeline.handle_poh(effect, chain, out),
            Input::OurBlock(progress) => self.our_block(progress, chain, out),
            Input::TimePassed(passed) => self.postpone_clock(passed, chain, out),
            Input::Timed(took) => self.slow_block_wait.note_batch(now, took),
            Input::BlockTimed(block) => self.slow_block_wait.note_block(block, self.timeline.slot_time, chain),
            Input::HashRate => self.follow_hash_rate(chain, out),
            Input::Timeout => self.timeout(chain, out),
            Input::LeaderTimeout => self.try_lead(chain, out),
            Input::Maintain => self.maintain(chain, out),
            Input::Phase(Phase::Received)
                if self.is_listening && start::has_listened(self.votes(), self.tip(chain), chain) =>
            {
                self.is_listening = false;
                self.feed(now, I::CaughtUp, out);
            }
            Input::Step(Step::Tower(step)) => self.step(step, chain, out),

            // Their guards above did not hold.
            Input::DirectVote(_) | Input::Phase(Phase::Received) => {}
            // Only Alpenglow fetches blocks by id, has a vote port, and needs the later phases.
            Input::FirstBatch(..) | Input::Arrived(_) | Input::Fetched(..) => {}
            Input::Message(..) | Input::VerifiedMessages(_) | Input::Peers(_) | Input::Signed(..) => {}
            Input::Phase(Phase::StartVoting | Phase::FetchBlocks | Phase::CompleteBlock | Phase::BeginBlock) => {}
            Input::Cast(OurVote::Alpenglow(_)) | Input::Step(Step::Alpenglow(_)) => {}
        }
    }

    pub(super) fn poll_timeout(&self, chain: &ChainView<'_>) -> Option<Now> {
        let mut leading = self.timeline.poll_timeout(chain);
        if leading.is_some() && self.is_saving_slots(chain) {
            leading = None;
        }
        let voting = earliest(self.tower.poll_timeout(), self.voting.poll_timeout());
        earliest(voting, leading)
    }

    pub(super) fn check_invariants(&self, chain: &ChainView<'_>) {
        self.tower.check_invariants();
        self.timeline.check_invariants();
        assert!(
            chain.root <= self.tower.root(),
            "the node has rooted {}, but its tower has not",
            chain.root
        );
    }

    pub(super) fn tip(&self, chain: &ChainView<'_>) -> Slot {
        self.timeline.parent().unwrap_or(chain.forks.root())
    }

    /// The tip stays where it is while we lead, but our votes move on and may confirm a later block. A client that sees
    /// that confirmation must find the block at `processed` too, as it does in Agave.
    pub(super) fn processed(&self, chain: &ChainView<'_>) -> Slot {
        let is_frozen = |slot: &Slot| chain.forks.get(*slot).is_some();
        let chosen = self.timeline.next_parent.filter(is_frozen).unwrap_or(self.tip(chain));
        match self.voting.last_cast.filter(is_frozen) {
            Some(voted) if chain.forks.ancestor_not_above(chosen, voted) != Some(voted) => voted,
            Some(_) | None => chosen,
        }
    }

    /// The slot that the clock would be in if the reserve had not stopped it.
    pub(super) fn elapsed_slot(&self, chain: &ChainView<'_>) -> Slot {
        let saved_slots = self.saved_time.div_duration_f64(self.slot_time()) as u64;
        self.clock_slot(chain.now, chain).saturating_add(saved_slots)
    }

    pub(super) fn clock_slot(&self, now: Now, chain: &ChainView<'_>) -> Slot {
        self.timeline.slot_at(now, chain)
    }

    pub(super) const fn slot_time(&self) -> Duration {
        self.timeline.slot_time
    }

    pub(super) const fn votes(&self) -> &ClusterVotes {
        &self.observed.cluster
    }

    /// A node keeps catching up for as long as a supermajority makes progress without it.
    pub(super) fn lag(&self, chain: &ChainView<'_>) -> Lag {
        let may_give_up = !self.first_vote.others_advance(chain.now, self.slot_time());
        self.votes().lag(chain.forks, may_give_up)
    }

    pub(super) fn report(&self, chain: &ChainView<'_>) -> Report {
        let report = TowerReport::new(&self.tower, self.voting.abstained, chain.forks, chain.confirmed);
        Report::Tower(Box::new(report))
    }

    fn add_epoch(&mut self, now: Now, bank: &Bank, epoch: Epoch, out: &mut Out) {
        let Some(stakes) = bank.epoch_stakes(epoch) else { return };
        let first = Slot::new(bank.epoch_schedule().get_first_slot_in_epoch(epoch.get()));
        self.feed(now, sundog_tower::Input::Epoch { first, stakes }, out);
    }

    fn announced(&mut self, node: Pubkey, slots: &[Slot], chain: &ChainView<'_>, out: &mut Out) {
        self.reserve.note_announced(node, slots, chain);
        for &slot in slots {
            self.feed(chain.now, sundog_tower::Input::Announced { node, slot }, out);
        }
    }

    fn cast(&mut self, vote: &TowerVote, chain: &ChainView<'_>, out: &mut Out) {
        self.first_vote.cast.get_or_insert(vote.slot);
        let processed = self.processed(chain);
        let transaction = self.voting.cast(vote, self.clock_slot(chain.now, chain), chain, out);
        out.is_view_stale |= self.processed(chain) != processed;
        self.observed.count(&transaction, chain, out);
    }

    fn timeout(&mut self, chain: &ChainView<'_>, out: &mut Out) {
        self.voting.publish_if_due(chain, out);
        self.drive(|tower, effects| tower.handle_timeout(chain.now, effects), out);
    }

    fn feed(&mut self, now: Now, input: sundog_tower::Input, out: &mut Out) {
        self.drive(|tower, effects| tower.handle(now, input, effects), out);
    }

    /// Runs one step of the tower, and queues its effects.
    fn drive(&mut self, step: impl FnOnce(&mut Tower, &mut Vec<sundog_tower::Effect>), out: &mut Out) {
        let mut effects = Vec::new();
        step(&mut self.tower, &mut effects);
        for effect in effects {
            out.push(Effect::Queue(Step::Tower(TowerStep::Effect(effect))));
        }
    }

    fn step(&mut self, step: TowerStep, chain: &ChainView<'_>, out: &mut Out) {
        let state = &LocalState {
            tower: &self.tower,
            chain,
        };
        match step {
            TowerStep::Input(input) => self.feed(chain.now, input, out),
            TowerStep::Effect(effect) => self.tower_effect(effect, chain, out),
            TowerStep::Dumped { slot, proven } => {
                self.replan(chain, out);
                self.feed(chain.now, sundog_tower::Input::Forgotten { slot, proven }, out);
            }
            TowerStep::Trace(slot) => self.duplicates.trace(slot, state, out),
            TowerStep::GiveUp => self.duplicates.expire_repairs(state, out),
            TowerStep::Review => {
                self.duplicates.review(state, out);

                // Only a supermajority without our stake finalizes blocks without us. Any less needs our votes, and
                // our blocks to carry them if we are locked out on another fork.
                let us = chain.config.vote_account();
                let others_voted = self
                    .votes()
                    .reached_without(us, StakeThreshold::OverTwoThirds, chain.forks);
                if let Some(voted) = others_voted {
                    self.first_vote.others_voted(chain.now, voted);
                }
                self.observed
                    .cluster
                    .track_lag(chain.now, self.timeline.slot_time, chain.forks);
            }
        }
    }

    fn tower_effect(&mut self, effect: sundog_tower::Effect, chain: &ChainView<'_>, out: &mut Out) {
        use sundog_tower::Effect as E;
        match effect {
            E::Save { id, bytes } => out.push(Effect::Save { id, bytes }),
            E::Vote { blockhash_of, .. }
                if voting::is_stale(blockhash_of, self.votes(), chain) && self.lag(chain) != Lag::GaveUp =>
            {
                out.counters().stale_votes += 1;
            }
            E::Vote {
                vote,
                blockhash_of,
                last_slot,
            } => {
                if let Some(vote) = self.voting.prepare(vote, last_slot, blockhash_of, chain) {
                    out.push(Effect::Vote(OurVote::Tower(Box::new(vote))));
                }
            }
            E::Root { slot } => out.push(Effect::Rooted(slot)),
            E::Reset { slot } => self.build_on(slot, chain, out),
            E::Confirmed { slot, hash } => {
                out.push(Effect::Confirmed(slot));
                // A root may take more slots than a short schedule has left, and a confirmed block is not rolled back.
                if let Some(Frozen { bank, .. }) = chain.forks.get(slot)
                    && bank.hash() == hash
                    && chain.depth_in_reserve(slot).is_some()
                {
                    out.push(Effect::FixSchedule(Arc::clone(bank)));
                }
            }
            E::Finalized { slot } => out.push(Effect::Finalized(slot)),
            E::OtherVersion { slot, hash } => {
                let state = LocalState {
                    tower: &self.tower,
                    chain,
                };
                self.duplicates.other_version(slot, hash, &state, out);
            }
            E::Diverged(found) => out.event(Event::Diverged(Box::new(found))),
            E::Abandoned { slot, hash, root } => out.event(Event::Abandoned { slot, hash, root }),
            E::Abstained { slot, why } => self.voting.abstain(slot, why, out),
        }
    }

    fn frozen(&mut self, frozen: &Frozen, chain: &ChainView<'_>, out: &mut Out) {
        let bank = &frozen.bank;
        if let Some(first) = self.first_vote.awaited_vote(bank.slot()) {
            let landed = voting::our_state(bank, chain.config).and_then(|ours| ours.lockouts.last().copied());
            self.first_vote.landed = landed.is_some_and(|(slot, _)| slot >= first.get());
        }

        let epoch_stakes = bank.current_epoch_stakes();
        let block = Block {
            slot: bank.slot(),
            parent: bank.parent_slot(),
            parent_hash: bank.parent_hash(),
            hash: bank.hash(),
            block_id: frozen.block_id.unwrap_or_default(),
            leader: bank.leader(),
            mine: frozen.mine,
            is_hot_spare: chain.config.is_hot_spare(bank),
            votes: voting::voter_states(bank, chain.config),
            total_stake: epoch_stakes.total(),
            epoch_stakes,
        };

        let is_in_reserve = chain.depth_in_reserve(chain.forks.highest()).is_some();
        self.tower.keep_lockouts_short(is_in_reserve);
        self.feed(chain.now, sundog_tower::Input::Frozen(block), out);
    }

    fn maintain(&mut self, chain: &ChainView<'_>, out: &mut Out) {
        // Broadcast our last block on this fork again if it is taking too long to propagate.
        if let Some(slot) = self.tower.resend(chain.now) {
            let mut shreds = chain.ledger.data_shreds(slot).unwrap_or_default();
            shreds.truncate(RESENT_SHREDS_MAX);
            out.counters().spread_again += 1;
            out.turbine(sundog_turbine::Input::OwnAgain { shreds });
        }

        // The newest votes may all be for blocks that are not duplicate-confirmed, and no trace begins at those.
        let mut voted = self.observed.wanted(chain).into_iter().collect_set();
        voted.extend(self.tower.newest_chosen().filter(|slot| chain.forks.lacks(*slot)));
        for slot in voted {
            out.push(Effect::Then(Step::Tower(TowerStep::Trace(slot))));
        }
        out.push(Effect::Then(Step::Tower(TowerStep::GiveUp)));
        out.push(Effect::Then(Step::Tower(TowerStep::Review)));
    }
}

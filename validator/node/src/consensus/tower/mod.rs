//! Tower BFT in the node: connects [`sundog_tower`] to blocks, gossip and the leaders.
//!
//! The *reserve* is the end of the known leader schedule. There a leader *saves slots*: it stops producing while too
//! little stake has its fork, so that the schedule lasts until the cluster has recovered. See `reserve.rs`.

pub(crate) mod dump;
mod duplicate_blocks;
pub(crate) mod input;
mod leader;
mod leader_plan;
pub(crate) mod leader_rules;
mod observed_votes;
mod obstacles;
pub(crate) mod report;
mod reserve;
pub(crate) mod start;
pub(crate) mod vote_observer;
mod voting;

pub(crate) use sundog_tower::Consensus as Tower;

use super::{
    chain_view::{ChainView, ConsensusInit},
    cluster_progress::reached_by_others,
    cluster_votes::{ClusterVotes, Lag},
    ports::{self, Effect, LeaderStep, Out},
    report::Report,
};
use crate::{ports::Event, replay::progress::Frozen, slot_clock::view::Expected};
use dump::Dumped;
use duplicate_blocks::{DuplicateBlocks, LocalState};
use input::Input;
use leader::{Leader, Next};
use leader_rules::FirstVote;
use observed_votes::ObservedVotes;
use report::TowerReport;
use solana_transaction::versioned::VersionedTransaction;
use std::sync::Arc;
use sundog_cheats::Timeline;
use sundog_marks::Mark;
use sundog_runtime::Bank;
use sundog_tower::{Block, Effect as TowerEffect, Input as TowerInput, SavedError, VoterState};
use sundog_types::{
    Epoch, Machine as _, Now, Slot, StakeThreshold, compact::CompactCollect, machine::earliest, vote::VoteOnWire,
};
use voting::Voting;

/// The most data shreds of a block that are sent again at once: what a busy node sends in a tenth of a second.
const RESENT_SHREDS_MAX: usize = 2_048;

pub(crate) struct TowerBft {
    pub(crate) tower: Tower,
    pub(crate) leader: Leader,
    pub(crate) observed: ObservedVotes,
    voting: Voting,
    pub(crate) duplicates: DuplicateBlocks,
    first_vote: FirstVote,
    /// Set while the node looks for votes of an earlier run, because it has no tower file.
    is_listening: bool,
}

impl TowerBft {
    /// Restores the tower. Also returns the slot of its last vote.
    pub(crate) fn restore(init: &ConsensusInit<'_>) -> Result<(Self, Option<Slot>), SavedError> {
        let mut restored = start::restore(init)?;
        restored.tower.act_as_temporary_node();
        let this = Self {
            tower: restored.tower,
            leader: Leader::new(init.root.slot()),
            observed: ObservedVotes::default(),
            voting: Voting::default(),
            duplicates: DuplicateBlocks::new(),
            first_vote: FirstVote::after(init.root.slot()),
            is_listening: restored.is_listening,
        };
        Ok((this, restored.last_vote))
    }

    /// Handles an input that both consensus protocols take.
    pub(super) fn handle_common(&mut self, input: ports::Input<'_>, chain: &ChainView<'_>, out: &mut Out) {
        use ports::Input;
        match input {
            Input::Start => {
                if let Some(ours) = voting::our_state(chain.forks.root_bank(), chain.config) {
                    self.feed(TowerInput::OwnVote(ours), chain, out);
                }
            }
            Input::Resumed => self.leader.resume(chain),
            Input::Epoch(bank, epoch) => self.add_epoch(bank, epoch, chain, out),
            Input::Frozen(frozen) => self.frozen(frozen, chain, out),
            Input::Dead(slot) => self.feed(TowerInput::Dead(slot), chain, out),
            Input::Offered { from, slot, shreds } => {
                let block_id = shreds.last().map(|shred| shred.merkle_root());
                let state = LocalState::new(&self.tower, chain);
                if self.duplicates.clear_for_synced_block(slot, block_id, &state, out) {
                    out.turbine(sundog_turbine::Input::Synced { from, shreds });
                }
            }
            Input::RootMoved => self.duplicates.set_root(chain.forks.root()),
            Input::Saved(id) => self.feed(TowerInput::Saved { id }, chain, out),
            Input::ClockWaited(delay) => self.leader.postpone(delay),
            Input::Timeout => self.timeout(chain, out),
            Input::Maintain => self.maintain(chain, out),
        }
    }

    /// Handles an input that only Tower BFT takes.
    pub(crate) fn handle(&mut self, input: Input<'_>, chain: &ChainView<'_>, out: &mut Out) {
        match input {
            Input::ClusterOnline => self.leader.build_on(chain.forks.root()),
            Input::ScheduleExtended => self.observed.schedule_extended(chain, out),
            Input::Stored(slot) => self.first_vote.was_stored(slot),
            Input::LedgerReplayed => self.feed(TowerInput::LedgerReplayed, chain, out),

            Input::GossipVote(from, transaction) => {
                observed_votes::verify_if_relevant(from, transaction, &self.tower, chain, out);
            }
            Input::VerifiedVote(transaction) => self.count_vote(transaction, chain, out),
            Input::DirectVote(transaction) => {
                if chain.config.policies.votes.broadcasts {
                    self.count_vote(transaction, chain, out);
                }
            }
            Input::Announced(node, slots) => {
                self.observed.note_announced(node, slots, chain, out);
                for &slot in slots {
                    self.feed(TowerInput::Announced { node, slot }, chain, out);
                }
            }

            Input::Duplicate(slot) => {
                self.duplicates.record_duplicate_proof(slot);
                self.feed(TowerInput::Duplicate(slot), chain, out);
            }
            Input::Ancestors(hashes) => {
                let state = LocalState::new(&self.tower, chain);
                self.duplicates.ancestors_agreed(hashes, &state, out);
            }
            Input::Dumped(dumped) => self.dumped(dumped, chain, out),
        }
    }

    /// Lets a node without a tower file vote, once it would have seen the votes of an earlier run.
    pub(super) fn end_input(&mut self, chain: &ChainView<'_>, out: &mut Out) {
        if self.is_listening && start::has_listened(self.votes(), self.tip(chain), chain) {
            self.is_listening = false;
            self.feed(TowerInput::CaughtUp, chain, out);
        }
    }

    pub(super) fn poll_leader(&mut self, chain: &ChainView<'_>, out: &mut Out) -> Option<LeaderStep> {
        loop {
            let is_saving_slots = |tip| self.observed.reserve.should_wait(tip, &self.observed.cluster, chain);
            let slot = match self.leader.poll(chain, is_saving_slots)? {
                Next::Step(step) => return Some(step),
                Next::Due(slot) => slot,
            };

            // If the cluster has not waited for this node, a block in this slot would only be a fork.
            if chain.clock.can_catch_up() {
                let slots_behind = reached_by_others(self.votes(), chain).get().saturating_sub(slot.get());
                if slots_behind > 0 {
                    Mark::LateLeaderYields.hit();
                    tracing::info!(%slot, "skipped our leader slot: this node was late, and the cluster has moved on");
                    self.leader.skip(slot);
                    return Some(LeaderStep::CatchUp(slots_behind));
                }
            }

            let Some(why) = self.reason_to_skip(slot, chain) else {
                return Some(LeaderStep::Begin(self.leader.begin(slot, chain)));
            };
            tracing::info!(%slot, "skipped our leader slot: this node {why}");
            self.report_unpropagated(slot, chain, out);
            self.leader.skip(slot);
        }
    }

    pub(super) fn expected(&self, chain: &ChainView<'_>) -> Expected<'_> {
        let tip = self.tip(chain);
        // The reserve is costly to check, and matters only once a whole slot has passed without a block.
        let is_overdue = chain
            .clock
            .slot_end(tip.next())
            .is_some_and(|end| chain.now.since(end) > chain.clock.slot_time());
        Expected {
            open: tip.next(),
            timeouts: None,
            lacks_header: false,
            is_saving_slots: is_overdue && self.is_saving_slots(chain),
            awaits_hashes_since: self.leader.awaits_hashes_since(chain),
        }
    }

    pub(super) fn poll_timeout(&self, chain: &ChainView<'_>) -> Option<Now> {
        let mut leading = self.leader.poll_timeout(chain);
        if leading.is_some() && self.is_saving_slots(chain) {
            leading = None;
        }
        let voting = earliest(self.tower.poll_timeout(), self.voting.poll_timeout());
        earliest(voting, leading)
    }

    pub(super) fn check_invariants(&self, chain: &ChainView<'_>) {
        self.tower.check_invariants();
        self.leader.check_invariants();
        assert!(
            chain.root <= self.tower.root(),
            "the node has rooted {}, but its tower has not",
            chain.root
        );
    }

    pub(super) fn tip(&self, chain: &ChainView<'_>) -> Slot {
        self.leader.tip(chain)
    }

    /// The block that RPC calls `processed`: the tower's choice, or our last vote if that choice does not include it.
    ///
    /// The tip stays where it is while we lead, but our votes move on and may confirm a later block. A client that sees
    /// that confirmation must find the block at `processed` too, as it does in Agave.
    pub(super) fn processed(&self, chain: &ChainView<'_>) -> Slot {
        let chosen = self.leader.chosen(chain);
        if let Some(voted) = self.voting.last_cast
            && chain.forks.get(voted).is_some()
            && chain.forks.ancestor_not_above(chosen, voted) != Some(voted)
        {
            return voted;
        }
        chosen
    }

    pub(super) const fn votes(&self) -> &ClusterVotes {
        &self.observed.cluster
    }

    /// Whether this node is behind the cluster's votes, or has given up on catching up with them.
    pub(super) fn lag(&self, chain: &ChainView<'_>) -> Lag {
        // A node whose gap has stopped shrinking gives up, and votes and leads on the forks that it has. That helps
        // only if the cluster needs this node, so it waits while a supermajority makes progress without it.
        let cluster_advances_without_us = self.first_vote.others_advance(chain.now, chain.clock.slot_time());
        let may_give_up = !cluster_advances_without_us;
        self.votes().lag(chain.forks, may_give_up)
    }

    pub(super) fn report(&self, chain: &ChainView<'_>) -> Report {
        let report = TowerReport::new(&self.tower, self.voting.abstained, chain.forks, chain.confirmed);
        Report::Tower(Box::new(report))
    }

    /// Gives the tower an input, and acts on its effects.
    pub(crate) fn feed(&mut self, input: TowerInput, chain: &ChainView<'_>, out: &mut Out) {
        let mut effects = Vec::new();
        self.tower.handle(chain.now, input, &mut effects);
        self.apply(effects, chain, out);
    }

    fn timeout(&mut self, chain: &ChainView<'_>, out: &mut Out) {
        self.voting.publish_if_due(chain, out);
        let mut effects = Vec::new();
        self.tower.handle_timeout(chain.now, &mut effects);
        self.apply(effects, chain, out);
        self.leader.wake();
    }

    fn apply(&mut self, effects: Vec<TowerEffect>, chain: &ChainView<'_>, out: &mut Out) {
        let mut cast = Vec::new();
        for effect in effects {
            match effect {
                TowerEffect::Save { id, bytes } => out.push(Effect::Save { id, bytes }),
                TowerEffect::Vote {
                    vote,
                    blockhash_of,
                    last_slot,
                } => cast.extend(self.cast(vote, last_slot, blockhash_of, chain, out)),
                TowerEffect::Root { slot } => out.push(Effect::Rooted(slot)),
                TowerEffect::Reset { slot } => self.leader.build_on(slot),
                TowerEffect::Confirmed { slot, hash } => {
                    out.push(Effect::Confirmed(slot));
                    // Normally only a root extends the leader schedule, but in the reserve the schedule may run out
                    // before the next root. A confirmed block is not rolled back either, so extend it from this one.
                    if let Some(Frozen { bank, .. }) = chain.forks.get(slot)
                        && bank.hash() == hash
                        && chain.depth_in_reserve(slot).is_some()
                    {
                        out.push(Effect::ExtendSchedule(Arc::clone(bank)));
                    }
                }
                TowerEffect::Finalized { slot } => out.push(Effect::Finalized(slot)),
                TowerEffect::OtherVersion { slot, hash } => {
                    let state = LocalState::new(&self.tower, chain);
                    self.duplicates.other_version(slot, hash, &state, out);
                }
                TowerEffect::Diverged(found) => out.event(Event::Diverged(Box::new(found))),
                TowerEffect::Abandoned { slot, hash, root } => out.event(Event::Abandoned { slot, hash, root }),
                TowerEffect::Abstained { slot, why } => self.voting.abstain(slot, why, out),
            }
        }

        // Our vote counts like any other. Counting it runs the tower again, whose effects must follow those above.
        for transaction in cast {
            self.count_vote(&transaction, chain, out);
        }
    }

    /// Sends a vote that the tower has saved, unless it is far behind the cluster's. Returns its transaction.
    fn cast(
        &mut self,
        vote: VoteOnWire,
        slot: Slot,
        blockhash_of: Slot,
        chain: &ChainView<'_>,
        out: &mut Out,
    ) -> Option<VersionedTransaction> {
        if voting::is_stale(blockhash_of, self.votes(), chain) && self.lag(chain) != Lag::GaveUp {
            out.counters().stale_votes += 1;
            return None;
        }

        let processed = self.processed(chain);
        let transaction = self.voting.cast(vote, slot, blockhash_of, chain, out)?;
        self.first_vote.cast.get_or_insert(slot);
        out.is_view_stale |= self.processed(chain) != processed;
        Some(transaction)
    }

    /// Counts a verified vote toward optimistic confirmation.
    fn count_vote(&mut self, transaction: &VersionedTransaction, chain: &ChainView<'_>, out: &mut Out) {
        let Some(vote) = self.observed.add(transaction, chain, out) else {
            return;
        };
        let Some(slot) = vote.last_slot() else { return };
        let vote_account = vote.vote_account;
        let seen = TowerInput::VoteSeen {
            vote_account,
            slot: Slot::new(slot),
            hash: vote.hash,
            block_id: vote.block_id,
        };
        self.feed(seen, chain, out);

        if chain.config.vote_account() == Some(vote_account) {
            let ours = VoterState {
                vote_account,
                stake: 0,
                lockouts: vote.slots,
                root: vote.root,
                last_timestamp: vote.timestamp.unwrap_or_default(),
            };
            self.feed(TowerInput::OwnVote(ours), chain, out);
        }
    }

    fn add_epoch(&mut self, bank: &Bank, epoch: Epoch, chain: &ChainView<'_>, out: &mut Out) {
        let Some(stakes) = bank.epoch_stakes(epoch) else { return };
        let first = Slot::new(bank.epoch_schedule().get_first_slot_in_epoch(epoch.get()));
        self.feed(TowerInput::Epoch { first, stakes }, chain, out);
    }

    fn dumped(&mut self, dumped: Dumped, chain: &ChainView<'_>, out: &mut Out) {
        for slot in dumped.dead_orphans {
            self.feed(TowerInput::Dumped { slot, proven: false }, chain, out);
        }
        let dumped_input = TowerInput::Dumped {
            slot: dumped.slot,
            proven: dumped.is_proven,
        };
        self.feed(dumped_input, chain, out);
        self.leader.replan();
    }

    /// Whether this node leads no slot for now, so that the leader schedule lasts until the cluster is back.
    fn is_saving_slots(&self, chain: &ChainView<'_>) -> bool {
        !chain.producer.is_busy() && self.observed.reserve.should_wait(self.tip(chain), self.votes(), chain)
    }

    /// Whether the cluster has passed our `slot`, with a block on the same parent that we are still replaying. Our block
    /// would fork off from a chain that we are about to join, and our vote for it could split the stake.
    pub(super) fn is_overtaken(&self, slot: Slot, chain: &ChainView<'_>) -> bool {
        chain.is_replaying_child_after(self.tip(chain), slot) && reached_by_others(self.votes(), chain) > slot
    }

    /// Why we cannot lead `slot`, worded to follow "this node".
    fn reason_to_skip(&self, slot: Slot, chain: &ChainView<'_>) -> Option<String> {
        if let Some(why) = chain.producer.obstacle(slot, chain.config, chain.turbine) {
            return Some(why.to_owned());
        }

        if self.is_overtaken(slot, chain) {
            return Some("is still replaying a later block, and the cluster has moved on".to_owned());
        }

        let obstacle = self.leader_obstacle(slot, chain, &Timeline::default())?;
        Some(obstacle.diagnosis().to_string())
    }

    fn report_unpropagated(&self, slot: Slot, chain: &ChainView<'_>, out: &mut Out) {
        let parent = self.tip(chain);
        if let Some(last) = self.tower.latest_leader_slot(parent)
            && !self.tower.may_build(parent, slot)
        {
            out.counters().unpropagated += 1;
            out.event(Event::Unpropagated { slot, last });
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
        self.feed(TowerInput::Frozen(block), chain, out);
    }

    fn maintain(&mut self, chain: &ChainView<'_>, out: &mut Out) {
        self.voting.republish_if_due(chain, out);

        // Broadcast our last block on this fork again if it is taking too long to propagate.
        if let Some(slot) = self.tower.resend(chain.now) {
            let mut shreds = chain.ledger.data_shreds(slot).unwrap_or_default();
            shreds.truncate(RESENT_SHREDS_MAX);
            out.counters().spread_again += 1;
            out.turbine(sundog_turbine::Input::Rebroadcast { shreds });
        }

        let state = LocalState::new(&self.tower, chain);
        self.duplicates.expire_repairs(&state, out);
        self.duplicates.review(&state, out);

        // Check that we have the right ancestors for the blocks that others voted for. That check starts only from a
        // duplicate-confirmed block, and the newest votes may be for none. So add the latest one, if we lack it.
        let mut voted = self.observed.missing_voted_slots(chain).into_iter().collect_set();
        voted.extend(
            self.tower
                .latest_duplicate_confirmed_slot()
                .filter(|slot| chain.forks.lacks(*slot)),
        );
        self.duplicates.dump_wrong_ancestor(&voted, &state, out);

        // Record whether the cluster advances without us, which takes a supermajority that does not count our stake.
        // With less, the cluster needs our votes. If we are locked out on another fork, it also needs our blocks,
        // because they carry those votes.
        let us = chain.config.vote_account();
        let cluster = &mut self.observed.cluster;
        if let Some(voted) = cluster.reached_without(us, StakeThreshold::OverTwoThirds, chain.forks) {
            self.first_vote.others_voted(chain.now, voted);
        }
        cluster.track_lag(chain.now, chain.clock.slot_time(), chain.forks);
    }
}

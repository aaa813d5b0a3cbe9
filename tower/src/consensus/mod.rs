//! The consensus machine: frozen banks and votes go in, and our votes, roots and resets come out.
//!
//! [`Consensus`] is the deciding half of Agave's `ReplayStage`. It routes each input (`replay.rs`) between parts that
//! own their state. The voting rules are pure functions over those parts (`select.rs`).
//!
//! | file | owns | in Agave |
//! |---|---|---|
//! | `progress_map.rs` | frozen banks, their weights and propagation | `ProgressMap`, `HeaviestSubtreeForkChoice` |
//! | [`commitment`](crate::commitment) | the stake that voted for each block | `VoteTracker` |
//! | `gossip_votes.rs` | each validator's latest gossip vote | `LatestValidatorVotesForFrozenBanks` |
//! | `duplicate_slots.rs` | dead, duplicate and purged slots | `DuplicateSlotsTracker` |
//! | [`duplicate_repair`] | which block to dump and repair; the node drives it | `AncestorHashesService` |
//! | `hash_mismatch.rs` | bank hashes that the cluster disputes | `dump_then_repair_correct_slots` |
//! | `voting.rs` | our tower, and the vote that is being saved | `Tower`, `VotingService` |
//! | `vote_refresh.rs` | when to resend our last vote | `LastVoteRefreshTime` |
//! | `last_decision.rs` | the block to build on, and why we did not vote | `last_reset`, `HeaviestForkFailures` |
//! | `commitment_cache.rs` | the confirmed and finalized slots | `BlockCommitmentCache` |
//! | `optimistic_verifier.rs` | confirmed blocks that are not rooted yet | `OptimisticConfirmationVerifier` |

mod commitment_cache;
mod config;
pub mod duplicate_repair;
mod duplicate_slots;
mod fork_stats;
mod gossip_votes;
mod hash_mismatch;
mod last_decision;
mod marked;
mod optimistic_verifier;
mod progress_map;
mod replay;
#[cfg(test)]
mod samples;
mod select;
#[cfg(test)]
mod tests;
mod vote_refresh;
mod voting;

pub use config::{Checks, ConsensusConfig};

use crate::commitment::Commitment;
use crate::{Decision, Effect, ForkChoice, Input, Lockouts, Metrics, RootFork, SavedTower, Tower};
use commitment_cache::BlockCommitmentCache;
use duplicate_slots::DuplicateSlotsTracker;
use gossip_votes::LatestGossipVotes;
use hash_mismatch::MismatchDetector;
use last_decision::LastDecision;
use optimistic_verifier::OptimisticConfirmationVerifier;
use progress_map::ProgressMap;
use std::{sync::Arc, time::Duration};
use sundog_marks::Mark;
use sundog_types::{Effects, Hash, Machine, Now, Pubkey, Slot, schedule::LEADER_WINDOW_SLOTS, sign::Sign};
use voting::Voting;

/// A node is *stranded* if it trails the duplicate-confirmed fork by this many slots. With a smaller gap, it is most
/// likely still repairing that fork. This must be less than the number of votes that are kept of each voter.
const STRANDED_SLOTS: u64 = 32;
/// The gap cannot grow once leaders hold back at the end of the schedule. There a node is stranded when repair has had
/// this long. Anywhere else, inferring block IDs so early can halt a cluster that would recover from a duplicate.
const STRANDED_TIME: Duration = Duration::from_secs(10);

/// Tower BFT for one node.
pub struct Consensus {
    config: ConsensusConfig,
    progress: ProgressMap,
    commitment: Commitment,
    gossip_votes: LatestGossipVotes,
    /// The latest slot that gossip votes have duplicate-confirmed, and when they did.
    latest_confirmation: Option<(Slot, Now)>,
    duplicates: DuplicateSlotsTracker,
    mismatch: MismatchDetector,
    voting: Voting,
    decision: LastDecision,
    commitment_cache: BlockCommitmentCache,
    optimistic_verifier: OptimisticConfirmationVerifier,
    /// See [`Self::keep_lockouts_short`].
    keeps_lockouts_short: bool,
    /// See [`Self::act_as_temporary_node`].
    is_temporary: bool,
    metrics: Metrics,
}

impl Consensus {
    /// A machine that starts at a rooted block. Without a vote account, it follows the chain without voting. `saved` is
    /// what [`SavedTower::decode`] read. Without it, [`ConsensusConfig::start`] says whether we may vote at once.
    #[must_use]
    pub fn new(
        config: ConsensusConfig,
        vote_account: Option<Pubkey>,
        root_fork: impl Into<RootFork>,
        saved: Option<SavedTower>,
        signer: Arc<dyn Sign>,
    ) -> Self {
        assert!(config.max_blocks >= 64, "a tree that holds no full tower is of no use");
        let root_fork = root_fork.into();
        let root = root_fork.root();
        let (root_slot, _) = root;

        Self {
            config,
            progress: ProgressMap::new(root),
            commitment: Commitment::new(root_slot),
            gossip_votes: LatestGossipVotes::default(),
            latest_confirmation: None,
            duplicates: DuplicateSlotsTracker::default(),
            mismatch: MismatchDetector::default(),
            voting: Voting::new(&config, vote_account, root_fork, saved, signer),
            decision: LastDecision::new(root),
            commitment_cache: BlockCommitmentCache::new(root_slot),
            optimistic_verifier: OptimisticConfirmationVerifier::default(),
            keeps_lockouts_short: false,
            is_temporary: false,
            metrics: Metrics::default(),
        }
    }

    /// Whether later votes must also pass the vote threshold at depth five. A fork that the cluster has not adopted
    /// then locks us out for at most 32 slots instead of 256 (protocol/banks.md#the-reserve).
    pub const fn keep_lockouts_short(&mut self, is_on: bool) {
        self.keeps_lockouts_short = is_on;
    }

    /// Makes a node without a vote account lead for the validator whose slots the schedule gives to its identity
    /// (protocol/tower.md#held-back).
    pub fn act_as_temporary_node(&mut self) {
        self.is_temporary = self.voting.vote_account().is_none();
    }

    /// The machine's counters.
    #[must_use]
    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// This node's tower.
    #[must_use]
    pub fn tower(&self) -> &Tower {
        self.voting.tower()
    }

    /// Read access to the fork choice.
    #[must_use]
    pub fn fork_choice(&self) -> &ForkChoice {
        self.progress.fork_choice()
    }

    /// The newest root.
    #[must_use]
    pub fn root(&self) -> Slot {
        self.progress.root()
    }

    /// The block to build on: the root until [`Effect::Reset`] says otherwise.
    #[must_use]
    pub fn reset_block(&self) -> (Slot, Hash) {
        self.decision.reset_block()
    }

    /// How many votes and marked slots are remembered. The tree is not counted: it has a bound of its own.
    #[must_use]
    pub fn remembered(&self) -> usize {
        let marked = self.duplicates.len() + self.optimistic_verifier.len() + self.progress.propagation().len();
        self.commitment.len() + self.gossip_votes.len() + marked
    }

    /// Whether our vote history accounts for every lockout in a tower that was signed for our vote account.
    #[must_use]
    pub fn knows_vote(&self, votes: &[(u64, u32)], root: Option<u64>) -> bool {
        self.voting.history.knows(&Lockouts::from_parts(votes, root))
    }

    /// The latest outcome of vote selection, once it has run.
    #[must_use]
    pub fn decision(&self) -> Option<&Decision> {
        self.decision.get()
    }

    /// The first slot of a bank hash mismatch with the cluster. We do not vote while there is one.
    #[must_use]
    pub fn diverged(&self) -> Option<Slot> {
        self.mismatch.slot()
    }

    /// The latest unrooted block that we produced on the fork that ends in `slot`.
    #[must_use]
    pub fn latest_leader_slot(&self, slot: Slot) -> Option<Slot> {
        self.progress.latest_leader_slot(slot)
    }

    /// Whether [our latest block](Self::latest_leader_slot) on this fork has propagated, or there is none.
    #[must_use]
    pub fn is_propagated(&self, slot: Slot) -> bool {
        self.progress.check_leader_slot_propagated(slot).is_ok()
    }

    /// Whether we may produce `slot` on `parent` (protocol/tower.md#propagation). Our previous block on that fork must
    /// have propagated, unless it is so recent that it may still be on its way.
    #[must_use]
    pub fn may_build(&self, parent: Slot, slot: Slot) -> bool {
        let Some(ours) = self.latest_leader_slot(parent) else {
            return true;
        };
        let is_recent = slot
            .since(ours)
            .is_none_or(|distance| distance.get() < LEADER_WINDOW_SLOTS);
        is_recent || self.is_propagated(ours)
    }

    /// Our latest block on the fork that we build on, if it has not propagated and is due for a retransmit
    /// (protocol/tower.md#propagation). The block then counts as sent.
    pub fn resend(&mut self, now: Now) -> Option<Slot> {
        let slot = self.progress.poll_retransmit(now, self.reset_block().0)?;
        Mark::BlockResent.hit();
        Some(slot)
    }

    /// The duplicate-confirmed version of a slot: its bank hash, and its block ID if enough votes agree on one.
    #[must_use]
    pub fn duplicate_confirmed_version(&self, slot: Slot) -> Option<(Hash, Option<Hash>)> {
        let hash = self.commitment.duplicate_confirmed_hash(slot)?;
        Some((hash, self.commitment.block_id(slot, hash)))
    }

    /// Like [`Self::duplicate_confirmed_version`], for a slot whose block we have stored. `stored_id` is the ID of that
    /// block, and `leader` is the identity that signed it.
    ///
    /// A leader votes for its own block without an ID, so the other voters may fall short of a third. An honest leader
    /// signs only one block, so a node that is stranded below the confirmed fork counts that vote for the stored
    /// block (protocol/tower.md#duplicates).
    #[must_use]
    pub fn duplicate_confirmed_version_of_stored(
        &self,
        now: Now,
        slot: Slot,
        leader: &Pubkey,
        stored_id: Hash,
    ) -> Option<(Hash, Option<Hash>)> {
        let (hash, named_id) = self.duplicate_confirmed_version(slot)?;
        let is_halted = self.keeps_lockouts_short
            && self
                .latest_confirmation
                .is_some_and(|(_, at)| now.since(at) >= STRANDED_TIME);
        if named_id.is_some() || !(is_halted || self.is_stranded_below(slot)) {
            return Some((hash, named_id));
        }

        // Once we have replayed the block, its result says more about it than the leader's vote does.
        let is_replayed = self.progress.forks().contains(slot) || self.duplicates.is_dead(slot);
        if is_replayed || self.duplicates.slots().contains(&slot) {
            return Some((hash, None));
        }

        let block_id = self.commitment.block_id_with_leader((slot, hash), leader, stored_id);
        if block_id.is_some() {
            Mark::StrandedNodeInfersBlockId.hit();
            if !self.is_stranded_below(slot) {
                Mark::StrandedByHalt.hit();
            }
        }
        Some((hash, block_id))
    }

    /// Whether we are stranded below `slot`. Take the latest duplicate-confirmed block that is at least
    /// [`STRANDED_SLOTS`] before it, or else the root. Either we have not replayed that block, or it is more than twice
    /// as far back.
    fn is_stranded_below(&self, slot: Slot) -> bool {
        let earlier = self
            .commitment
            .latest_duplicate_confirmed_through(slot.saturating_sub(STRANDED_SLOTS));

        let mut last_replayed = self.root();
        if let Some((earlier_slot, _)) = earlier
            && earlier_slot > self.root()
        {
            if self.progress.key_of(earlier_slot) != earlier {
                return true;
            }
            last_replayed = earlier_slot;
        }

        // After a long partition, gossip has only the newest votes, and a halted cluster casts no more.
        slot > last_replayed.saturating_add(2 * STRANDED_SLOTS)
    }

    /// The block IDs in the votes for another bank hash than ours in `slot`. A leader's own vote has the default ID.
    pub fn conflicting_block_ids(&self, slot: Slot) -> impl Iterator<Item = Hash> {
        let is_rival = move |hash: &Hash| self.progress.key_of(slot).is_some_and(|(_, ours)| ours != *hash);
        let rivals = self.commitment.versions(slot).filter(is_rival);
        rivals.flat_map(move |hash| self.commitment.voters(slot, hash).map(|(_, block_id)| block_id))
    }

    /// The latest duplicate-confirmed slot, whether or not we have its block.
    #[must_use]
    pub fn latest_duplicate_confirmed_slot(&self) -> Option<Slot> {
        self.commitment.latest_duplicate_confirmed()
    }

    /// The latest descendant of `slot` that we have in its duplicate-confirmed version.
    #[must_use]
    pub fn latest_duplicate_confirmed_descendant(&self, slot: Slot) -> Option<Slot> {
        let forks = self.progress.forks();
        let is_confirmed = |slot| match self.progress.key_of(slot) {
            Some((_, hash)) => self.commitment.duplicate_confirmed_hash(slot) == Some(hash),
            None => false,
        };
        forks
            .slots()
            .rev()
            .take_while(|later| *later > slot)
            .find(|later| is_confirmed(*later) && forks.is_ancestor(slot, *later))
    }
}

impl Machine for Consensus {
    type Input = Input;
    type Effect = Effect;

    fn handle(&mut self, now: Now, input: Input, out: &mut Effects<Effect>) {
        if let Err(why) = self.route(now, input, out) {
            self.metrics.dropped[why] += 1;
        }
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Effects<Effect>) {
        if self.poll_timeout().is_some_and(|deadline| now.reached(deadline)) {
            self.refresh_last_vote(now, out);
        }
    }

    fn poll_timeout(&self) -> Option<Now> {
        self.voting.refresh_deadline()
    }

    fn check_invariants(&self) {
        self.progress.check_invariants(self.config.max_blocks);
        self.decision.check_invariants(&self.progress);
        self.commitment.check_invariants(self.root());
        self.duplicates.check_invariants(self.root());
        self.mismatch.check_invariants(self.root());
        self.voting.check_invariants(self.root());
        self.commitment_cache.check_invariants(self.root());
        self.optimistic_verifier.check_invariants(self.root());
    }
}

//! The machine: blocks and votes in; votes, roots and the block to build on out.

mod admit;
mod decide;
mod diverge;
mod duplicate_blocks;
mod kept;
mod refresh;
mod settle;
#[cfg(test)]
mod tests;

use crate::commitment::Commitment;
use crate::compat::Quirks;
use crate::decision::Decision;
use crate::fork_choice::{BlockKey, ForkChoice};
use crate::fork_tree::{Forks, MAX_BLOCKS};
use crate::lockouts::Lockouts;
use crate::metrics::{DropReason, Metrics};
use crate::ports::{Divergence, Effect, Input, VoterState};
use crate::promises::{Promises, Start};
use crate::propagated::Propagation;
use crate::root_fork::RootFork;
use crate::saved::SavedTower;
use crate::tower::Tower;
use kept::Kept;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use sundog_types::{
    Effects, Hash, Machine, Now, Pubkey, Slot, schedule::LEADER_WINDOW_SLOTS, sign::Sign, vote::VoteOnWire,
};

/// The most slots remembered as dead; the same limit holds for duplicates. When full, the oldest is evicted. They only
/// matter above the root, and a leader has few slots.
pub const MAX_MARKED_SLOTS: usize = 1_024;

/// A vote this many blocks below the tip is the oldest that can land: banks remember no older ones.
const MAX_LANDING_BLOCKS: u64 = 512;

/// The settings of [`Consensus`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConsensusConfig {
    /// The shortest time between two resends of a vote.
    pub refresh_after: Duration,
    /// The most blocks in the tree, including the root.
    pub max_blocks: usize,
    /// Which checks a vote must pass. A node that takes part in a cluster uses all of them.
    pub checks: Checks,
    /// What is known about earlier promises.
    pub start: Start,
}

/// The checks before a vote. A check is disabled only in simulations that show what it is for: without it, promises are
/// broken and conflicting blocks get rooted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Checks {
    /// No vote while an earlier one forbids it.
    pub lockout: bool,
    /// No vote that buries an earlier one deep while too little stake supports that one.
    pub threshold: bool,
    /// No vote that leaves the last vote's fork without a switch proof.
    pub switch: bool,
    /// No vote for a block built on an own block that too little stake has.
    pub propagation: bool,
}

impl Default for Checks {
    fn default() -> Self {
        Self { lockout: true, threshold: true, switch: true, propagation: true }
    }
}

impl Default for ConsensusConfig {
    fn default() -> Self {
        Self {
            refresh_after: Duration::from_secs(5),
            max_blocks: MAX_BLOCKS,
            checks: Checks::default(),
            start: Start::default(),
        }
    }
}

/// What is remembered of the last vote's block after it was thrown away.
#[derive(Clone, Debug)]
struct Purged {
    slot: Slot,
    /// Its ancestors that were not thrown away, down to the root at that time.
    under: BTreeSet<Slot>,
    /// The slot for which the cluster chose another version.
    duplicate: Slot,
    /// Whether votes chose that version, or only peers said so.
    proven: bool,
}

/// Tower BFT for one node.
pub struct Consensus {
    config: ConsensusConfig,
    vote_account: Option<Pubkey>,
    signer: Arc<dyn Sign>,
    forks: Forks<Kept>,
    root_fork: RootFork,
    choice: ForkChoice,
    commitment: Commitment,
    tower: Tower,
    promises: Promises,
    /// The root of the newest tower that is durable (or on chain).
    durable_root: Option<Slot>,
    /// A vote that waits for its tower to be durable, and the slot voted for.
    pending: Option<(Slot, VoteOnWire)>,
    /// The account's tower, to be taken over once the pending one is durable.
    unclaimed: Option<VoterState>,
    /// The id of the last tower to be saved.
    last_save: u64,
    refresh_at: Option<Now>,
    /// When a vote was last resent; until then, when a resend was first considered.
    refreshed: Option<Now>,
    /// The block whose last blockhash the last vote was sent with in this run.
    sent_on: Option<Slot>,
    /// The last decision, and when it was made.
    decision: Option<(Now, Decision)>,
    propagation: Propagation,
    purged: Option<Purged>,
    /// Blocks for which more than a third of the stake has another result, not judged yet. All are in the tree.
    suspects: BTreeSet<Slot>,
    /// The bank hash mismatch that keeps this node from voting.
    diverged: Option<Divergence>,
    /// Blocks above the root that more than two thirds voted for, the newest [`MAX_MARKED_SLOTS`].
    optimistic: BTreeSet<BlockKey>,
    /// Each staked voter's newest gossip vote for a block that was replayed here: Agave's `max_gossip_frozen_votes`.
    newest_votes: BTreeMap<Pubkey, BlockKey>,
    dead: BTreeSet<Slot>,
    duplicates: BTreeSet<Slot>,
    reported_versions: BTreeSet<Slot>,
    reset: BlockKey,
    confirmed: Slot,
    /// The newest supermajority root seen.
    settled: Slot,
    finalized: Slot,
    /// The block and the kind of reason that were reported last.
    abstained: Option<(Slot, &'static str)>,
    quirks: Quirks,
    metrics: Metrics,
}

impl Consensus {
    /// A machine that starts at an executed, final block. Without a vote account it follows without
    /// voting. `saved` is what [`SavedTower::decode`] read; without it, [`ConsensusConfig::start`] says whether it may vote
    /// at once.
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
        let start @ (root, hash) = root_fork.root();
        let mut tower = match (saved, vote_account) {
            (Some(saved), Some(account)) => saved.tower(account),
            _ => Tower::new(root),
        };
        let durable_root = tower.lockouts().root();
        let promises = Promises::new(config.start, tower.lockouts().last_voted());
        // If the start is above the tower's root, others have rooted past it, perhaps on another fork.
        tower.raise_root(root, |vote| root_fork.has(vote));
        Self {
            config,
            vote_account,
            signer,
            forks: Forks::new(root, Kept { hash, ..Kept::default() }),
            root_fork,
            choice: ForkChoice::new(start),
            commitment: Commitment::new(root),
            tower,
            promises,
            durable_root,
            pending: None,
            unclaimed: None,
            last_save: 0,
            refresh_at: None,
            refreshed: None,
            sent_on: None,
            decision: None,
            propagation: Propagation::default(),
            purged: None,
            suspects: BTreeSet::new(),
            diverged: None,
            optimistic: BTreeSet::new(),
            newest_votes: BTreeMap::new(),
            dead: BTreeSet::new(),
            duplicates: BTreeSet::new(),
            reported_versions: BTreeSet::new(),
            reset: start,
            confirmed: root,
            settled: root,
            finalized: root,
            abstained: None,
            quirks: Quirks::default(),
            metrics: Metrics::default(),
        }
    }

    /// Decides like the release that wrote version 2 recordings, liveness bugs included, so that they replay to the end.
    /// A live node must never call this.
    pub fn replay_v2_recording(&mut self) {
        self.quirks = Quirks::V2_RECORDING;
    }

    /// Whether [`Self::replay_v2_recording`] was called.
    #[must_use]
    pub fn replays_v2_recording(&self) -> bool {
        self.quirks == Quirks::V2_RECORDING
    }

    /// What was counted since the machine was made.
    #[must_use]
    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// This node's tower.
    #[must_use]
    pub fn tower(&self) -> &Tower {
        &self.tower
    }

    /// Read access to the fork choice.
    #[must_use]
    pub fn fork_choice(&self) -> &ForkChoice {
        &self.choice
    }

    /// The newest root.
    #[must_use]
    pub fn root(&self) -> Slot {
        self.forks.root()
    }

    /// The block to build on: the root until [`Effect::Reset`] says otherwise.
    #[must_use]
    pub fn reset_block(&self) -> (Slot, Hash) {
        self.reset
    }

    /// How many votes and marked slots are remembered. The tree is not counted: it has a bound of its own.
    #[must_use]
    pub fn remembered(&self) -> usize {
        let marked = self.dead.len() + self.duplicates.len() + self.reported_versions.len() + self.optimistic.len();
        self.commitment.len() + self.newest_votes.len() + marked + self.propagation.len()
    }

    fn key_of(&self, slot: Slot) -> Option<BlockKey> {
        self.forks.get(slot).map(|kept| (slot, kept.hash))
    }

    /// The last vote's slot, if it is above the root: otherwise it does not matter.
    fn last_vote(&self) -> Option<Slot> {
        self.tower.lockouts().last_voted().filter(|&slot| slot > self.forks.root())
    }

    /// The last vote's block if it is in the tree, in the version that was voted for.
    fn last_vote_key(&self) -> Option<BlockKey> {
        let key = self.key_of(self.last_vote()?)?;
        let other = |vote: &VoteOnWire| vote.hash != key.1 && vote.hash != Hash::default();
        (!self.tower.last_vote().is_some_and(other)).then_some(key)
    }

    /// Whether a tower of this node's account is already known: it promises nothing that this run or its tower file
    /// does not know.
    #[must_use]
    pub fn knows_vote(&self, votes: &[(u64, u32)], root: Option<u64>) -> bool {
        self.promises.knows(&Lockouts::from_parts(votes, root))
    }

    /// The last decision; none before the first block.
    #[must_use]
    pub fn decision(&self) -> Option<&Decision> {
        self.decision.as_ref().map(|(_, decision)| decision)
    }

    /// The block that this node executed differently from the others, if there is one. This node has then stopped
    /// voting.
    #[must_use]
    pub fn diverged(&self) -> Option<Slot> {
        self.diverged.as_ref().map(|found| found.slot)
    }

    /// The newest block above the root that this node produced, among the block of `slot` and its ancestors.
    #[must_use]
    pub fn newest_own(&self, slot: Slot) -> Option<Slot> {
        self.forks.get(slot)?.newest_own.filter(|own| *own > self.forks.root())
    }

    /// Whether enough stake has the newest own block on the chain up to `slot`; also true if there is none above the
    /// root.
    #[must_use]
    pub fn is_propagated(&self, slot: Slot) -> bool {
        self.newest_own(slot).is_none_or(|own| self.propagation.lacking(own).is_none())
    }

    /// Whether this node may make a block in `slot` on the block of `parent` (protocol/votes.md#propagation): its last
    /// block up to there has reached enough nodes, or is so young that it may still be on its way.
    #[must_use]
    pub fn may_build(&self, parent: Slot, slot: Slot) -> bool {
        let young = |own: Slot| slot.since(own).is_none_or(|distance| distance.get() < LEADER_WINDOW_SLOTS);
        self.newest_own(parent).is_none_or(|own| young(own) || self.is_propagated(own))
    }

    /// The newest own block on the fork that this node builds on, if it is to be sent again now because too few nodes
    /// have it (protocol/votes.md#propagation). Counts it as sent.
    pub fn resend(&mut self, now: Now) -> Option<Slot> {
        self.newest_own(self.reset.0).filter(|own| self.propagation.resend(now, *own))
    }

    /// Checks that the block tree, the fork choice and the commitment levels agree.
    fn check_blocks(&self) {
        let root = self.forks.root();
        assert_eq!(self.key_of(root), Some(self.choice.root()), "tower: fork choice must have the tree's root");
        assert_eq!(self.forks.len(), self.choice.len(), "tower: fork choice must have the tree's blocks");
        assert!(self.forks.len() <= self.config.max_blocks, "tower: the tree must stay within its capacity");
        assert_eq!(self.key_of(self.reset.0), Some(self.reset), "tower: the block to build on must be in the tree");
        assert!(self.finalized <= root.min(self.settled), "tower: only a rooted block may be finalized");
        assert!(root <= self.confirmed, "tower: the root must be confirmed");
        for marked in [&self.dead, &self.duplicates, &self.reported_versions, &self.suspects] {
            assert!(marked.first().is_none_or(|slot| *slot > root), "tower: marked slots must be above the root");
        }
    }

    /// Checks this node's tower against the root and against the vote that is being saved.
    fn check_own_votes(&self) {
        let lockouts = self.tower.lockouts();
        assert!(lockouts.root() >= Some(self.forks.root()), "tower: the tower's root must not trail the tree's");
        assert!(self.durable_root <= lockouts.root(), "tower: the durable root must not be ahead of the tower's");
        if let (Some(slot), Some(vote)) = (self.last_vote(), self.tower.last_vote()) {
            assert_eq!(vote.last_slot(), Some(slot.get()), "tower: the last vote must be the top lockout");
        }
        match &self.pending {
            // A supermajority may root past the vote while it is being saved.
            Some((slot, _)) if *slot <= self.forks.root() => {}
            Some((slot, _)) => assert_eq!(self.last_vote(), Some(*slot), "tower: the pending vote must be the last"),
            None => assert!(self.unclaimed.is_none(), "tower: only a save may delay adopting the account's tower"),
        }
    }
}

impl Machine for Consensus {
    type Input = Input;
    type Effect = Effect;

    fn handle(&mut self, now: Now, input: Input, out: &mut Effects<Effect>) {
        match input {
            Input::Dead(slot) | Input::Duplicate(slot) | Input::Forgotten { slot, .. } if slot <= self.forks.root() => {
                self.metrics.drop(DropReason::BelowRoot);
            }
            Input::Frozen(block) => self.frozen(now, block, out),
            Input::Dead(slot) => self.dead(slot, out),
            Input::Duplicate(slot) => self.duplicate(now, slot, out),
            Input::VoteSeen { vote_account, slot, hash, block_id } => {
                match self.commitment.add_vote(vote_account, (slot, hash), block_id) {
                    Ok(()) => self.heard(now, vote_account, (slot, hash), out),
                    Err(why) => self.metrics.drop(why),
                }
            }
            Input::Epoch { first, stakes } => self.epoch(first, &stakes),
            Input::Announced { node, slot } => self.announced(now, node, slot, out),
            Input::Forgotten { slot, proven } => self.forgotten(now, (slot, proven), out),
            Input::OwnVote(own) => self.own_vote(&own),
            Input::CaughtUp => {
                self.promises.earlier.listen = false;
                self.decide(now, out);
            }
            Input::Reexecuted => {
                self.promises.earlier.reexecute = false;
                self.decide(now, out);
            }
            Input::Saved { id } => self.saved(now, id, out),
        }
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Effects<Effect>) {
        if self.refresh_at.is_some_and(|at| now.reached(at)) {
            self.refresh(now, out);
        }
    }

    fn poll_timeout(&self) -> Option<Now> {
        self.refresh_at
    }

    fn check_invariants(&self) {
        self.choice.check_invariants();
        self.commitment.check_invariants(self.forks.root());
        self.tower.lockouts().check_invariants();
        self.check_blocks();
        self.check_own_votes();
    }
}

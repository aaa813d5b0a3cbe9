//! Votor as a state machine.
//!
//! A *ready parent* is a certified block that a leader window may build on, because every slot in between has a skip
//! certificate. A validator's *rank* is its index among the stakes of an epoch.

use crate::{Effect, EpochRanks, History, Input, outbox::Outbox, pool::Pool, timers::Timers};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use sundog_types::{
    Effects, Machine, Now, Pubkey, Slot,
    alpenglow::{Aggregate, BlockRef, Claim, Finality, Footer, REWARD_DELAY_SLOTS, Rank, Scheme, Vote},
    bounded::{BoundedMap, Evict},
    compact::CompactCollect,
    consensus_report::Round,
    machine::earliest,
};

/// The most epochs whose ranks are kept. When full, the oldest is evicted.
pub(crate) const EPOCHS_MAX: usize = 16;
/// The most blocks above the finalized slot whose parents are known. When full, the lowest is evicted: a node that far
/// from finality is catching up, and no longer votes there.
pub(crate) const BLOCKS_MAX: usize = 1_024;

/// The settings of [`Votor`].
#[derive(Clone, Copy, Debug)]
pub struct Config {
    pub identity: Pubkey,
    pub scheme: Scheme,
    /// The slot of the genesis block. The slot after it begins a window, wherever it lies.
    pub first_slot: Slot,
}

/// A block whose data we have.
pub(crate) struct KnownBlock {
    pub(crate) parent: BlockRef,
    pub(crate) is_replayed: bool,
}

/// Alpenglow's voting protocol for one node. An unstaked node runs it too, to follow finality.
pub struct Votor {
    pub(crate) config: Config,
    /// Keyed by each epoch's first slot.
    epochs: BoundedMap<Slot, EpochRanks>,
    /// The votes and certificates of each slot.
    pub(crate) pools: BTreeMap<Slot, Pool>,
    /// The ready parents of each window, keyed by its first slot.
    pub(crate) ready: BTreeMap<Slot, BTreeSet<BlockRef>>,
    pub(crate) blocks: BoundedMap<BlockRef, KnownBlock>,
    pub(crate) history: History,
    pub(crate) outbox: Outbox,
    pub(crate) timers: Timers,
    /// Undecided slots whose timers have fired.
    pub(crate) expired: BTreeSet<Slot>,
    /// The latest final block.
    pub(crate) finalized: BlockRef,
    /// The latest slot whose finalization the pool can prove. After a restart the root may be ahead of it, and peers
    /// may still need the votes in between.
    pub(crate) last_proven_final: Slot,
    /// The newest slot that has a ready parent or follows a final block.
    pub(crate) current: Slot,
    /// Whether we vote: set by [`Input::Start`], and cleared by [`Input::Pause`].
    pub(crate) is_started: bool,
}

impl Votor {
    /// Starts from a final block and the history of an earlier run. The effects report the finality and the ready
    /// parents that follow from the saved certificates.
    #[must_use]
    pub fn new(config: Config, now: Now, root: BlockRef, history: History) -> (Self, Vec<Effect>) {
        let mut votor = Self {
            config,
            epochs: BoundedMap::new(EPOCHS_MAX, Evict::Lowest),
            pools: BTreeMap::new(),
            ready: BTreeMap::new(),
            blocks: BoundedMap::new(BLOCKS_MAX, Evict::Lowest),
            history,
            outbox: Outbox::default(),
            timers: Timers::new(now),
            expired: BTreeSet::new(),
            finalized: root,
            last_proven_final: Slot::ZERO,
            current: root.slot.next(),
            is_started: false,
        };

        let mut out = Vec::new();
        for certificate in votor.history.take_certificates() {
            votor.add_certificate(now, certificate, false, &mut out);
        }
        votor.extend_ready(now, votor.finalized.slot, &mut out);
        (votor, out)
    }

    /// The latest final block.
    #[must_use]
    pub const fn finalized(&self) -> BlockRef {
        self.finalized
    }

    /// The newest slot that has a ready parent or follows a final block.
    #[must_use]
    pub const fn current(&self) -> Slot {
        self.current
    }

    /// Our recent votes.
    #[must_use]
    pub const fn history(&self) -> &History {
        &self.history
    }

    /// The blocks that the window beginning at `slot` may build on, the oldest first.
    pub fn ready_parents(&self, slot: Slot) -> impl Iterator<Item = BlockRef> {
        self.ready.get(&slot).into_iter().flatten().copied()
    }

    /// The ranks of the epoch that contains `slot`, if they are known.
    #[must_use]
    pub fn epoch(&self, slot: Slot) -> Option<&EpochRanks> {
        let (_, epoch) = self.epochs.range(..=slot).next_back()?;
        if !epoch.slots.contains(&slot) {
            return None;
        }
        Some(epoch)
    }

    pub(crate) fn own_rank(&self, slot: Slot) -> Option<Rank> {
        self.epoch(slot)?.own
    }

    /// The length of a slot. Beyond the known epochs it is that of the last one.
    #[must_use]
    pub fn slot_time(&self, slot: Slot) -> Duration {
        match self.epochs.range(..=slot).next_back() {
            Some((_, epoch)) => epoch.slot_time,
            None => Duration::ZERO,
        }
    }

    /// Caps the slot time of the known epochs, because a feature gate has shortened it since they were announced.
    /// Running timeouts do not change.
    pub fn shorten_slots(&mut self, slot_time: Duration) {
        self.epochs.retain(|_, epoch| {
            epoch.slot_time = epoch.slot_time.min(slot_time);
            true
        });
    }

    /// Proof of the latest finalization.
    #[must_use]
    pub fn finality(&self) -> Option<Finality> {
        let pool = self.pools.get(&self.last_proven_final)?;
        let (block, fast) = pool.finalized()?;
        let aggregate = |claim: Claim| Aggregate::of(&pool.certificates[&claim], self.config.scheme);

        if fast {
            return Some(Finality {
                block,
                finalize: aggregate(Claim::FastFinalize(block)),
                notarize: None,
            });
        }

        // A finalize certificate names only a slot, so the notarize certificate must identify the block.
        Some(Finality {
            block,
            finalize: aggregate(Claim::Finalize(block.slot)),
            notarize: Some(aggregate(Claim::Notarize(block))),
        })
    }

    /// Adds a slot's reward proofs to a footer: its skip votes, and the notarize votes for its block with the most
    /// stake.
    pub fn prove_votes(&self, slot: Slot, footer: &mut Footer) {
        let Some(pool) = self.pools.get(&slot) else { return };
        let proof = |vote: Vote| pool.reward_proof(vote, self.config.scheme);

        footer.skip_reward = proof(Vote::Skip(slot)).map(|votes| (slot, votes));
        footer.notarize_reward = match pool.notarized().max_by_key(|(_, stake)| *stake) {
            Some((block, _)) => proof(Vote::Notarize(block)).map(|votes| (block, votes)),
            None => None,
        };
    }

    /// The state of the slots that have votes or certificates, the newest first.
    pub fn rounds(&self) -> impl Iterator<Item = Round> {
        self.pools
            .iter()
            .rev()
            .filter_map(|(slot, pool)| Some(pool.round(*slot, &self.epoch(*slot)?.ranks)))
    }

    /// The stake that has been counted for a vote.
    #[must_use]
    pub fn stake_for(&self, vote: Vote) -> u64 {
        self.pools.get(&vote.slot()).map_or(0, |pool| pool.stake(vote))
    }

    /// Makes the slots before `end` time out by `at`, because no block is coming for them. Safety does not depend on
    /// timeouts.
    pub fn expire_early(&mut self, end: Slot, at: Now) {
        self.timers.expire_early(end, at);
    }

    /// When the block of a slot is due, which is a margin before its timeout. `None` unless its timer is running.
    #[must_use]
    pub fn slot_end(&self, slot: Slot) -> Option<Now> {
        self.timers.slot_end(slot)
    }

    /// When the next slot times out. `None` if no timer is running.
    #[must_use]
    pub fn next_timeout(&self) -> Option<Now> {
        self.timers.next()
    }

    /// Delays the running timeouts, because a block is slow rather than missing.
    pub fn postpone(&mut self, delay: Duration) {
        self.timers.postpone(delay);
    }

    fn start(&mut self, now: Now, out: &mut Vec<Effect>) {
        if self.is_started {
            return;
        }
        self.is_started = true;

        // The time before the start does not count as a stall.
        self.timers.on_finalized(now, self.finalized.slot);
        self.queue_history(out);
        self.advance(now, self.current);
        self.try_vote_all(out);
    }

    /// Applies the voting rules to every slot that has a block or has timed out.
    fn try_vote_all(&mut self, out: &mut Vec<Effect>) {
        let with_blocks = self.blocks.keys().map(|block| block.slot);
        let slots = with_blocks.chain(self.expired.iter().copied()).collect_set();
        for slot in slots {
            self.try_vote(slot, out);
        }
    }

    fn add_block(&mut self, block: BlockRef, parent: BlockRef, is_replayed: bool, out: &mut Vec<Effect>) {
        // A block that we have replayed must not go back to being only stored.
        if is_replayed || !self.blocks.contains_key(&block) {
            self.blocks.insert(block, KnownBlock { parent, is_replayed });
            self.try_vote(block.slot, out);
        }
    }
}

impl Machine for Votor {
    type Input = Input;
    type Effect = Effect;

    fn handle(&mut self, now: Now, input: Input, out: &mut Effects<Effect>) {
        match input {
            Input::Epoch(epoch) => {
                self.epochs.insert(epoch.slots.start, epoch);
                self.try_vote_all(out);
            }
            Input::Start => self.start(now, out),
            Input::Pause => self.is_started = false,
            Input::AbstainThrough(slot) => self.history.floor = self.history.floor.max(slot),
            Input::Block { block, parent } => self.add_block(block, parent, true, out),
            Input::Parent { block, parent } => self.add_block(block, parent, false, out),
            Input::Vote { rank, vote, signature } => self.add_vote(now, rank, vote, signature, out),
            Input::Certificate { certificate, relay } => self.add_certificate(now, certificate, relay, out),
            Input::Signed { vote, signature } => self.on_signed(now, vote, signature, out),
            Input::Saved { id } => self.on_saved(now, id, out),
        }
        self.save(out);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Effects<Effect>) {
        for slot in self.timers.take_due(now) {
            self.expired.insert(slot);
            self.try_vote(slot, out);
        }
        if self.outbox.repeat_at.is_some_and(|due| now.reached(due)) {
            self.repeat(now, out);
        }
        self.save(out);
    }

    fn poll_timeout(&self) -> Option<Now> {
        earliest(self.timers.next(), self.outbox.repeat_at)
    }

    fn check_invariants(&self) {
        self.history.check_invariants();
        self.outbox.check_invariants(&self.history);
        assert!(
            self.last_proven_final <= self.finalized.slot,
            "votor: a slot with a finalization proof must be finalized"
        );
        assert!(
            self.finalized.slot < self.current,
            "votor: the current slot must be above the finalized one"
        );
        assert!(
            self.expired.first().is_none_or(|slot| *slot > self.last_proven_final),
            "votor: a final slot cannot time out"
        );

        let forgotten = self.last_proven_final.saturating_sub(REWARD_DELAY_SLOTS);
        assert!(
            self.history.floor >= forgotten,
            "votor: no vote may be cast in a forgotten slot"
        );
        if let Some((oldest, _)) = self.pools.first_key_value() {
            assert!(
                *oldest > forgotten,
                "votor: the pool of a forgotten slot must be dropped"
            );
        }
        if let Some((slot, newest)) = self.pools.last_key_value() {
            let total_stake = self.epoch(*slot).map_or(u64::MAX, |epoch| epoch.ranks.total());
            newest.check_invariants(*slot, total_stake);
        }
    }
}

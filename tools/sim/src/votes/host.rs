//! One machine with its disk and its part of the chain.

use super::chain::{CastVote, Chain};
use crate::tree::BlockId;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use sundog_tower::{Consensus, DuplicateRepair, SavedTower};
use sundog_types::{
    Pubkey, Signature, Slot,
    compact::CompactCollect,
    sign::{Identity, Sign, SignRole},
};

/// Votes that a host remembers per voter: as many as can matter for the forks it builds on.
const HEARD_MAX: usize = 8;
/// The header of the tower file, before the signed part: a tag, the signature, and a length.
const HEAD: (usize, usize, usize) = (4, 68, 76);

/// What a host takes of a slot after it threw a version away.
#[derive(Clone, Copy)]
pub(super) enum Fetch {
    /// This version.
    Version(BlockId),
    /// Any other than this one.
    AnyBut(BlockId),
}

/// One machine with its disk and its part of the chain.
pub(super) struct Host {
    pub(super) validator: usize,
    /// `None` while it is down.
    pub(super) machine: Option<Consensus>,
    /// The tower file.
    pub(super) disk: Option<Vec<u8>>,
    /// The tower file that is being written.
    pub(super) writing: Option<Vec<u8>>,
    /// The blocks that are stored.
    pub(super) have: BTreeSet<BlockId>,
    /// Blocks of which it has received the first shreds.
    pub(super) partial: BTreeSet<BlockId>,
    /// The executed version of each slot, from the root up.
    pub(super) executed: BTreeMap<Slot, BlockId>,
    /// What it decides about slots of which the cluster chose another version.
    pub(super) versions: DuplicateRepair,
    /// What it fetches in place of versions that it threw away.
    pub(super) fetches: BTreeMap<Slot, Fetch>,
    /// Slots that are proven duplicate.
    pub(super) proven: BTreeSet<Slot>,
    /// Slots whose stored block cannot be executed here.
    pub(super) dead: BTreeSet<Slot>,
    /// Versions of blocks that it has forwarded.
    pub(super) passed_on: BTreeSet<BlockId>,
    /// Blocks to fetch.
    pub(super) wanted: BTreeSet<BlockId>,
    /// By voter: the newest votes heard, sorted by slot.
    pub(super) received: Vec<Vec<Arc<CastVote>>>,
    pub(super) root: BlockId,
    /// The block it voted for last.
    pub(super) voted: Option<BlockId>,
    /// The newest slot in which it made a block.
    pub(super) made: Option<u64>,
    /// Extra delay of everything it sends.
    pub(super) slow: Duration,
    #[cfg(test)]
    pub(super) transcript: super::transcript::Transcript,
}

impl Host {
    pub(super) fn new(validator: usize, voters: usize) -> Self {
        Self {
            validator,
            machine: None,
            disk: None,
            writing: None,
            have: [0].into_iter().collect_set(),
            partial: BTreeSet::new(),
            executed: BTreeMap::new(),
            versions: DuplicateRepair::default(),
            fetches: BTreeMap::new(),
            proven: BTreeSet::new(),
            dead: BTreeSet::new(),
            passed_on: BTreeSet::new(),
            wanted: BTreeSet::new(),
            received: vec![Vec::new(); voters],
            root: 0,
            voted: None,
            made: None,
            slow: Duration::ZERO,
            #[cfg(test)]
            transcript: Default::default(),
        }
    }

    pub(super) fn has_shreds_of(&self, block: BlockId) -> bool {
        self.have.contains(&block) || self.partial.contains(&block)
    }

    /// Remembers a vote. Returns whether it is new.
    pub(super) fn remember(&mut self, cast_vote: &Arc<CastVote>) -> bool {
        let votes = &mut self.received[cast_vote.voter];
        let key = |cast_vote: &Arc<CastVote>| (cast_vote.vote.last_slot(), cast_vote.number);
        let Err(index) = votes.binary_search_by_key(&key(cast_vote), key) else {
            return false;
        };
        votes.insert(index, Arc::clone(cast_vote));
        // If there are too many, the oldest goes: this one, if it is older than all others.
        votes.len() <= HEARD_MAX || votes.remove(0).number != cast_vote.number
    }

    /// Whether it would store this block: its ledger holds one version of a slot, the first to arrive, until it throws
    /// that away for another.
    pub(super) fn takes(&self, chain: &Chain, block: BlockId) -> bool {
        let slot = chain[block].slot;
        let chosen = match self.fetches.get(&slot) {
            Some(Fetch::Version(version)) => *version == block,
            Some(Fetch::AnyBut(version)) => *version != block,
            None => true,
        };
        chosen && self.stored(chain, slot).is_none()
    }

    /// The version of a slot that it has, executed or not.
    pub(super) fn stored(&self, chain: &Chain, slot: Slot) -> Option<BlockId> {
        self.executed
            .get(&slot)
            .copied()
            .or_else(|| chain.versions(slot).find(|version| self.have.contains(version)))
    }

    /// The slot that its block in `slot` is built on.
    pub(super) fn stored_parent(&self, chain: &Chain, slot: Slot) -> Option<Slot> {
        Some(chain[chain[self.stored(chain, slot)?].parent].slot)
    }

    /// The newest block, from this one down, of whose slot it has nothing. Repair goes by slots, so the way leads
    /// through whichever versions are stored. It ends at a slot that is executed.
    pub(super) fn gap(&self, chain: &Chain, mut block: BlockId) -> Option<BlockId> {
        while chain[block].slot > chain[self.root].slot && !self.executed.contains_key(&chain[block].slot) {
            let Some(stored) = self.stored(chain, chain[block].slot) else {
                return Some(block);
            };
            block = chain[stored].parent;
        }
        None
    }

    /// Reads the tower file, if there is one. The file gets a real signature only here, since most files are never read
    /// again.
    pub(super) fn saved(&self, key: &Keypair) -> Option<SavedTower> {
        let mut bytes = self.disk.clone()?;
        let signature = Identity::new(key.insecure_clone()).sign(SignRole::Tower, &bytes[HEAD.2..]);
        bytes[HEAD.0..HEAD.1].copy_from_slice(signature.as_ref());
        Some(SavedTower::decode(&bytes, &key.pubkey()).expect("what a machine saved can be read"))
    }
}

/// A signer that leaves signatures out.
pub(super) struct Unsigned(pub(super) Pubkey);

impl Sign for Unsigned {
    fn identity(&self) -> Pubkey {
        self.0
    }

    fn sign(&self, _: SignRole, _: &[u8]) -> Signature {
        Signature::default()
    }
}

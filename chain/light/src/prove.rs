//! The node's side: what proofs are made from, and the search for votes.

use crate::{
    Certificate, Checkpoint, HEADERS_MAX, HeaderPage, Stakes,
    certificate::Tally,
    finality::{self, FinalityProof, Footers},
};
use bytes::Bytes;
use solana_transaction::versioned::VersionedTransaction;
use std::{collections::BTreeMap, sync::Arc};
use sundog_types::{
    Epoch, Slot,
    block::BlockDetails,
    entry::Entry,
    header::Header,
    stakes::EpochStakes,
    transaction::encode_transaction,
    vote::{ParsedVote, parse_vote},
};

/// Blocks that are read in one search. A vote usually lands in the next block.
const SEARCHED_MAX: usize = 128;
/// A vote roots the block that lies at least so many below it.
const ROOT_DEPTH: usize = 31;

/// A node's blocks, on the fork that it builds on.
pub trait Blocks {
    /// At most `limit` slots that have a block, from this one on.
    fn slots_from(&self, first: Slot, limit: usize) -> Vec<Slot>;
    /// The header of a block.
    fn header(&self, slot: Slot) -> Option<Header>;
    /// The transactions of a block.
    fn transactions(&self, slot: Slot) -> Vec<VersionedTransaction>;
    /// The stakes by which votes for a slot count.
    fn stakes_at(&self, slot: Slot) -> Option<Arc<EpochStakes>>;

    /// Where the certificates are, on an Alpenglow chain.
    fn footers(&self) -> Option<&dyn Footers> {
        None
    }
}

/// All that a node answers light wallets from.
pub trait Evidence: Blocks {
    /// The stakes of an epoch that has a finalized block.
    fn stakes(&self, epoch: Epoch) -> Option<Stakes>;
    /// What a wallet or a new node has to be given now.
    fn checkpoints(&self) -> Vec<Checkpoint>;
    /// A recent finalized block, as a checkpoint.
    fn anchor(&self) -> Option<Checkpoint> {
        None
    }
    /// The header of a block's parent.
    fn parent_header(&self, slot: Slot) -> Option<Header>;
    /// The entries of a block.
    fn entries(&self, slot: Slot) -> Vec<Entry>;
    /// The details of a block that is still in memory.
    fn recent(&self, slot: Slot) -> Option<Arc<BlockDetails>>;
}

/// What a certificate has to show.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Wanted {
    /// The votes are for a block at least so many above.
    pub depth: usize,
    /// The voters have rooted the block.
    pub rooted: bool,
}

/// The shortest certificate for the block of a slot. `None` if too few votes have landed yet.
#[must_use]
pub fn certificate(blocks: &dyn Blocks, slot: Slot, wanted: Wanted) -> Option<Certificate> {
    let depth = wanted.depth.max(if wanted.rooted && blocks.footers().is_none() {
        ROOT_DEPTH
    } else {
        0
    });
    let later = blocks.slots_from(
        slot.saturating_add(1),
        depth.saturating_add(SEARCHED_MAX).min(HEADERS_MAX - 1),
    );
    let chain = [&[slot], &later[..]].concat();
    if let Some(footers) = blocks.footers() {
        let (at, proof) = later.get(depth..)?.iter().find_map(|carrier| {
            let finality = finality::in_footer(footers, *carrier)?;
            let at = chain
                .binary_search(&finality.block.slot)
                .ok()
                .filter(|at| *at >= depth)?;
            Some((at, FinalityProof::make(footers, &finality)?))
        })?;
        return with_headers(blocks, &chain[..=at], vec![proof]);
    }
    let mut landed = BTreeMap::<usize, Vec<(ParsedVote, Bytes)>>::new();
    for block in later.get(depth..)? {
        let mut touched = std::collections::BTreeSet::new();
        for transaction in blocks.transactions(*block) {
            let Some(vote) = parse_vote(&transaction) else { continue };
            let Some(at) = chain
                .binary_search(&Slot::new(vote.last_slot))
                .ok()
                .filter(|at| *at >= depth)
            else {
                continue;
            };
            landed
                .entry(at)
                .or_default()
                .push((vote, encode_transaction(&transaction).into()));
            touched.insert(at);
        }
        for at in touched {
            let (voted, Some(stakes)) = (chain[at], blocks.stakes_at(chain[at])) else {
                continue;
            };
            let mut tally = Tally::new(&stakes, (voted, blocks.header(voted)?.hash()));
            let counted = landed[&at].iter().filter(|(vote, _)| tally.count(vote).is_ok());
            let votes = counted.map(|(_, bytes)| bytes.clone()).collect();
            if tally
                .supermajority()
                .is_some_and(|root| !wanted.rooted || root >= Some(slot))
            {
                return with_headers(blocks, &chain[..=at], votes);
            }
        }
    }
    None
}

fn with_headers(blocks: &dyn Blocks, chain: &[Slot], votes: Vec<Bytes>) -> Option<Certificate> {
    let headers = chain
        .iter()
        .map(|slot| blocks.header(*slot))
        .collect::<Option<Vec<_>>>()?;
    // The node may have changed forks meanwhile.
    let is_chain = headers.is_sorted_by(|parent, child| parent.hash() == child.parent_hash);
    is_chain.then_some(Certificate {
        headers,
        voted: *chain.last()?,
        votes,
    })
}

/// How many blocks above `slot` the first one lies whose stakes the node still knows. With short epochs it forgets a
/// block's own stakes within seconds, but votes for a descendant confirm the block too.
#[must_use]
pub fn depth_of_known_stakes(blocks: &dyn Blocks, slot: Slot) -> Option<usize> {
    let later = blocks.slots_from(slot.saturating_add(1), HEADERS_MAX - SEARCHED_MAX);
    [slot]
        .into_iter()
        .chain(later)
        .position(|slot| blocks.stakes_at(slot).is_some())
}

/// The first page of headers in the slots above `after`, up to `last`. `None` if one is missing.
#[must_use]
pub fn headers(blocks: &dyn Blocks, after: Slot, last: Slot) -> Option<HeaderPage> {
    let slots = blocks
        .slots_from(after.saturating_add(1), HEADERS_MAX)
        .into_iter()
        .take_while(|slot| *slot <= last);
    slots.map(|slot| Some((slot, blocks.header(slot)?))).collect()
}

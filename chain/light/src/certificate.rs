//! That two thirds of the stake voted for a block, or for one that descends from it (protocol/snapshots.md#certificates).

use crate::{Refusal, Trust, finality::FinalityProof};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use solana_transaction::versioned::VersionedTransaction;
use std::collections::BTreeMap;
use sundog_types::{
    Hash, Pubkey, Slot,
    compact::CompactSort,
    header::Header,
    sign,
    stakes::EpochStakes,
    transaction::decode_whole_transaction,
    vote::{ParsedVote, parse_vote},
};

/// The most headers in a certificate: a megabyte.
pub const HEADERS_MAX: usize = 512;

/// Headers from a block upwards, and votes for the last of them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    pub headers: Vec<Header>,
    /// The slot of the last header.
    pub voted: Slot,
    /// Vote transactions, as they are in blocks. Under Alpenglow, one proof that the block is final.
    pub votes: Vec<Bytes>,
}

/// A block that the cluster has confirmed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Confirmed {
    pub header: Header,
    /// How many blocks above it the one is that got the votes. Votes prove only the slot of that one.
    pub depth: usize,
    /// The slot and the bank hash that the votes name.
    pub voted: (Slot, Hash),
    /// The share of the stake that voted, rounded down.
    pub percent: u64,
    /// The highest slot that more than two thirds of the stake had rooted by then.
    pub root: Option<Slot>,
}

impl Certificate {
    /// Checks the headers and the votes. Only [`verify_ancestry`](crate::verify_ancestry) shows which chain they are on.
    ///
    /// # Errors
    /// If anything in it is false, or the votes are too few.
    pub fn verify(&self, trust: &Trust) -> Result<Confirmed, Refusal> {
        let (first, later) = self
            .headers
            .split_first()
            .filter(|(_, later)| later.len() < HEADERS_MAX)
            .ok_or(Refusal::Malformed)?;
        let link = |parent: Hash, child: &Header| (child.parent_hash == parent).then(|| child.hash());
        let voted = (
            self.voted,
            later.iter().try_fold(first.hash(), link).ok_or(Refusal::Chain)?,
        );
        if let Some(proof) = FinalityProof::of(&self.votes) {
            let percent = proof?.verify(voted, trust.at(self.voted)?)?;
            return Ok(Confirmed {
                header: first.clone(),
                depth: later.len(),
                voted,
                percent,
                root: Some(self.voted),
            });
        }
        let mut tally = Tally::new(trust.at(self.voted)?, voted);
        for bytes in &self.votes {
            let transaction = signed(bytes).ok_or(Refusal::Vote("it is not signed"))?;
            tally.count(&parse_vote(&transaction).ok_or(Refusal::Vote("it is not a vote"))?)?;
        }
        let percent = tally.percent();
        let root = tally.supermajority().ok_or(Refusal::Minority { percent })?;
        Ok(Confirmed {
            header: first.clone(),
            depth: later.len(),
            voted,
            percent,
            root,
        })
    }
}

impl Confirmed {
    /// Checks that `later` begins where this one ends.
    ///
    /// # Errors
    /// If it is of another fork.
    pub fn leads_to(&self, later: &Self) -> Result<(), Refusal> {
        if later.header.hash() == self.voted.1 {
            Ok(())
        } else {
            Err(Refusal::Chain)
        }
    }

    /// Checks, too, that the voters of `later` have rooted this block.
    ///
    /// # Errors
    /// If they have not.
    pub fn finalized_by(&self, later: &Self) -> Result<(), Refusal> {
        self.leads_to(later)?;
        if later.root >= Some(self.voted.0) {
            Ok(())
        } else {
            Err(Refusal::NotFinalized)
        }
    }

    /// Checks that a header is that of this block's parent.
    pub(crate) fn has_parent(&self, parent: &Header) -> Result<(), Refusal> {
        if parent.hash() == self.header.parent_hash {
            Ok(())
        } else {
            Err(Refusal::OtherBlock)
        }
    }
}

/// The transaction in these bytes, if all its signers have signed it.
pub(crate) fn signed(bytes: &[u8]) -> Option<VersionedTransaction> {
    let decoded = decode_whole_transaction(bytes).ok()?;
    let (message, transaction) = (decoded.message_bytes(bytes), decoded.transaction);
    transaction.sanitize().ok()?;
    let mut signers = transaction
        .message
        .static_account_keys()
        .iter()
        .zip(&transaction.signatures);
    signers
        .all(|(key, signature)| sign::verify(key, message, signature))
        .then_some(transaction)
}

/// The votes for one block.
pub(crate) struct Tally<'a> {
    stakes: &'a EpochStakes,
    block: (Slot, Hash),
    /// The root and the stake of each voter.
    voters: BTreeMap<Pubkey, (Option<Slot>, u128)>,
}

impl<'a> Tally<'a> {
    pub(crate) const fn new(stakes: &'a EpochStakes, block: (Slot, Hash)) -> Self {
        Self {
            stakes,
            block,
            voters: BTreeMap::new(),
        }
    }

    pub(crate) fn count(&mut self, vote: &ParsedVote) -> Result<(), Refusal> {
        if (Slot::new(vote.last_slot), vote.voted.hash) != self.block {
            return Err(Refusal::Vote("it is for another block"));
        }
        let staked = self
            .stakes
            .by_vote_account
            .get(&vote.vote_account)
            .filter(|staked| staked.authorized_voter == vote.voter);
        let staked = staked.ok_or(Refusal::Vote("its signer has no stake in this epoch"))?;
        if self.voters.contains_key(&vote.vote_account) {
            return Err(Refusal::Vote("it is repeated"));
        }
        self.voters
            .insert(vote.vote_account, (vote.voted.root.map(Slot::new), staked.stake.into()));
        Ok(())
    }

    fn percent(&self) -> u64 {
        (100 * self.voters.values().map(|(_, stake)| stake).sum::<u128>() / u128::from(self.stakes.total().max(1)))
            as u64
    }

    /// If more than two thirds have voted, the highest slot that so many have rooted.
    pub(crate) fn supermajority(&self) -> Option<Option<Slot>> {
        let mut by_root: Vec<_> = self.voters.values().collect();
        by_root.compact_sort();
        let (mut sum, total) = (0, u128::from(self.stakes.total()));
        by_root.into_iter().rev().find_map(|(root, stake)| {
            sum += stake;
            (3 * sum > 2 * total).then_some(*root)
        })
    }
}

//! That a transaction is in a block (protocol/snapshots.md#inclusion).
//!
//! ```text
//!  message <-- signature --Merkle path--> mixin --Proof of History--> blockhash --header--> bank hash <-- votes
//! ```

use crate::{Confirmed, Refusal, certificate::signed};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use solana_transaction::versioned::VersionedTransaction;
use sundog_types::{Hash, Signature, entry::Entry, header::Header, transaction::encode_transaction};

/// The most hashes that a proof may cost: those of a slot at the fastest pace that a genesis can ask for.
const HASHES_MAX: u64 = 64_000_000;

/// The way from a transaction to the blockhash of its block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inclusion {
    /// It tells where the block begins.
    pub parent: Header,
    pub transaction: Bytes,
    /// The neighbours on the way up its entry's tree, and whether each is on the left.
    pub path: Vec<(bool, Hash)>,
    /// The state of the chain before the entry's mixin.
    pub start: Hash,
    /// For each later entry with transactions: the plain hashes since the last mixin, and its own.
    pub later: Vec<(u32, Hash)>,
    /// The plain hashes from the last mixin to the end of the block.
    pub tail: u32,
}

fn sha(parts: &[&[u8]]) -> Hash {
    Hash::new_from_array(parts.iter().fold(Sha256::new(), Sha256::chain_update).finalize().into())
}

fn leaf(signature: &Signature) -> Hash {
    sha(&[&[0], signature.as_ref()])
}

fn node(left: &Hash, right: &Hash) -> Hash {
    sha(&[&[1], left.as_ref(), right.as_ref()])
}

fn signatures(entry: &Entry) -> impl Iterator<Item = &Signature> {
    entry
        .transactions
        .iter()
        .flat_map(|transaction| &transaction.signatures)
}

/// The mixin of an entry, and the path of the signature at a place (protocol/poh.md#mixin).
fn tree(entry: &Entry, mut place: usize) -> (Hash, Vec<(bool, Hash)>) {
    let (mut level, mut path) = (signatures(entry).map(leaf).collect::<Vec<_>>(), Vec::new());
    while level.len() > 1 {
        path.push((place % 2 == 1, *level.get(place ^ 1).unwrap_or(&level[place])));
        level = level
            .chunks(2)
            .map(|pair| node(&pair[0], &pair[pair.len() - 1]))
            .collect();
        place /= 2;
    }
    (level.pop().unwrap_or_default(), path)
}

impl Inclusion {
    /// The proof for a transaction among the entries of a block. `None` if it is not there.
    #[must_use]
    pub fn new(parent: Header, entries: &[Entry], signature: &Signature) -> Option<Self> {
        let is_it = |transaction: &&VersionedTransaction| transaction.signatures.first() == Some(signature);
        let mut numbered = entries.iter().enumerate();
        let (at, transaction) = numbered.find_map(|(at, entry)| Some((at, entry.transactions.iter().find(is_it)?)))?;
        let (_, path) = tree(
            &entries[at],
            signatures(&entries[at]).position(|each| each == signature)?,
        );
        let previous = entries[..at].last().map_or(parent.blockhash, |entry| entry.hash);
        let start = (1..entries[at].num_hashes).fold(previous, |hash, _| sha(&[hash.as_ref()]));
        let (mut later, mut tail) = (Vec::new(), 0_u32);
        for entry in &entries[at + 1..] {
            let plain = entry.num_hashes.saturating_sub((!entry.is_tick()).into());
            tail = tail.checked_add(plain.try_into().ok()?)?;
            if !entry.is_tick() {
                later.push((std::mem::take(&mut tail), tree(entry, 0).0));
            }
        }
        Some(Self {
            parent,
            transaction: encode_transaction(transaction).into(),
            path,
            start,
            later,
            tail,
        })
    }

    /// Returns the transaction with this signature, which is in the block. It may have failed there.
    ///
    /// # Errors
    /// If the proof is for another transaction or another block.
    pub fn verify(&self, block: &Confirmed, signature: &Signature) -> Result<VersionedTransaction, Refusal> {
        // A block fixes only signatures. They fix the message.
        let transaction = signed(&self.transaction).filter(|found| found.signatures.first() == Some(signature));
        let transaction = transaction.ok_or(Refusal::Signature)?;
        block.has_parent(&self.parent)?;
        if self
            .later
            .iter()
            .map(|(plain, _)| *plain)
            .chain([self.tail])
            .map(u64::from)
            .sum::<u64>()
            > HASHES_MAX
        {
            return Err(Refusal::Malformed);
        }
        let climb = |hash, (is_left, other): &(bool, Hash)| {
            if *is_left {
                node(other, &hash)
            } else {
                node(&hash, other)
            }
        };
        let own = (0, self.path.iter().fold(leaf(signature), climb));
        let plain = |count: u32| std::iter::repeat_n(&[][..], count as usize);
        let steps = [&own]
            .into_iter()
            .chain(&self.later)
            .flat_map(|(count, mixin)| plain(*count).chain([mixin.as_ref()]));
        // The chain runs through all blocks. A way that passes the parent's end began in an earlier one.
        let step = |hash: Hash, mixin| Some(sha(&[hash.as_ref(), mixin])).filter(|next| *next != self.parent.blockhash);
        let end = steps.chain(plain(self.tail)).try_fold(self.start, step);
        if end == Some(block.header.blockhash) {
            Ok(transaction)
        } else {
            Err(Refusal::OtherBlock)
        }
    }
}

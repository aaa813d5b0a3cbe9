//! The indexes by signature and by address.
//!
//! A database spends its time on rows, not on bytes, so no row is written per transaction. A block adds one sorted
//! table to each index, in the batch that stores its results, and can be searched from then on. Once enough blocks are
//! rooted, [`Ledger::merge_indexes`] merges their tables into a run, which has one row per bucket of fingerprints. A
//! lookup searches the tables of the recent blocks, and one bucket of every run.
//!
//! An index only gives hints: readers check the transaction that they find.

mod lookup;
pub(crate) mod merge;
pub(crate) mod rooted_signatures;
mod table;

use crate::{
    Ledger, LedgerError,
    keys::{self, Family, Place},
};
use sundog_types::{
    Pubkey, Signature, Slot,
    executed::ExecutedTransaction,
    kernel::sha256::Kernel,
    store::{Batch, Space},
};
use table::Posting;

/// A place in a table is the slot's distance from the row's first slot, followed by this many bits of position.
const POSITION_BITS: u32 = crate::TRANSACTIONS_PER_BLOCK_MAX.ilog2();
/// The leading bits of a fingerprint that name its bucket. More buckets mean more rows to write, and less to read.
const BUCKET_BITS: u32 = 10;

/// Takes a place, and says whether to go on.
pub(crate) type Visit<'a> = dyn FnMut(Place) -> Result<bool, LedgerError> + 'a;

#[derive(Clone, Copy)]
enum Index {
    Signatures,
    Addresses,
}

impl Index {
    const ALL: [Self; 2] = [Self::Signatures, Self::Addresses];

    /// Where the tables of single blocks are.
    const fn recent(self) -> Family {
        match self {
            Self::Signatures => Family::SignatureTable,
            Self::Addresses => Family::AddressTable,
        }
    }

    /// Where the runs are.
    const fn space(self) -> Space {
        match self {
            Self::Signatures => Space::Signatures,
            Self::Addresses => Space::Addresses,
        }
    }
}

const fn bucket(fingerprint: u64) -> u16 {
    (fingerprint >> (u64::BITS - BUCKET_BITS)) as u16
}

/// The place of a posting in a row whose first slot is `first`.
fn place_of(first: Slot, posting: Posting) -> Place {
    let slot = first.saturating_add(posting.place() >> POSITION_BITS);
    (slot, (posting.place() % (1 << POSITION_BITS)) as u32)
}

/// Eight bytes of the scalar, because a signer can repeat the other half at will.
pub(crate) fn signature_fingerprint(signature: &Signature) -> u64 {
    u64::from_le_bytes(
        *signature.as_ref()[32..]
            .first_chunk()
            .expect("a signature has 64 bytes"),
    )
}

/// A transaction may name any 32 bytes, so only a cryptographic hash keeps it out of another address's history.
fn address_fingerprints(addresses: &[&[u8]]) -> Vec<u64> {
    let mut digests = vec![[0; 32]; addresses.len()];
    Kernel::best().digests(&[], addresses, &mut digests);
    digests.iter().map(first_word).collect()
}

fn first_word(bytes: &[u8; 32]) -> u64 {
    u64::from_le_bytes(*bytes.first_chunk().expect("32 bytes"))
}

/// Stores the tables of a block.
pub(crate) fn put_tables(batch: &mut Batch, slot: Slot, transactions: &[ExecutedTransaction]) {
    let mut signatures = Vec::with_capacity(transactions.len());
    for (position, executed) in (0..).zip(transactions) {
        signatures.push(Posting::new(signature_fingerprint(&executed.signature()), position));
    }
    for (index, mut postings) in [
        (Index::Signatures, signatures),
        (Index::Addresses, address_postings(transactions)),
    ] {
        postings.sort_unstable();
        batch.put(
            Space::Slots,
            index.recent().key(slot).to_vec(),
            table::encode(&postings),
        );
    }
}

fn address_postings(transactions: &[ExecutedTransaction]) -> Vec<Posting> {
    let (mut named, mut order) = (Vec::<(&Pubkey, u64)>::new(), Vec::new());
    for (position, executed) in (0..).zip(transactions) {
        for address in executed.addresses() {
            order.push(Posting::new(first_word(address.as_array()), named.len() as u64));
            named.push((address, position));
        }
    }
    // Most addresses repeat, and sorting them together lets each be hashed once.
    order.sort_unstable();
    let (mut distinct, mut postings) = (Vec::<&[u8]>::new(), Vec::with_capacity(named.len()));
    let mut previous = None;
    for entry in order {
        let (address, position) = named[entry.place() as usize];
        if previous.replace(address) != Some(address) {
            distinct.push(address.as_ref());
        }
        postings.push(Posting::new(distinct.len() as u64 - 1, position));
    }
    let fingerprints = address_fingerprints(&distinct);
    for posting in &mut postings {
        *posting = Posting::new(fingerprints[posting.fingerprint() as usize], posting.place());
    }
    postings
}

/// Both indexes of a ledger.
#[derive(Clone, Copy)]
pub(crate) struct Indexes<'a> {
    pub(crate) ledger: &'a Ledger,
}

impl Indexes<'_> {
    /// The lowest slot that can have a table of its own. Starting there spares a scan over removed rows.
    fn first_recent(&self) -> Result<Slot, LedgerError> {
        // Unlike a point read, a range never sees a batch before the ranges that follow it do.
        let rows = self
            .ledger
            .store
            .range(Space::Singles, keys::MERGED, &[keys::MERGED, &[0]].concat(), 1)?;
        let merged = rows
            .first()
            .map_or(Ok(0), |(_, mark)| keys::number(mark, "an index mark"))?;
        Ok(Slot::new(merged).max(self.ledger.purged_below()))
    }
}

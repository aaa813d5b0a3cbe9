//! The newest part of the index by signature, in memory.
//!
//! A lookup in the store reads hundreds of rows, and clients poll for hundreds of signatures at a time. Rooted slots
//! never change, so their part of the index can be copied. It is copied on request, and costs nothing otherwise.

use super::{Index, Indexes, place_of, signature_fingerprint, table::Posting};
use crate::{Ledger, LedgerError, Located, keys::Place, standalone::Standalone};
use std::collections::BTreeSet;
use sundog_types::{Signature, Slot};

/// The signatures in each of two generations, which take about 25 MB together. When the young one is full, the old one
/// is dropped, and its signatures are found in the store.
const GENERATION_MAX: usize = 1 << 19;

/// Half of a fingerprint, and where it occurs. The fields are in this order to fit 16 bytes.
type Entry = (u32, u32, Slot);

/// Which blocks a lookup covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// Those in memory, which have at least the last 500,000 transactions.
    Recent,
    All,
}

/// The signatures from a slot on.
#[derive(Default)]
struct Generation {
    first: Slot,
    entries: BTreeSet<Entry>,
}

/// Finds the transactions up to a ledger's root.
pub struct RootedSignatures {
    capacity: usize,
    young: Generation,
    /// It ends where the young one begins.
    old: Generation,
    /// The first slot that has not been copied.
    next: Slot,
    /// Whether the ledger has transactions that its tables do not list.
    has_standalone: bool,
}

impl Default for RootedSignatures {
    fn default() -> Self {
        Self::with_capacity(GENERATION_MAX)
    }
}

impl RootedSignatures {
    pub(crate) fn with_capacity(capacity: usize) -> Self {
        Self {
            capacity,
            young: Generation::default(),
            old: Generation::default(),
            next: Slot::ZERO,
            has_standalone: false,
        }
    }

    /// Copies what has been rooted since the last call.
    ///
    /// # Errors
    /// If the store fails or a table does not decode.
    pub fn update(&mut self, ledger: &Ledger) -> Result<(), LedgerError> {
        let Some(root) = ledger.root()?.filter(|root| *root >= self.next) else {
            return Ok(());
        };
        self.has_standalone = Standalone { store: &*ledger.store }.has_any()?;
        let new = self.read(Indexes { ledger }, root)?;

        if new.first > self.next {
            // There is more than a generation of them.
            self.old = Generation {
                first: new.first,
                entries: BTreeSet::new(),
            };
            self.young = new;
        } else if self.young.entries.len() + new.entries.len() > self.capacity {
            self.old = std::mem::replace(&mut self.young, new);
        } else if self.young.entries.is_empty() {
            self.young.entries = new.entries;
        } else {
            self.young.entries.extend(new.entries);
        }
        self.next = root.next();
        Ok(())
    }

    /// The newest signatures that have not been copied, up to about a generation.
    fn read(&self, indexes: Indexes<'_>, root: Slot) -> Result<Generation, LedgerError> {
        let mut entries = Vec::new();
        let mut first = self.next;
        indexes.visit_postings(
            Index::Signatures,
            self.next..=root,
            &mut |start, postings: &[Posting]| {
                for posting in postings {
                    let (slot, position) = place_of(start, *posting);
                    if (self.next..=root).contains(&slot) {
                        entries.push((posting.fingerprint() as u32, position, slot));
                    }
                }
                if entries.len() >= self.capacity {
                    first = start.max(self.next);
                }
                entries.len() < self.capacity
            },
        )?;
        Ok(Generation {
            first,
            entries: BTreeSet::from_iter(entries),
        })
    }

    /// Where a signature may be, up to the root of the last [`Self::update`]. This reads no store, so a lock around it
    /// is held only briefly.
    #[must_use]
    pub fn candidates(&self, signature: &Signature, depth: Depth) -> Candidates {
        let print = signature_fingerprint(signature) as u32;
        let same_print = (print, 0, Slot::ZERO)..=(print, u32::MAX, Slot::new(u64::MAX));
        let entries = [&self.young, &self.old].map(|generation| generation.entries.range(same_print.clone()));
        let places = entries
            .into_iter()
            .flatten()
            .map(|(_, position, slot)| (*slot, *position));
        Candidates {
            signature: *signature,
            places: places.collect(),
            has_standalone: self.has_standalone,
            last_uncopied: self.old.first.previous().filter(|_| depth == Depth::All),
        }
    }

    #[cfg(test)]
    pub(crate) fn count(&self) -> usize {
        self.young.entries.len() + self.old.entries.len()
    }
}

/// Where to look for one transaction.
pub struct Candidates {
    signature: Signature,
    places: Vec<Place>,
    has_standalone: bool,
    /// The store's index is searched up to this slot.
    last_uncopied: Option<Slot>,
}

impl Candidates {
    /// The transaction, from a block whose slot `on_fork` accepts.
    ///
    /// # Errors
    /// If the store fails or something does not decode.
    pub fn find(mut self, ledger: &Ledger, on_fork: &dyn Fn(Slot) -> bool) -> Result<Option<Located>, LedgerError> {
        let signature = &self.signature;
        if self.has_standalone {
            self.places
                .extend(Standalone { store: &*ledger.store }.places(signature)?);
        }
        if let Some(found) = ledger.transaction_among(&self.places, signature, on_fork)? {
            return Ok(Some(found));
        }

        let Some(last) = self.last_uncopied else {
            return Ok(None);
        };
        let older = Indexes { ledger }.places_of(signature, Slot::ZERO..=last)?;
        ledger.transaction_among(&older, signature, on_fork)
    }
}

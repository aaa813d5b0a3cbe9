//! Searches an index for one fingerprint, in either direction.

use super::{Index, Indexes, Visit, address_fingerprints, bucket, place_of, signature_fingerprint, table::Table};
use crate::{
    LedgerError,
    history::Order,
    keys::{self, Place},
};
use bytes::Bytes;
use std::ops::RangeInclusive;
use sundog_types::{Pubkey, Signature, Slot, store::Space};

/// Rows read at once: few at first, since most lookups end soon, and then twice as many each time.
const PAGE_ROWS_MIN: usize = 16;
const PAGE_ROWS_MAX: usize = 128;

impl Indexes<'_> {
    /// Visits the places in these slots that may hold a signature, newest first.
    pub(crate) fn visit_signature(
        &self,
        signature: &Signature,
        slots: RangeInclusive<Slot>,
        visit: &mut Visit<'_>,
    ) -> Result<(), LedgerError> {
        Lookup {
            indexes: *self,
            index: Index::Signatures,
            fingerprint: signature_fingerprint(signature),
            slots,
            order: Order::NewestFirst,
            last: None,
            visit,
        }
        .run()
    }

    /// All of those places.
    pub(crate) fn places_of(
        &self,
        signature: &Signature,
        slots: RangeInclusive<Slot>,
    ) -> Result<Vec<Place>, LedgerError> {
        let mut places = Vec::new();
        self.visit_signature(signature, slots, &mut |place| {
            places.push(place);
            Ok(true)
        })?;
        Ok(places)
    }

    /// The places in one block that may hold a signature, which takes a single read while the block has its own table.
    pub(crate) fn places_in(&self, slot: Slot, signature: &Signature) -> Result<Vec<Place>, LedgerError> {
        let key = Index::Signatures.recent().key(slot);
        let Some(row) = self.ledger.store.get(Space::Slots, &key)? else {
            return self.places_of(signature, slot..=slot);
        };
        let postings = Table::parse(&row)?.find(signature_fingerprint(signature))?;
        Ok(postings.into_iter().map(|posting| place_of(slot, posting)).collect())
    }

    /// Visits the places in these slots that may name an address.
    pub(crate) fn visit_address(
        &self,
        address: &Pubkey,
        slots: RangeInclusive<Slot>,
        order: Order,
        visit: &mut Visit<'_>,
    ) -> Result<(), LedgerError> {
        Lookup {
            indexes: *self,
            index: Index::Addresses,
            fingerprint: address_fingerprints(&[address.as_ref()])[0],
            slots,
            order,
            last: None,
            visit,
        }
        .run()
    }
}

struct Lookup<'a, 'b> {
    indexes: Indexes<'a>,
    index: Index,
    fingerprint: u64,
    slots: RangeInclusive<Slot>,
    order: Order,
    /// The place that was visited last.
    last: Option<Place>,
    visit: &'a mut Visit<'b>,
}

/// How the search of some rows ended.
#[derive(PartialEq, Eq)]
enum End {
    /// The lookup goes on with other rows.
    Exhausted,
    Finished,
    /// Some of the rows may have been merged into a run.
    Merged,
}

impl Lookup<'_, '_> {
    fn run(mut self) -> Result<(), LedgerError> {
        if self.order == Order::NewestFirst {
            // A block that is merged meanwhile is seen twice, and never missed.
            let first_recent = self.indexes.first_recent()?;
            if self.search_tables(first_recent)? == End::Exhausted {
                self.search_runs(Slot::ZERO)?;
            }
            return Ok(());
        }

        loop {
            let first_recent = self.indexes.first_recent()?;
            if self.search_runs(self.first_run()?)? == End::Finished || self.search_tables(first_recent)? != End::Merged
            {
                return Ok(());
            }
        }
    }

    /// The first slot of the run that holds the start of the range.
    fn first_run(&self) -> Result<Slot, LedgerError> {
        let [from, to] = [Slot::ZERO, self.slots.start().saturating_add(1)].map(|slot| self.run_key(slot));
        let rows = self
            .indexes
            .ledger
            .store
            .range_back(self.index.space(), &from, &to, 1)?;
        match rows.first() {
            Some((key, _)) if key.len() == from.len() => keys::slot_at_end(key, key.len()),
            _ => Ok(Slot::ZERO),
        }
    }

    fn run_key(&self, first: Slot) -> Vec<u8> {
        keys::bucket(bucket(self.fingerprint), first).to_vec()
    }

    fn search_runs(&mut self, first: Slot) -> Result<End, LedgerError> {
        let range = [first, self.slots.end().saturating_add(1)].map(|slot| self.run_key(slot));
        self.search(self.index.space(), range, None)
    }

    fn search_tables(&mut self, first_recent: Slot) -> Result<End, LedgerError> {
        let slots = [
            first_recent.max(*self.slots.start()),
            self.slots.end().saturating_add(1),
        ];
        let range = slots.map(|slot| self.index.recent().key(slot).to_vec());
        let has_passed_runs = self.order == Order::OldestFirst;
        self.search(Space::Slots, range, has_passed_runs.then_some(first_recent))
    }

    /// Searches the rows from the first key up to the second. With `first_recent`, it stops if that slot changes.
    fn search(&mut self, space: Space, range: [Vec<u8>; 2], first_recent: Option<Slot>) -> Result<End, LedgerError> {
        let [mut from, mut to] = range;
        let key_bytes = from.len();
        let mut page_rows = PAGE_ROWS_MIN;
        loop {
            let rows = self
                .order
                .read(&*self.indexes.ledger.store, space, &mut from, &mut to, page_rows)?;
            if first_recent.is_some() && first_recent != Some(self.indexes.first_recent()?) {
                return Ok(End::Merged);
            }

            // Rows of standalone transactions share the space, and have longer keys.
            for (key, row) in rows.iter().filter(|(key, _)| key.len() == key_bytes) {
                if !self.search_row(keys::slot_at_end(key, key_bytes)?, row)? {
                    return Ok(End::Finished);
                }
            }
            if rows.len() < page_rows {
                return Ok(End::Exhausted);
            }
            page_rows = PAGE_ROWS_MAX.min(2 * page_rows);
        }
    }

    /// Returns whether the lookup goes on.
    fn search_row(&mut self, first: Slot, row: &Bytes) -> Result<bool, LedgerError> {
        let mut postings = Table::parse(row)?.find(self.fingerprint)?;
        if self.order == Order::NewestFirst {
            postings.reverse();
        }

        for place in postings.into_iter().map(|posting| place_of(first, posting)) {
            let is_new = self.last.is_none_or(|last| self.order.compare(&last, &place).is_lt());
            if is_new && self.slots.contains(&place.0) {
                self.last = Some(place);
                if !(self.visit)(place)? {
                    return Ok(false);
                }
            }
        }
        Ok(self.order == Order::OldestFirst || first > *self.slots.start())
    }
}

//! Blocks by id. Alpenglow may certify several blocks of a slot, and peers may ask for any of them.

use crate::{Ledger, LedgerError, error::encode, keys::Family, packed};
use bytes::Bytes;
use sundog_types::{
    ShredIndex, Slot,
    alpenglow::{BlockRef, Outline},
    shred::MAX_SHREDS_PER_SLOT,
    store::{Batch, Space},
};

fn alternate_key(block: BlockRef, index: Option<u32>) -> Vec<u8> {
    let mut key = [&Family::Alternate.key(block.slot)[..], block.id.as_ref()].concat();
    key.extend(index.into_iter().flat_map(u32::to_be_bytes));
    key
}

/// Stores the outline of the block whose shreds are the slot's own.
pub fn put_outline(batch: &mut Batch, slot: Slot, outline: &Outline) {
    batch.put(Space::Slots, Family::Outline.key(slot).to_vec(), encode(outline));
}

/// Stores another version of a slot, with all its data shreds in order.
pub fn put_alternate(batch: &mut Batch, block: BlockRef, outline: &Outline, shreds: &[Bytes]) {
    batch.put(Space::Slots, alternate_key(block, None), encode(outline));
    for (index, shred) in (0..).zip(shreds) {
        batch.put(Space::Slots, alternate_key(block, Some(index)), packed::pack(shred));
    }
}

impl Ledger {
    fn outline_at(&self, key: &[u8]) -> Result<Option<Outline>, LedgerError> {
        let decode = |bytes: Bytes| {
            bincode::deserialize(&bytes).map_err(|_| LedgerError::Corrupt {
                what: "a block outline",
            })
        };
        self.store.get(Space::Slots, key)?.map(decode).transpose()
    }

    /// The outline of the block whose shreds are the slot's own, once all of them have arrived.
    ///
    /// # Errors
    /// If the store fails or the row does not decode.
    pub fn outline(&self, slot: Slot) -> Result<Option<Outline>, LedgerError> {
        self.outline_at(&Family::Outline.key(slot))
    }

    /// The outline of another version of a slot.
    ///
    /// # Errors
    /// If the store fails or the row does not decode.
    pub fn alternate_outline(&self, block: BlockRef) -> Result<Option<Outline>, LedgerError> {
        self.outline_at(&alternate_key(block, None))
    }

    /// A data shred of another version of a slot.
    ///
    /// # Errors
    /// If the store fails or the row does not decode.
    pub fn alternate_shred(&self, block: BlockRef, index: ShredIndex) -> Result<Option<Bytes>, LedgerError> {
        let row = self.store.get(Space::Slots, &alternate_key(block, Some(index.get())))?;
        row.map(|row| packed::unpack(&row)).transpose()
    }

    /// All data shreds of another version of a slot, or none.
    ///
    /// # Errors
    /// If the store fails or a row does not decode.
    pub fn alternate_shreds(&self, block: BlockRef) -> Result<Vec<Bytes>, LedgerError> {
        let [first, end] = [0, MAX_SHREDS_PER_SLOT].map(|index| alternate_key(block, Some(index)));
        let rows = self
            .store
            .range(Space::Slots, &first, &end, MAX_SHREDS_PER_SLOT as usize)?;
        rows.iter().map(|(_, row)| packed::unpack(row)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryStore;
    use std::sync::Arc;
    use sundog_types::{Hash, store::Store as _};

    #[test]
    fn other_versions_outlive_the_slots_own_block_and_are_purged_with_the_slot() {
        let store = Arc::new(MemoryStore::new());
        let ledger = Ledger::new(store.clone());
        let slot = Slot::new(5);
        let outline = Outline {
            parent: BlockRef::default(),
            roots: vec![Hash::from([1; 32])],
        };
        let block = BlockRef { slot, id: outline.id() };
        let shreds = [Bytes::from(vec![1; 1_203]), Bytes::from(vec![2; 1_203])];
        let mut batch = Batch::default();
        put_outline(&mut batch, slot, &outline);
        put_alternate(&mut batch, block, &outline, &shreds);
        store.commit(&batch, false).unwrap();
        assert_eq!(ledger.outline(slot).unwrap().as_ref(), Some(&outline));
        store.commit(&ledger.forget(slot, 0).unwrap(), false).unwrap();
        assert_eq!(
            (ledger.outline(slot).unwrap(), ledger.alternate_outline(block).unwrap()),
            (None, Some(outline))
        );
        assert_eq!(ledger.alternate_shreds(block).unwrap(), shreds);
        assert_eq!(
            ledger.alternate_shred(block, ShredIndex::new(1)).unwrap().as_ref(),
            shreds.last()
        );
        assert!(
            ledger
                .alternate_shreds(BlockRef {
                    id: Hash::default(),
                    ..block
                })
                .unwrap()
                .is_empty()
        );
        ledger.clean_up_below(slot.next()).unwrap();
        store.commit(&ledger.purge(100).unwrap(), false).unwrap();
        assert!(
            ledger.alternate_outline(block).unwrap().is_none() && ledger.alternate_shreds(block).unwrap().is_empty()
        );
    }
}

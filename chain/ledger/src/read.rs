//! Typed reads.

use crate::{
    LedgerError, SlotMeta,
    error::decode,
    keys::{self, Family},
    packed, packed_set,
    sweep::Sweep,
    write::put_available_from,
};
use bytes::Bytes;
use std::{collections::BTreeMap, fmt, sync::Arc};
use sundog_types::{
    Hash, ShredIndex, Slot,
    shred::{MAX_SHREDS_PER_SLOT, SHREDS_PER_KIND},
    store::{Batch, Space, Store},
};

/// The ledger of a node, for reading. Cheap to clone; readers may be on any thread.
#[derive(Clone)]
pub struct Ledger {
    pub(crate) store: Arc<dyn Store>,
}

impl fmt::Debug for Ledger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Ledger")
    }
}

impl Ledger {
    /// Reads from a store.
    #[must_use]
    pub fn new(store: Arc<dyn Store>) -> Self {
        Self { store }
    }

    /// Claims the store for a chain: an empty store is marked durably, a store of another chain is refused.
    ///
    /// # Errors
    /// If the store belongs to another genesis or has another format, or if it fails.
    pub fn claim(&self, genesis: &Hash) -> Result<(), LedgerError> {
        let Some(stored) = self.store.get(Space::Singles, keys::GENESIS)? else {
            let mut batch = Batch::default();
            batch.put(Space::Singles, keys::GENESIS, Bytes::copy_from_slice(genesis.as_ref()));
            batch.put(Space::Singles, keys::FORMAT_NAME, keys::FORMAT.to_be_bytes().to_vec());
            put_available_from(&mut batch, Slot::ZERO);
            return Ok(self.store.commit(&batch, true)?);
        };
        let stored = <[u8; 32]>::try_from(&stored[..]).map_err(|_| LedgerError::Corrupt { what: "a genesis hash" })?;
        let stored = Hash::new_from_array(stored);
        if stored != *genesis {
            return Err(LedgerError::OtherGenesis {
                stored,
                wanted: *genesis,
            });
        }
        match self.number(keys::FORMAT_NAME, "its format")?.unwrap_or(0) {
            keys::FORMAT => {}
            3 => self.leave_format_3()?,
            // Their rows are read as they are, but earlier versions must not open the ledger again.
            4 | 5 => self.mark_format(Batch::default())?,
            stored => {
                return Err(LedgerError::OtherFormat {
                    stored,
                    wanted: keys::FORMAT,
                });
            }
        }
        self.mark_earlier_purges()
    }

    /// Rooted blocks stay as they are. Those above the root are executed and stored again after every start, so their
    /// transactions are removed, or they would be there in both formats.
    fn leave_format_3(&self) -> Result<(), LedgerError> {
        let (mut batch, above) = (Batch::default(), keys::slot(self.root()?.unwrap_or_default().next()));
        Sweep {
            store: &*self.store,
            room: usize::MAX,
            batch: &mut batch,
        }
        .rows(Space::Transactions, &above, &[0xff; 13])?;
        self.mark_format(batch)
    }

    fn mark_format(&self, mut batch: Batch) -> Result<(), LedgerError> {
        batch.put(Space::Singles, keys::FORMAT_NAME, keys::FORMAT.to_be_bytes().to_vec());
        Ok(self.store.commit(&batch, true)?)
    }

    pub(crate) fn number(&self, name: &[u8], what: &'static str) -> Result<Option<u64>, LedgerError> {
        self.store
            .get(Space::Singles, name)?
            .map(|bytes| keys::number(&bytes, what))
            .transpose()
    }

    /// The rooted slot, if there is one yet.
    ///
    /// # Errors
    /// If the store fails or the value does not decode.
    pub fn root(&self) -> Result<Option<Slot>, LedgerError> {
        Ok(self.number(keys::ROOT, "a root")?.map(Slot::new))
    }

    /// The last slot that this node led, or was about to lead. The node must not lead that slot or any before it again.
    ///
    /// # Errors
    /// If the store fails or the value does not decode; then the node must not lead at all.
    pub fn last_led(&self) -> Result<Option<Slot>, LedgerError> {
        Ok(self.number(keys::LED, "a last led slot")?.map(Slot::new))
    }

    /// Whether a slot is rooted. For a slot that is cleaned up, `false` means nothing.
    ///
    /// # Errors
    /// If the store fails.
    pub fn is_rooted(&self, slot: Slot) -> Result<bool, LedgerError> {
        Ok(self.store.get(Space::Slots, &Family::Rooted.key(slot))?.is_some())
    }

    /// At most `limit` rooted slots from `first` to `last`, both inclusive, in ascending order.
    ///
    /// # Errors
    /// If the store fails or a key does not decode.
    pub fn rooted_slots(&self, first: Slot, last: Slot, limit: usize) -> Result<Vec<Slot>, LedgerError> {
        self.read_from(first, |first| self.stored_roots(first, last, limit))
    }

    /// The same, whether or not they are cleaned up.
    pub(crate) fn stored_roots(&self, first: Slot, last: Slot, limit: usize) -> Result<Vec<Slot>, LedgerError> {
        let (from, to) = (Family::Rooted.key(first), Family::Rooted.key(last.saturating_add(1)));
        let rows = self.store.range(Space::Slots, &from, &to, limit)?;
        rows.iter().map(|(key, _)| keys::slot_at_end(key, 9)).collect()
    }

    /// The lowest available slot that has metadata, on any fork.
    ///
    /// # Errors
    /// If the store fails or a key does not decode.
    pub fn lowest_slot(&self) -> Result<Option<Slot>, LedgerError> {
        self.read_from(Slot::ZERO, |first| {
            let (from, to) = (Family::Meta.key(first), Family::Meta.key(Slot::new(u64::MAX)));
            let rows = self.store.range(Space::Slots, &from, &to, 1)?;
            rows.first().map(|(key, _)| keys::slot_at_end(key, 9)).transpose()
        })
    }

    /// At most `limit` slots from `first` to `last`, both inclusive, with their metadata, in ascending order.
    ///
    /// # Errors
    /// If the store fails or something does not decode.
    pub fn slots(&self, first: Slot, last: Slot, limit: usize) -> Result<Vec<(Slot, SlotMeta)>, LedgerError> {
        self.read_from(first, |first| {
            let (from, to) = (Family::Meta.key(first), Family::Meta.key(last.saturating_add(1)));
            let rows = self.store.range(Space::Slots, &from, &to, limit)?;
            let read = |(key, value): &(Bytes, Bytes)| {
                let slot = keys::slot_at_end(key, 9)?;
                Ok((slot, self.with_root_mark(slot, value)?))
            };
            rows.iter().map(read).collect()
        })
    }

    /// The metadata of a slot.
    ///
    /// # Errors
    /// If the store fails or the value does not decode.
    pub fn slot_meta(&self, slot: Slot) -> Result<Option<SlotMeta>, LedgerError> {
        self.read_slot(slot, || self.stored_meta(slot))
    }

    pub(crate) fn stored_meta(&self, slot: Slot) -> Result<Option<SlotMeta>, LedgerError> {
        let value = self.store.get(Space::Slots, &Family::Meta.key(slot))?;
        value.map(|value| self.with_root_mark(slot, &value)).transpose()
    }

    /// The time of a block that was executed, in seconds since the Unix epoch.
    pub(crate) fn block_time(&self, slot: Slot) -> Result<Option<i64>, LedgerError> {
        let value = self.store.get(Space::Slots, &Family::Meta.key(slot))?;
        let meta: Option<SlotMeta> = value.map(|value| decode(&value, "metadata of a slot")).transpose()?;
        Ok(meta.filter(SlotMeta::executed).map(|meta| meta.block_time))
    }

    fn with_root_mark(&self, slot: Slot, value: &[u8]) -> Result<SlotMeta, LedgerError> {
        let meta: SlotMeta = decode(value, "metadata of a slot")?;
        Ok(SlotMeta {
            rooted: self.is_rooted(slot)?,
            ..meta
        })
    }

    /// How the shreds of a slot arrived: the bytes that [`put_timeline`](crate::put_timeline) was given.
    ///
    /// # Errors
    /// If the store fails.
    pub fn timeline(&self, slot: Slot) -> Result<Option<Bytes>, LedgerError> {
        self.read_slot(slot, || {
            Ok(self.store.get(Space::Slots, &Family::Timeline.key(slot))?)
        })
    }

    /// The proof that the leader of a slot signed two versions of it, if one was found.
    ///
    /// # Errors
    /// If the store fails.
    pub fn duplicate(&self, slot: Slot) -> Result<Option<Bytes>, LedgerError> {
        Ok(self.store.get(Space::Slots, &Family::Duplicate.key(slot))?)
    }

    /// The bank hash of a slot, if the version stored here is the one that the cluster settled on: it is rooted, or was
    /// stored as settled.
    ///
    /// # Errors
    /// If the store fails or the metadata does not decode.
    pub fn settled(&self, slot: Slot) -> Result<Option<Hash>, LedgerError> {
        let Some(meta) = self.slot_meta(slot)?.filter(SlotMeta::executed) else {
            return Ok(None);
        };
        let kept = self.store.get(Space::Slots, &Family::Settled.key(slot))?;
        let settled = meta.rooted || kept.is_some_and(|kept| kept[..] == *meta.bank_hash.as_ref());
        Ok(settled.then_some(meta.bank_hash))
    }

    /// The bank hashes of a settled slot and of its ancestors, newest first: at most `limit`, and only as far back as
    /// they are stored. Empty if the slot is not settled.
    ///
    /// # Errors
    /// If the store fails or metadata does not decode.
    pub fn ancestor_hashes(&self, slot: Slot, limit: usize) -> Result<Vec<(Slot, Hash)>, LedgerError> {
        let mut hashes = Vec::new();
        if self.settled(slot)?.is_none() {
            return Ok(hashes);
        }
        let mut next = Some(slot);
        while let Some(at) = next.filter(|_| hashes.len() < limit)
            && let Some(meta) = self.slot_meta(at)?.filter(SlotMeta::executed)
        {
            hashes.push((at, meta.bank_hash));
            next = Some(meta.parent).filter(|parent| *parent < at);
        }
        Ok(hashes)
    }

    /// A data shred as it was received.
    ///
    /// # Errors
    /// If the store fails or the shred does not decode.
    pub fn data_shred(&self, slot: Slot, index: ShredIndex) -> Result<Option<Bytes>, LedgerError> {
        let take = |set: Bytes, place: usize| Ok(packed_set::unpack(&set)?.swap_remove(place));
        self.read_slot(slot, || self.data_shred_from(slot, index, take))
    }

    /// Like [`Self::data_shred`]. `take` gets one shred out of a whole FEC set.
    pub(crate) fn data_shred_from(
        &self,
        slot: Slot,
        index: ShredIndex,
        take: impl FnOnce(Bytes, usize) -> Result<Bytes, LedgerError>,
    ) -> Result<Option<Bytes>, LedgerError> {
        if let Some(shred) = self.store.get(Space::DataShreds, &keys::indexed(slot, index.get()))? {
            return packed::unpack(&shred).map(Some);
        }
        let place = index.get() % SHREDS_PER_KIND as u32;
        let set = self
            .store
            .get(Space::FecSets, &keys::indexed(slot, index.get() - place))?;
        set.map(|set| take(set, place as usize)).transpose()
    }

    /// The data shred of a slot with the highest index.
    ///
    /// # Errors
    /// If the store fails or the shred does not decode.
    pub fn highest_data_shred(&self, slot: Slot) -> Result<Option<Bytes>, LedgerError> {
        self.highest_data_index(slot)?
            .map_or(Ok(None), |index| self.data_shred(slot, index))
    }

    /// How many data shreds a slot has, as its highest one tells.
    ///
    /// # Errors
    /// If the store fails or a key does not decode.
    pub fn shred_count(&self, slot: Slot) -> Result<u64, LedgerError> {
        Ok(self
            .highest_data_index(slot)?
            .map_or(0, |index| u64::from(index.get()) + 1))
    }

    pub(crate) fn highest_data_index(&self, slot: Slot) -> Result<Option<ShredIndex>, LedgerError> {
        let (from, to) = (keys::slot(slot), keys::slot(slot.saturating_add(1)));
        let highest = |space, above: u32| match self.store.range_back(space, &from, &to, 1)?.pop() {
            Some((key, _)) => Ok(Some(keys::index_at_end(&key, 12)?.1.saturating_add(above))),
            None => Ok::<_, LedgerError>(None),
        };
        let last_of_set = SHREDS_PER_KIND as u32 - 1;
        let index = highest(Space::FecSets, last_of_set)?.max(highest(Space::DataShreds, 0)?);
        Ok(index.map(ShredIndex::new))
    }

    /// The data shreds of a slot in order of their indexes, without the missing ones.
    ///
    /// # Errors
    /// If the store fails or a shred does not decode.
    pub fn data_shreds(&self, slot: Slot) -> Result<Vec<Bytes>, LedgerError> {
        self.read_slot(slot, || self.data_shreds_with(slot, packed_set::unpack))
    }

    pub(crate) fn data_shreds_with(
        &self,
        slot: Slot,
        unpack_set: packed_set::Unpack,
    ) -> Result<Vec<Bytes>, LedgerError> {
        let (from, to) = (keys::slot(slot), keys::slot(slot.saturating_add(1)));
        let rows = |space| self.store.range(space, &from, &to, MAX_SHREDS_PER_SLOT as usize);
        let mut by_index = BTreeMap::new();
        for (key, set) in rows(Space::FecSets)? {
            let (_, first) = keys::index_at_end(&key, 12)?;
            by_index.extend((first..).zip(unpack_set(&set)?));
        }
        for (key, shred) in rows(Space::DataShreds)? {
            by_index.insert(keys::index_at_end(&key, 12)?.1, packed::unpack(&shred)?);
        }
        Ok(by_index.into_values().collect())
    }

    /// At most `limit` slots from `first` on that have a stored data shred, in ascending order.
    ///
    /// # Errors
    /// If the store fails or a key does not decode.
    pub fn shred_slots(&self, first: Slot, limit: usize) -> Result<Vec<Slot>, LedgerError> {
        let mut slots = Vec::new();
        let mut from = first;
        while slots.len() < limit {
            let end = keys::slot(Slot::new(u64::MAX));
            let next = |space| match self.store.keys(space, &keys::slot(from), &end, 1)?.first() {
                Some(key) => Ok(Some(keys::index_at_end(key, 12)?.0)),
                None => Ok::<_, LedgerError>(None),
            };
            let found = [next(Space::FecSets)?, next(Space::DataShreds)?];
            let Some(slot) = found.into_iter().flatten().min() else {
                break;
            };
            slots.push(slot);
            from = slot.next();
        }
        Ok(slots)
    }
}

//! Builds and signs our own values.
//!
//! An origin has a fixed number of indexes for its votes, `EpochSlots` and duplicate proof chunks, and a new value
//! replaces the old one at its index. So this part also chooses each value's index. Values are built with a wallclock
//! of zero, which [`Publisher::sign`] fills in.
//!
//! A *run*, or *instance*, lasts from one start of this node to the next. Peers keep the values of an earlier run, so
//! we continue from their indexes and wallclocks.

mod earlier;
mod slots;
mod votes;

use crate::{
    config::{Contact, GossipConfig},
    ingress::sanitize::{DUPLICATE_INDEXES, is_sane},
    table::Stakes,
    wire::{
        codec::Wire as _,
        contact::ContactInfo,
        duplicate::DuplicateProof,
        kinds::{LowestSlot, Vote},
        slots::EpochSlots,
        value::{CrdsData, CrdsValue, Kind, Label, VALUE_BYTES_MAX},
    },
};
use earlier::PreviousRunValues;
use slots::OwnSlots;
use solana_transaction::versioned::VersionedTransaction;
use std::{collections::BTreeSet, sync::Arc};
use sundog_types::{Now, Pubkey, Signature, Slot, peer::Addresses, sign::Sign};
use votes::OwnVotes;

/// The lowest slot we have.
#[derive(Clone, Copy, Debug, Default)]
struct OwnLowest {
    slot: Slot,
    /// The slot in our latest `LowestSlot` value, from this run or an earlier one.
    published: Slot,
    /// Whether `published` is from this run.
    by_this_run: bool,
}

/// Signs our values, and remembers which indexes the next ones get.
pub(crate) struct Publisher {
    signer: Arc<dyn Sign>,
    me: Pubkey,
    contact: Contact,
    /// Our stake, in lamports; `None` while no stakes are known.
    stake: Option<u64>,
    votes: OwnVotes,
    slots: OwnSlots,
    lowest: OwnLowest,
    /// For each `DuplicateShred` index, the slot of the proof whose chunk is there. This is a ring, so a new proof
    /// overwrites the oldest.
    duplicates: Vec<Option<Slot>>,
    /// The index for the next chunk.
    next_duplicate: u16,
    /// The wallclock and index of the newest chunk from an earlier run.
    earlier_duplicate: Option<(u64, u16)>,
    earlier: PreviousRunValues,
    /// Whether our vote port is also advertised for votes that validators send straight to each other.
    advertises_direct_votes: bool,
}

impl Publisher {
    /// A publisher with the signer's identity.
    #[must_use]
    pub(crate) fn new(config: &GossipConfig, signer: Arc<dyn Sign>, now: Now) -> Self {
        Self {
            me: signer.identity(),
            signer,
            contact: config.contact,
            stake: None,
            advertises_direct_votes: false,
            votes: OwnVotes::default(),
            slots: OwnSlots::new(now),
            lowest: OwnLowest::default(),
            duplicates: vec![None; usize::from(DUPLICATE_INDEXES)],
            next_duplicate: 0,
            earlier_duplicate: None,
            earlier: PreviousRunValues::default(),
        }
    }

    /// An upper bound on the memory in use, in bytes.
    #[must_use]
    pub(crate) fn held_bytes(&self) -> usize {
        let duplicates = self.duplicates.capacity() * size_of::<Option<Slot>>();
        self.slots.held_bytes() + self.earlier.held_bytes() + duplicates
    }

    /// Changes our addresses. We then count as a new instance: otherwise our own contact info with the old address
    /// could come back and look like that of another instance.
    pub(crate) const fn move_to(&mut self, addresses: &Addresses) {
        self.contact.addresses = *addresses;
        self.contact.outset_us = self.contact.outset_us.saturating_add(1);
    }

    /// Starts again as a later instance, after our clock was far ahead and is corrected. Our next votes and
    /// `EpochSlots` get other indexes, because peers may hold values with later wallclocks at the current ones.
    pub(crate) fn restart(&mut self, now: Now) {
        self.contact.outset_us = self.contact.outset_us.saturating_add(1);
        self.votes.restart();
        self.slots.advance_index();
        self.earlier.forget_future(now);
    }

    /// Sets the stakes. Only staked nodes publish `EpochSlots`.
    pub(crate) fn set_stakes(&mut self, stakes: &Stakes) {
        self.stake = if stakes.is_empty() {
            None
        } else {
            Some(stakes.get(&self.me).copied().unwrap_or(0))
        };
    }

    pub(crate) const fn advertise_direct_votes(&mut self, is_enabled: bool) {
        self.advertises_direct_votes = is_enabled;
    }

    /// When this instance started, in microseconds since the Unix epoch.
    pub(crate) fn outset_us(&self) -> u64 {
        self.contact.outset_us
    }

    /// Our contact info for a chain.
    #[must_use]
    pub(crate) fn contact(&self, shred_version: u16) -> CrdsData {
        let Contact {
            addresses,
            version,
            outset_us,
        } = &self.contact;
        let alpenglow = if self.advertises_direct_votes {
            addresses.tpu_vote
        } else {
            None
        };
        let mut info = ContactInfo::new(self.me, *outset_us, shred_version, addresses, alpenglow);
        info.version = *version;
        CrdsData::ContactInfo(Box::new(info))
    }

    /// Assigns an index to our vote. Returns `None` if the transaction is not a legacy vote transaction.
    #[must_use]
    pub(crate) fn vote(&mut self, now: Now, transaction: VersionedTransaction, slot: Slot) -> Option<CrdsData> {
        let vote = Vote::new(self.me, transaction.into_legacy_transaction()?, 0)?;
        self.slots.note_vote(now, slot);
        let index = self.votes.assign_index(slot, now.unix_ms);
        Some(CrdsData::Vote(index, vote))
    }

    /// Splits a duplicate block proof into chunks, and assigns their indexes. One proof per slot is enough, so this
    /// returns nothing while any chunk of an earlier proof for `slot` is still published.
    #[must_use]
    pub(crate) fn duplicate(&mut self, slot: Slot, proof: &DuplicateProof) -> Vec<CrdsData> {
        if self.duplicates.contains(&Some(slot)) {
            return Vec::new();
        }
        let mut chunks = Vec::new();
        for chunk in proof.chunks(self.me, slot.get(), 0) {
            let index = self.next_duplicate;
            self.next_duplicate = (index + 1) % DUPLICATE_INDEXES;
            self.duplicates[usize::from(index)] = Some(slot);
            chunks.push(CrdsData::DuplicateShred(index, chunk));
        }
        chunks
    }

    /// Queues completed slots for [`Self::slots_due`]. Returns how many slots a full queue has dropped so far.
    pub(crate) fn queue_slots(&mut self, now: Now, slots: &[Slot]) -> u64 {
        self.slots.queue(now, slots);
        self.slots.dropped
    }

    pub(crate) fn set_lowest_slot(&mut self, slot: Slot) {
        self.lowest.slot = slot;
    }

    /// The `EpochSlots` values that are due.
    pub(crate) fn slots_due(&mut self, now: Now) -> Vec<CrdsData> {
        // Keep the slots queued until we know whether we are staked.
        let Some(stake) = self.stake else { return Vec::new() };
        if stake == 0 {
            // Peers ignore an unstaked node's slots.
            self.slots.pending.clear();
        }

        let from = self.me;
        let to_value = |(index, parts)| {
            CrdsData::EpochSlots(
                index,
                EpochSlots {
                    from,
                    parts,
                    wallclock: 0,
                },
            )
        };
        self.slots.due(now).into_iter().map(to_value).collect()
    }

    /// The value about our lowest slot, if it changed.
    pub(crate) fn lowest_due(&mut self) -> Option<CrdsData> {
        let OwnLowest { slot, published, .. } = self.lowest;
        if slot == published {
            return None;
        }
        self.lowest = OwnLowest {
            slot,
            published: slot,
            by_this_run: true,
        };
        Some(CrdsData::LowestSlot(0, LowestSlot::new(self.me, slot.get(), 0)))
    }

    /// Handles a value with our identity. If it is from an earlier run, we continue after it instead of overwriting it.
    /// `current` is what this run has published under the same label.
    pub(crate) fn note_earlier(&mut self, now: Now, value: &CrdsValue, current: Option<&CrdsValue>) {
        if !self.earlier.note(now, value, current) {
            return;
        }

        let wallclock = value.wallclock();
        match value.data() {
            CrdsData::Vote(index, vote) => {
                let slot = Slot::new(vote.slot().unwrap_or(0));
                self.votes.note_earlier(*index, slot, wallclock);
            }
            CrdsData::EpochSlots(index, _) => self.slots.note_earlier(*index, wallclock),
            CrdsData::LowestSlot(_, value) if !self.lowest.by_this_run => {
                self.lowest.published = Slot::new(value.lowest);
            }
            CrdsData::DuplicateShred(index, _) => {
                let has_published = self.duplicates.iter().any(Option::is_some);
                let is_newest = self
                    .earlier_duplicate
                    .is_none_or(|earlier| earlier < (wallclock, *index));
                if is_newest && !has_published {
                    self.earlier_duplicate = Some((wallclock, *index));
                    self.next_duplicate = (*index + 1) % DUPLICATE_INDEXES;
                }
            }
            _ => {}
        }
    }

    /// The latest wallclock that an earlier run used for a label.
    pub(crate) fn earlier_wallclock(&self, label: &Label) -> Option<u64> {
        self.earlier.wallclock(label)
    }

    /// The kind and index of each value that we must sign again, because one from an earlier run outranks it.
    pub(crate) fn republish_due(&mut self, now: Now) -> BTreeSet<(Kind, u16)> {
        self.earlier.take_outranked(now)
    }

    /// The label under which `data` will be stored.
    #[must_use]
    pub(crate) fn label(&self, data: &CrdsData) -> Label {
        Label {
            origin: self.me,
            ..data.label()
        }
    }

    /// Signs `data` as ours. Its wallclock is the current time, but always later than `previous_wallclock`, the last
    /// one under its label. Returns `None` if peers would reject the value, or if it does not fit into a datagram.
    #[must_use]
    pub(crate) fn sign(&self, now: Now, mut data: CrdsData, previous_wallclock: Option<u64>) -> Option<CrdsValue> {
        let wallclock = match previous_wallclock {
            Some(previous) => now.unix_ms.max(previous + 1),
            None => now.unix_ms,
        };
        data.restamp(self.me, wallclock);

        let mut encoded = Vec::new();
        data.write(&mut encoded);
        if size_of::<Signature>() + encoded.len() > VALUE_BYTES_MAX || !is_sane(&data) {
            return None;
        }
        Some(CrdsValue::sign(data, &*self.signer))
    }
}

/// What [`Publisher::held_bytes`] never exceeds.
pub(crate) const PUBLISHER_BYTES_MAX: usize =
    slots::OWN_SLOTS_BYTES_MAX + earlier::EARLIER_BYTES_MAX + DUPLICATE_INDEXES as usize * size_of::<Option<Slot>>();

#[cfg(test)]
mod tests {
    use super::*;
    use solana_keypair::Keypair;
    use sundog_types::sign::Identity;

    const NOW: Now = Now {
        mono_us: 1,
        unix_ms: 1_000_000,
    };

    fn publisher() -> Publisher {
        let contact = Contact {
            outset_us: 1,
            ..Contact::default()
        };
        let signer = Arc::new(Identity::new(Keypair::new_from_array([1; 32])));
        Publisher::new(&GossipConfig::new(7, contact), signer, NOW)
    }

    fn proof() -> DuplicateProof {
        DuplicateProof {
            first: vec![1; 1_203],
            second: vec![2; 1_203],
        }
    }

    #[test]
    fn a_proof_is_published_once_per_slot_in_chunks_that_reassemble() {
        let mut publisher = publisher();
        let chunks = publisher.duplicate(Slot::new(9), &proof());
        let chunks: Vec<_> = chunks
            .iter()
            .map(|data| match data {
                CrdsData::DuplicateShred(_, chunk) => chunk,
                other => panic!("{other:?}"),
            })
            .collect();
        assert_eq!(chunks.len(), 3);
        assert_eq!(DuplicateProof::join(&chunks), Some(proof()));
        assert!(publisher.duplicate(Slot::new(9), &proof()).is_empty());
    }

    #[test]
    fn a_new_proof_overwrites_the_oldest_when_all_indexes_are_used() {
        let mut publisher = publisher();
        let proofs = u64::from(DUPLICATE_INDEXES) / 3 + 1;
        for slot in 0..proofs {
            for data in publisher.duplicate(Slot::new(slot), &proof()) {
                let label = publisher.label(&data);
                assert!(
                    matches!(data, CrdsData::DuplicateShred(index, _) if index < DUPLICATE_INDEXES),
                    "{label:?}"
                );
            }
        }
        assert_eq!(publisher.duplicates.len(), usize::from(DUPLICATE_INDEXES));
        assert!(publisher.held_bytes() <= PUBLISHER_BYTES_MAX);
        assert!(
            publisher.duplicate(Slot::new(proofs - 1), &proof()).is_empty(),
            "still published"
        );
        // The ring is not a multiple of three: the newest proof overwrote one chunk of the oldest.
        assert!(publisher.duplicate(Slot::new(0), &proof()).is_empty());
        assert_eq!(publisher.duplicate(Slot::new(proofs), &proof()).len(), 3);
        assert_eq!(publisher.duplicate(Slot::new(0), &proof()).len(), 3);
    }
}

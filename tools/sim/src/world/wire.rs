//! A packet capture for tests: the shreds and duplicate proofs that nodes send, whether or not they arrive.

use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use sundog_gossip::wire::{Protocol, value::CrdsData};
use sundog_types::{
    FecSetIndex, Now, Pubkey, Signature, Slot,
    shred::{Kind, View, wire::LAST_IN_SLOT},
};

/// A shred that was sent.
#[derive(Clone, Debug)]
pub struct Sent {
    /// When it was sent.
    pub at: Now,
    /// The number of the node that sent it.
    pub from: usize,
    /// Its payload.
    pub bytes: Bytes,
}

/// What an observer of all Turbine and gossip traffic has seen.
#[derive(Default)]
pub struct Wire {
    /// The first signature seen for each FEC set.
    signed: BTreeMap<(Slot, FecSetIndex), Signature>,
    /// The slots in which one FEC set was sent with two different signatures.
    pub signed_twice: BTreeSet<Slot>,
    /// Slots whose last data shred has been sent.
    pub ended: BTreeSet<Slot>,
    /// Set this to `Some` to capture every shred, in order.
    pub kept: Option<Vec<Sent>>,
    /// Set this to `Some` to capture the duplicate proofs in gossip. Each is its slot, its publisher, and the publisher's
    /// wallclock in milliseconds.
    pub accusations: Option<BTreeSet<(Slot, Pubkey, u64)>>,
}

impl Wire {
    /// Records a shred that a node sends.
    pub(super) fn record_shred(&mut self, at: Now, from: usize, bytes: &Bytes) {
        if let Some(kept) = &mut self.kept {
            kept.push(Sent {
                at,
                from,
                bytes: bytes.clone(),
            });
        }
        let Ok(shred) = View::read(bytes) else { return };

        // All shreds of an FEC set share one signature, so a second signature means a second block.
        let signature = *self
            .signed
            .entry((shred.slot(), shred.fec_set_index()))
            .or_insert(shred.signature());
        if signature != shred.signature() {
            self.signed_twice.insert(shred.slot());
        }

        if shred.kind() == Kind::Data && shred.flags() & LAST_IN_SLOT == LAST_IN_SLOT {
            self.ended.insert(shred.slot());
        }
    }

    /// Records the duplicate proofs in a gossip message.
    pub(super) fn record_gossip(&mut self, bytes: &[u8]) {
        let Some(accusations) = &mut self.accusations else {
            return;
        };
        if let Ok(Protocol::PushMessage(_, values) | Protocol::PullResponse(_, values)) = Protocol::decode(bytes) {
            for value in &values {
                if let CrdsData::DuplicateShred(_, chunk) = value.data() {
                    accusations.insert((Slot::new(chunk.slot), chunk.from, chunk.wallclock));
                }
            }
        }
    }

    /// The number of FEC sets of a slot from which at least one shred has been sent.
    #[must_use]
    pub fn sets(&self, slot: Slot) -> usize {
        self.signed
            .range((slot, FecSetIndex::new(0))..=(slot, FecSetIndex::new(u32::MAX)))
            .count()
    }
}

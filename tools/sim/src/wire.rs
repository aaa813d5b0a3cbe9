//! What the nodes sent into the Turbine tree, as an observer on the wire sees it.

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

/// Observes the wire.
#[derive(Default)]
pub struct Wire {
    /// The leaders' signatures. Each stands for one FEC set.
    signed: BTreeMap<(Slot, FecSetIndex), Signature>,
    /// The slots for which two versions were sent, both signed by the leader.
    pub signed_twice: BTreeSet<Slot>,
    /// Slots whose last data shred has been sent.
    pub ended: BTreeSet<Slot>,
    /// Every shred that was sent since this was set, in order.
    pub kept: Option<Vec<Sent>>,
    /// Who published a proof in gossip against the leader of which slot since this was set, and when, in milliseconds of
    /// the publisher's clock.
    pub accusations: Option<BTreeSet<(Slot, Pubkey, u64)>>,
}

impl Wire {
    /// Records a shred that a node sends.
    pub(super) fn note(&mut self, at: Now, from: usize, bytes: &Bytes) {
        if let Some(kept) = &mut self.kept {
            kept.push(Sent { at, from, bytes: bytes.clone() });
        }
        let Ok(shred) = View::read(bytes) else { return };
        let signature = *self.signed.entry((shred.slot(), shred.fec_set_index())).or_insert(shred.signature());
        if signature != shred.signature() {
            self.signed_twice.insert(shred.slot());
        }
        if shred.kind() == Kind::Data && shred.flags() & LAST_IN_SLOT == LAST_IN_SLOT {
            self.ended.insert(shred.slot());
        }
    }

    /// Records what a node says in gossip.
    pub(super) fn note_gossip(&mut self, bytes: &[u8]) {
        let Some(accusations) = &mut self.accusations else { return };
        if let Ok(Protocol::PushMessage(_, values) | Protocol::PullResponse(_, values)) = Protocol::decode(bytes) {
            accusations.extend(values.iter().filter_map(|value| match value.data() {
                CrdsData::DuplicateShred(_, chunk) => Some((Slot::new(chunk.slot), chunk.from, chunk.wallclock)),
                _ => None,
            }));
        }
    }

    /// The FEC sets of a slot from which at least one shred has been sent.
    #[must_use]
    pub fn sets(&self, slot: Slot) -> usize {
        self.signed.range((slot, FecSetIndex::new(0))..=(slot, FecSetIndex::new(u32::MAX))).count()
    }
}

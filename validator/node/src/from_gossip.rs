//! What other nodes say in gossip about votes, slots and duplicate blocks, and how this node handles it.

use super::{Effect, Event, Job, Node};
use bytes::Bytes;
use sundog_gossip::{
    CrdsData,
    wire::{duplicate::DuplicateProof, kinds::SnapshotHashes},
};
use sundog_turbine::gather::proof;
use sundog_types::{
    Hash, Pubkey, Slot,
    shred::{Parsed, Shred, signature_holds},
};

/// The most proofs of one slot that are checked at a time. That many liars can crowd out an honest node's proof, but
/// not those of the nodes after it.
const CHECKING_MAX: usize = 8;

/// The lowest slot is announced again each time it has risen by this many slots, not with every root.
const LOWEST_STEP: u64 = 64;

/// Two shreds that, as a node claims in gossip, prove that a leader made two versions of a slot. Nothing of that is
/// checked yet.
pub struct ProofCheck {
    pub slot: Slot,
    /// Who leads it.
    pub leader: Pubkey,
    /// The shred version of the chain.
    pub shred_version: u16,
    /// The shreds, as they were on the wire.
    pub shreds: Box<DuplicateProof>,
}

impl ProofCheck {
    /// The proof's bytes if the shreds are of this slot, signed by its leader, and contradict each other as
    /// protocol/gossip.md#duplicate-proofs says.
    #[must_use]
    pub fn run(self) -> Option<Bytes> {
        let parse = |bytes: &[u8]| Shred::raw(Bytes::copy_from_slice(bytes)).parse().ok();
        let (first, second) = (parse(&self.shreds.first)?, parse(&self.shreds.second)?);
        let signed = |shred: &Shred<Parsed>| shred.clone().verify(&self.leader, signature_holds).is_ok();
        let proves = first.slot() == self.slot && proof::conflicts(&first, &second, self.shred_version, signed).is_ok();
        proves.then(|| proof::encode(&self.shreds.first, &self.shreds.second))
    }
}

impl Node {
    /// Takes the slots that a node says it has.
    pub(super) fn take_slots(&mut self, from: Pubkey, slots: Vec<Slot>) {
        self.protocol.announced(self, from, &slots);
        self.turbine(sundog_turbine::Input::Announced { from, slots });
    }

    /// Takes a claim that the leader of `slot` made two versions of it.
    pub(super) fn take_duplicate(&mut self, slot: Slot, shreds: Box<DuplicateProof>) {
        let record = self.slots.record(slot);
        let known = slot <= self.slots.root() || record.is_some_and(|record| record.has_two_versions);
        let Some(leader) = self.cluster.leaders.leader(slot).filter(|_| !known) else { return };
        let checking = record.map_or(0, |record| record.proofs_checked);
        let check = ProofCheck { slot, leader, shred_version: self.config.shred_version, shreds };
        if checking < CHECKING_MAX && self.check(Job::CheckProof(check)) {
            self.slots.record_mut(slot).proofs_checked += 1;
        } else {
            self.counters.unchecked += 1;
        }
    }

    /// Takes the result of checking a proof from gossip: `proof` if it holds.
    pub(super) fn proof_checked(&mut self, slot: Slot, proof: Option<Bytes>) {
        if slot > self.slots.root() {
            let checking = &mut self.slots.record_mut(slot).proofs_checked;
            *checking = checking.saturating_sub(1);
        }
        let Some(proof) = proof else {
            self.counters.false_proofs += 1;
            return;
        };
        if self.duplicate_proven(slot, proof) {
            let why = "a duplicate proof arrived through gossip".to_owned();
            self.out.push(Effect::Event(Event::Duplicate { slot, why }));
        }
    }

    /// Notes that the leader of `slot` provably made two versions of it. Returns whether that is new.
    pub(super) fn duplicate_proven(&mut self, slot: Slot, proof: Bytes) -> bool {
        if slot <= self.slots.root() || std::mem::replace(&mut self.slots.record_mut(slot).has_two_versions, true) {
            return false;
        }
        self.write(|batch| sundog_ledger::put_duplicate(batch, slot, proof));
        self.protocol.duplicate(self, slot);
        true
    }

    /// Takes the proof of two versions that an earlier run has kept for a slot, if there is one.
    pub(super) fn recall_proof(&mut self, slot: Slot) {
        if self.disk.ledger.duplicate(slot).ok().flatten().is_some_and(|proof| self.duplicate_proven(slot, proof)) {
            self.out.push(Effect::Event(Event::Duplicate {
                slot,
                why: "the ledger contains a duplicate proof".to_owned(),
            }));
        }
    }

    /// Tells gossip what this node has, and what it wants to hear of others.
    pub(super) fn tell_gossip_root(&mut self) {
        let slot = self.slots.root();
        let schedule = self.slots.root_bank().epoch_schedule();
        let window = schedule.get_slots_in_epoch(schedule.get_epoch(slot.get()));
        self.gossip(sundog_gossip::Input::Root { slot, window });
        let kept_from = Slot::new(self.disk.kept.from().get().next_multiple_of(LOWEST_STEP));
        self.gossip(sundog_gossip::Input::Lowest(self.sync.lowest.max(kept_from)));
    }

    /// Announces the newest snapshot that this node serves.
    pub(super) fn tell_of_snapshot(&mut self, slot: Slot, hash: Hash) {
        let (from, incremental, wallclock) = (self.config.identity, Vec::new(), 0);
        let hashes = SnapshotHashes { from, full: (slot.get(), hash), incremental, wallclock };
        self.gossip(sundog_gossip::Input::Publish(Box::new(CrdsData::SnapshotHashes(hashes))));
    }
}

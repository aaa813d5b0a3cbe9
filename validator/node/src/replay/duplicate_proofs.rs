//! Proofs that a leader signed two blocks for one slot, from Turbine, from gossip or from the ledger.

use super::bank_forks::SLOTS_MAX;
use crate::{
    checks::Checks,
    job::{Job, duplicate_proof::ProofCheck},
    outbox::Outbox,
    ports::Event,
};
use bytes::Bytes;
use sundog_types::{
    Slot,
    bounded::{BoundedMap, Evict},
};

/// The most proofs of one slot that are checked at a time. That many Byzantine nodes can crowd out one honest node's
/// proof, but not those that follow it.
const CHECKING_MAX: usize = 8;

/// A slot is now known to be duplicate.
pub(crate) struct Proven(pub(crate) Slot);

#[derive(Default)]
struct Status {
    is_proven: bool,
    /// The number of this slot's proofs that are being checked.
    checking: usize,
}

pub(crate) struct DuplicateProofs {
    root: Slot,
    slots: BoundedMap<Slot, Status>,
}

impl DuplicateProofs {
    pub(crate) const fn new(root: Slot) -> Self {
        Self {
            root,
            slots: BoundedMap::new(SLOTS_MAX, Evict::Highest),
        }
    }

    pub(crate) fn set_root(&mut self, root: Slot) {
        self.root = root;
        self.slots.keep_from(&root.next());
    }

    /// Checks a claim from gossip, unless it would prove nothing new.
    pub(crate) fn claimed(&mut self, claim: ProofCheck, checks: &mut Checks, out: &mut Outbox<Proven>) {
        let Some(status) = self.unproven(claim.slot) else {
            return;
        };
        let job = Job::CheckProof(claim);
        if status.checking < CHECKING_MAX && checks.begin(&job) {
            status.checking += 1;
            out.run(job);
        } else {
            out.counters().unchecked += 1;
        }
    }

    /// Takes the result of checking a claim. `proof` is `None` if the claim was invalid.
    pub(crate) fn checked(&mut self, slot: Slot, proof: Option<Bytes>, out: &mut Outbox<Proven>) {
        if let Some(status) = self.slots.get_mut(&slot) {
            status.checking = status.checking.saturating_sub(1);
        }
        match proof {
            Some(proof) => self.add(slot, proof, Some("a duplicate proof arrived through gossip"), out),
            None => out.counters().false_proofs += 1,
        }
    }

    /// Stores the first valid proof of a slot, and reports it with `why`, if given.
    pub(crate) fn add(&mut self, slot: Slot, proof: Bytes, why: Option<&str>, out: &mut Outbox<Proven>) {
        let Some(status) = self.unproven(slot) else { return };
        status.is_proven = true;
        out.write(|batch| sundog_ledger::put_duplicate(batch, slot, proof));
        out.push(Proven(slot));
        if let Some(why) = why {
            out.event(Event::Duplicate {
                slot,
                why: why.to_owned(),
            });
        }
    }

    /// The status of a slot, unless it is rooted, already has a valid proof, or does not fit into the table.
    fn unproven(&mut self, slot: Slot) -> Option<&mut Status> {
        if slot <= self.root {
            return None;
        }
        let status = self.slots.get_or_insert_with(slot, Status::default)?;
        if status.is_proven { None } else { Some(status) }
    }
}

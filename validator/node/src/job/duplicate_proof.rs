//! Verifies a duplicate proof from gossip, off the node's thread.

use bytes::Bytes;
use sundog_gossip::wire::duplicate::DuplicateProof;
use sundog_turbine::window::duplicate_proof;
use sundog_types::{
    Pubkey, Slot,
    shred::{Gate, Gates, Parsed, Shred, signature_holds},
};

/// An unverified claim from gossip: two shreds that are meant to prove that a leader equivocated in a slot.
pub struct ProofCheck {
    pub slot: Slot,
    /// The slot's leader.
    pub leader: Pubkey,
    /// The shred version of the chain.
    pub shred_version: u16,
    /// The feature gates for the slot's shreds.
    pub gates: Gates,
    /// The shreds, as they were on the wire.
    pub shreds: Box<DuplicateProof>,
}

impl ProofCheck {
    /// The proof's bytes if the shreds are of this slot, signed by its leader, and contradict each other as
    /// protocol/gossip.md#duplicate-proofs says.
    #[must_use]
    pub fn run(self) -> Option<Bytes> {
        let parse = |bytes: &[u8]| Shred::raw(Bytes::copy_from_slice(bytes)).parse().ok();
        let first = parse(&self.shreds.first)?;
        let second = parse(&self.shreds.second)?;
        if first.slot() != self.slot {
            return None;
        }

        // Turbine drops such shreds, so they must not make a block a duplicate either.
        let has_fixed_proofs = [&first, &second]
            .iter()
            .all(|shred| shred.variant().has_fixed_proof_size());
        if self.gates.has(Gate::FixedProofSize) && !has_fixed_proofs {
            return None;
        }

        let is_signed = |shred: &Shred<Parsed>| shred.clone().verify(&self.leader, signature_holds).is_ok();
        duplicate_proof::conflicts(&first, &second, self.shred_version, is_signed).ok()?;
        Some(duplicate_proof::encode(&self.shreds.first, &self.shreds.second))
    }
}

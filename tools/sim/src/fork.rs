//! Single lies at a chosen slot, for tests that follow one block.

use super::{Host, World};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use sundog_faults::Flaw;
use sundog_node::{Lie, ShredJob};
use sundog_turbine::FecSet;
use sundog_types::{Slot, shred::View};

/// What a lying leader does to its block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The first entry claims a wrong hash.
    WrongEntryHash,
    /// One tick is missing.
    WrongTickCount,
    /// An entry with a correct hash contains a transaction whose payer cannot pay.
    InvalidTransaction,
    /// The leader makes several valid blocks, and [`Host::versions`] says which node gets which. The leader keeps the
    /// first one; each of the others has one more transfer. By default there are two, and nodes with odd numbers get
    /// the second.
    TwoVersions,
    /// The code shreds of the last FEC set are noise under a valid signature.
    NotDecodable,
    /// Not a lie in a block, and not limited to one slot: the node sends every shred that it retransmits to all others,
    /// ten times as it is and ten times with forged signatures.
    Floods,
}

impl Host {
    /// Lets a lying leader change the batch that it is about to shred. Returns the batch of every other version of its
    /// block, starting with the second.
    pub(super) fn lie_in(&mut self, batch: &mut ShredJob, seed: u64) -> Vec<Vec<FecSet>> {
        let Some(((fault, from), node)) = self.fault.zip(self.node.as_ref()) else { return Vec::new() };
        let slot = batch.shredder.slot();
        if self.lie.is_none() && slot >= from {
            let flaw = match fault {
                Fault::WrongEntryHash => Some(Flaw::Hash),
                Fault::WrongTickCount => Some(Flaw::Ticks),
                Fault::InvalidTransaction => Some(Flaw::Transaction),
                Fault::NotDecodable => Some(Flaw::Erasure),
                Fault::TwoVersions | Fault::Floods => None,
            };
            let lie = self.lie.insert(Lie::new(node, batch, flaw));
            for _ in 0..self.versions.iter().copied().max().filter(|_| fault == Fault::TwoVersions).unwrap_or_default()
            {
                lie.add_version(batch, World::faucet(seed), Keypair::new_from_array([6; 32]).pubkey());
            }
            self.lies.insert(slot);
        }
        self.lie.as_mut().filter(|lie| lie.slot == slot).map(|lie| lie.tell(batch)).unwrap_or_default()
    }

    /// Whether it withholds a shred from the node with this number, because that node is to get another version.
    pub(super) fn keeps_from(&self, to: usize, bytes: &[u8]) -> bool {
        let gets_first = self.versions.get(to).is_none_or(|version| *version == 0);
        let lied_in = self.lied_in().filter(|_| self.has(Fault::TwoVersions) && !gets_first);
        lied_in.is_some_and(|slot| View::read(bytes).is_ok_and(|shred| shred.slot() == slot))
    }

    /// Makes it lie once more in the same way, from the given slot on.
    pub fn lie_again(&mut self, from: Slot) {
        self.fault = self.fault.map(|(fault, _)| (fault, from));
        self.lie = None;
    }

    /// Whether it has this fault.
    pub(super) fn has(&self, fault: Fault) -> bool {
        self.fault.is_some_and(|(has, _)| has == fault)
    }

    /// The slot it lied in.
    #[must_use]
    pub fn lied_in(&self) -> Option<Slot> {
        self.lie.as_ref().map(|lie| lie.slot)
    }
}

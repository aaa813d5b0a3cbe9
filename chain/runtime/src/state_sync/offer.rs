//! What a peer says of a root before it sends accounts (protocol/snapshots.md#offers).

use crate::{
    Bank,
    blockhash_queue::PROCESSING_AGE_MAX,
    snapshot::{Proven, Subtotal, oldest_usable_block},
};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::{collections::BTreeMap, sync::Arc};
use sundog_light::{
    Anchor, Certificate, Checkpoint, Refusal, Stakes, Trust,
    prove::{self, Blocks, Wanted},
    wire,
};
use sundog_types::{
    Epoch, HardForks, Hash, Slot,
    header::{Header, LatticeSum},
    stakes::EpochStakes,
};

/// The longest offer: enough for 14,000 parts, or 28 GB of accounts.
pub const OFFER_BYTES_MAX: u64 = 32 << 20;
/// Confirmed blocks on top of an offered root. No hash covers which transactions have landed, so a newcomer starts
/// without knowing. After so many blocks, none of those can land again.
const DEPTH: usize = PROCESSING_AGE_MAX as usize;

/// The stakes of an epoch, if a bank has them. Under Alpenglow each voter is named by the digest of its BLS key.
#[must_use]
pub fn stakes_of(bank: &Bank, epoch: Epoch) -> Option<Stakes> {
    Stakes::of(bank.genesis_hash(), bank.epoch_schedule(), epoch, |epoch| {
        let mut stakes = Arc::unwrap_or_clone(bank.epoch_stakes(epoch)?);
        if bank.consensus().has_certificates() {
            for (account, vote) in &mut stakes.by_vote_account {
                vote.authorized_voter = sundog_light::key_digest(bank.bls_key(epoch, account)?);
            }
        }
        Some(stakes)
    })
}

/// Names a part by what it holds, whichever peer or root it comes from.
#[must_use]
pub(crate) fn part_id(part: &Subtotal) -> Hash {
    Hash::new_from_array(Sha256::digest(wire::encode(part)).into())
}

/// An offer that waits for its votes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Draft {
    pub slot: Slot,
    pub transaction_count: u64,
    /// The header of the oldest block whose blockhash can still be used.
    pub oldest: Option<Header>,
    /// Those of its epoch and, where epochs are short, those that the votes need.
    pub stakes: Vec<Stakes>,
    pub parts: Vec<Subtotal>,
}

/// A root that a peer serves, with all that proves it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    pub root: Draft,
    pub certificate: Certificate,
}

impl Draft {
    /// That of a bank with these parts. `None` if the ledger does not reach back far enough.
    #[must_use]
    pub fn new(bank: &Bank, parts: Vec<Subtotal>, blocks: &dyn Blocks) -> Option<Self> {
        let oldest = match oldest_usable_block(&bank.slot_hashes()) {
            Some((slot, _)) => Some(blocks.header(Slot::new(slot))?),
            None => None,
        };
        let stakes = vec![stakes_of(bank, bank.epoch())?];
        Some(Self {
            slot: bank.slot(),
            transaction_count: bank.transaction_count(),
            oldest,
            stakes,
            parts,
        })
    }

    /// The offer, once enough blocks and votes have followed.
    #[must_use]
    pub fn certified(&self, blocks: &dyn Blocks, finalized: &Bank) -> Option<Offer> {
        let certificate = prove::certificate(
            blocks,
            self.slot,
            Wanted {
                depth: DEPTH,
                rooted: true,
            },
        )?;
        let (mut root, epoch) = (
            self.clone(),
            finalized.epoch_schedule().get_epoch(certificate.voted.get()),
        );
        let covers = |stakes: &Stakes| stakes.epochs.contains_key(&epoch);
        if !root.stakes.iter().any(covers) {
            root.stakes
                .push(stakes_of(finalized, finalized.epoch().min(Epoch::new(epoch))).filter(covers)?);
        }
        Some(Offer { root, certificate }).filter(|offer| offer.adds_up().is_ok())
    }
}

/// An offer whose subtotals add up to a finalized bank hash.
#[derive(Debug)]
pub struct Checked {
    pub offer: Offer,
    /// The names of its parts.
    pub ids: Vec<Hash>,
    pub(crate) stakes: BTreeMap<u64, EpochStakes>,
}

impl Offer {
    /// What a newcomer has to be given, unless the genesis is enough.
    pub fn checkpoints(&self) -> impl Iterator<Item = Checkpoint> {
        self.root.stakes.iter().map(Stakes::checkpoint)
    }

    /// The checkpoints that a node can vouch for itself, because the offered stakes are still those that it last knew.
    /// Replaying the blocks since then would rest on the same keys.
    pub fn unchanged_checkpoints(&self, known: &Stakes) -> impl Iterator<Item = Checkpoint> {
        let last_known = |epoch: u64| known.epochs.range(..=epoch).next_back().map(|(_, stakes)| stakes);
        let is_unchanged = move |offered: &&Stakes| {
            offered.schedule == known.schedule
                && offered
                    .epochs
                    .iter()
                    .all(|(epoch, stakes)| last_known(*epoch) == Some(stakes))
        };
        self.root.stakes.iter().filter(is_unchanged).map(Stakes::checkpoint)
    }

    /// [`Self::checkpoints`], and the root as an anchor.
    pub fn anchored_checkpoints(&self) -> impl Iterator<Item = Checkpoint> {
        let root = self
            .certificate
            .headers
            .first()
            .map(|header| Anchor::new(self.root.slot, header.hash()));
        let anchor = root
            .zip(self.checkpoints().next())
            .map(|(root, stakes)| root.checkpoint(stakes.epoch));
        self.checkpoints().chain(anchor)
    }

    /// Checks the votes and the subtotals. `genesis` is the first block of the chain. To rule out another chain with the
    /// same validator keys, pass [`Checked::block`] to [`sundog_light::verify_ancestry`].
    ///
    /// # Errors
    /// [`Refusal::Epoch`] if it needs another checkpoint than the `given` ones. Any other error shows a lie.
    pub fn check(self, genesis: &Bank, given: &[Checkpoint]) -> Result<Checked, Refusal> {
        // Whoever gives a checkpoint knows that the first stakes may be long gone, and their keys for sale.
        let first = stakes_of(genesis, genesis.epoch()).filter(|_| given.is_empty());
        let mut trust = first.map(Trust::new).unwrap_or_default();
        for stakes in self
            .root
            .stakes
            .iter()
            .filter(|stakes| stakes.genesis_hash == genesis.genesis_hash())
        {
            // Stakes that nobody vouches for are left out.
            let _ = trust.add(stakes, given);
        }
        let (schedule, slot) = (genesis.epoch_schedule(), self.root.slot);
        let mut stakes = BTreeMap::new();
        let (epoch, newest) = (
            schedule.get_epoch(slot.get()),
            schedule.get_leader_schedule_epoch(slot.get()),
        );
        for each in epoch..=newest {
            match trust.of(each) {
                Ok(known) => drop(stakes.insert(each, known.clone())),
                // These were fixed in the root's own epoch, so its accounts still give them.
                Err(_) if each == newest && each > epoch => {}
                Err(unknown) => return Err(unknown),
            }
        }
        let confirmed = self.certificate.verify(&trust)?;
        if confirmed.depth < DEPTH || confirmed.root < Some(slot) {
            return Err(Refusal::NotFinalized);
        }
        self.adds_up()?;
        Ok(Checked {
            ids: self.root.parts.iter().map(part_id).collect(),
            offer: self,
            stakes,
        })
    }

    fn adds_up(&self) -> Result<(), Refusal> {
        if !self.root.parts.is_sorted_by(|one, next| one.range[1] < next.range[0]) {
            return Err(Refusal::Listing);
        }
        let mut sum = LatticeSum::default();
        self.root.parts.iter().for_each(|part| sum += &part.sum);
        self.certificate
            .headers
            .first()
            .filter(|header| header.lattice == sum)
            .map(drop)
            .ok_or(Refusal::Sum)
    }
}

impl Checked {
    /// The slot of the root.
    #[must_use]
    pub const fn slot(&self) -> Slot {
        self.offer.root.slot
    }

    /// The slot and bank hash of the root.
    #[must_use]
    pub fn block(&self) -> (Slot, Hash) {
        (self.slot(), self.offer.certificate.headers[0].hash())
    }

    /// Whether these bytes are the part with this number.
    #[must_use]
    pub fn fits(&self, index: usize, part: &[u8]) -> bool {
        Subtotal::of(part).is_ok_and(|found| self.offer.root.parts.get(index) == Some(&found))
    }

    /// What its bank is made from, beside the parts.
    #[must_use]
    pub fn proven<'a>(&'a self, hard_forks: &'a HardForks) -> Proven<'a> {
        let Draft {
            slot,
            transaction_count,
            ref oldest,
            ..
        } = self.offer.root;
        let header = &self.offer.certificate.headers[0];
        Proven {
            slot,
            header,
            oldest: oldest.as_ref(),
            stakes: self.stakes.clone(),
            hard_forks,
            transaction_count,
        }
    }

    /// Checks that the peer names the stakes that the bank has come to. They differ if a validator has changed its
    /// identity or closed its vote account since the newest were fixed.
    ///
    /// # Errors
    /// [`Refusal::Epoch`]: only a checkpoint can tell who is right.
    pub fn agrees_with(&self, bank: &Bank) -> Result<(), Refusal> {
        let agrees = self.offer.root.stakes.first() == stakes_of(bank, bank.epoch()).as_ref();
        if agrees {
            Ok(())
        } else {
            Err(Refusal::Epoch(bank.epoch().get()))
        }
    }
}

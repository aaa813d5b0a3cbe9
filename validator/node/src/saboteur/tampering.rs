//! A Byzantine leader's tampering with one block: it makes the block invalid, or equivocates.

use crate::{Done, ShredJob, Slots};
use bytes::BytesMut;
use solana_keypair::Keypair;
use std::sync::Arc;
use sundog_faults::Flaw;
use sundog_turbine::{FecSet, Shredder};
use sundog_types::{
    Hash, Pubkey, Slot,
    alpenglow::Marker,
    entry::{self, Entry},
    payments::transfer,
    shred::{SHREDS_PER_KIND, seal},
    sign::Sign,
};

/// The tampering with one block, as far as the block is produced.
pub(crate) struct BlockTampering {
    pub slot: Slot,
    flaw: Option<Flaw>,
    /// Whether no batch has been changed yet.
    begins: bool,
    /// The last hash of the block's own PoH chain.
    hash: Hash,
    others: Vec<Version>,
    has_markers: bool,
    signer: Arc<dyn Sign>,
}

/// A further version. It has one more transfer than the first, or under Alpenglow another footer.
struct Version {
    shredder: Shredder,
    /// The last hash of its PoH chain.
    hash: Hash,
    payer: Keypair,
    payee: Pubkey,
}

impl BlockTampering {
    /// Begins tampering with the block whose first batch this is.
    pub(crate) fn begin(forks: &Slots, batch: &ShredJob, flaw: Option<Flaw>) -> Self {
        let hash = forks
            .get(batch.shredder.parent())
            .map(|parent| parent.bank.last_blockhash())
            .unwrap_or_default();
        Self {
            slot: batch.shredder.slot(),
            flaw,
            begins: true,
            hash,
            others: Vec::new(),
            has_markers: false,
            signer: Arc::clone(&batch.signer),
        }
    }

    /// Adds a version. The second pays 1 SOL, the third 2, and so on.
    pub(crate) fn add_version(&mut self, batch: &ShredJob, payer: Keypair, payee: Pubkey) {
        self.others.push(Version {
            shredder: batch.shredder.as_ref().clone(),
            hash: self.hash,
            payer,
            payee,
        });
    }

    /// Changes the block's next batch before it is shredded. Returns the same batch of each further version.
    pub(crate) fn tell(&mut self, batch: &mut ShredJob) -> Vec<Vec<FecSet>> {
        let (begins, entries) = (std::mem::take(&mut self.begins), &mut batch.entries);
        match self.flaw.filter(|_| begins) {
            Some(Flaw::Hash) => entries
                .iter_mut()
                .take(1)
                .for_each(|entry| entry.hash = Hash::new_from_array([7; 32])),
            Some(Flaw::Ticks) => drop(entries.pop()),
            Some(Flaw::Transaction) => {
                let (poor, nobody) = (Keypair::new_from_array([9; 32]), Pubkey::new_from_array([8; 32]));
                pay(entries, &poor, &nobody, 1, self.hash);
            }
            Some(Flaw::Erasure) | None => {}
        }
        // The PoH chain itself stays valid, so that only the transaction can be found wrong.
        if self.flaw == Some(Flaw::Transaction) {
            self.hash = chain(self.hash, entries);
        }
        let made = (1..).zip(&mut self.others).map(|(number, other)| {
            let mut entries = batch.entries.clone();
            if begins && !self.has_markers {
                pay(
                    &mut entries,
                    &other.payer,
                    &other.payee,
                    1_000_000_000 * number,
                    other.hash,
                );
            }
            other.hash = chain(other.hash, &mut entries);
            let bytes = entry::encode_batch(&entries);
            // A version of a full block may have no room for its end.
            other
                .shredder
                .shred(&bytes, batch.reference_tick, batch.last_in_slot, &*batch.signer)
                .unwrap_or_default()
        });
        made.collect()
    }

    /// The same for a marker. A footer holds the bank hash, so another transaction would make a version invalid.
    /// Another user agent gives it a different block id and keeps it valid.
    pub(crate) fn tell_marker(&mut self, batch: &ShredJob, marker: &Marker) -> Vec<Vec<FecSet>> {
        self.has_markers = true;
        let made = (1..).zip(&mut self.others).map(|(number, other)| {
            let mut marker = marker.clone();
            if let Marker::Footer(footer) = &mut marker {
                footer.user_agent.push(number);
            }
            other
                .shredder
                .shred(&marker.encode(), batch.reference_tick, false, &*batch.signer)
                .unwrap_or_default()
        });
        made.collect()
    }

    /// Spoils the block's last FEC set, if that is the flaw.
    pub(crate) fn spoil(&self, done: &mut Done) {
        if let Done::Shredded {
            shredder,
            sets,
            last_in_slot: true,
        } = done
            && let Some(last) = sets.last_mut()
            && (self.slot, self.flaw) == (shredder.slot(), Some(Flaw::Erasure))
        {
            spoil(last, &*self.signer);
        }
    }
}

/// Puts a transfer into a batch.
fn pay(entries: &mut Vec<Entry>, payer: &Keypair, payee: &Pubkey, lamports: u64, blockhash: Hash) {
    // The hashes between two ticks must add up as before, so the transfer takes one from an entry that has several.
    let index = entries.iter().position(|entry| entry.num_hashes > 1);
    index.into_iter().for_each(|index| entries[index].num_hashes -= 1);
    let transactions = vec![transfer(payer, payee, lamports, blockhash)];
    entries.insert(
        index.unwrap_or_default(),
        Entry {
            num_hashes: 1,
            hash: Hash::default(),
            transactions,
        },
    );
}

/// Gives entries the hashes of a PoH chain that continues from `start`. Returns the last one.
fn chain(start: Hash, entries: &mut [Entry]) -> Hash {
    entries.iter_mut().fold(start, |hash, entry| {
        entry.hash = sundog_poh::next_hash(hash, entry);
        entry.hash
    })
}

/// Overwrites the coding shreds of a set with noise, under a valid signature.
fn spoil(set: &mut FecSet, signer: &dyn Sign) {
    let shreds = set.data.iter().chain(&set.code).enumerate().map(|(index, shred)| {
        let mut bytes = BytesMut::from(&shred.payload()[..]);
        if index >= SHREDS_PER_KIND {
            bytes[200..900].fill(index as u8);
        }
        bytes
    });
    let mut data = seal::sign(shreds.collect(), signer).expect("the set was whole");
    let code = data.split_off(SHREDS_PER_KIND);
    *set = FecSet {
        root: data[0].merkle_root(),
        data,
        code,
    };
}

//! A Byzantine leader's tampering with one block: it makes the block invalid, or equivocates.

use crate::{BankForks, Done, ShredJob};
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
    is_first_batch: bool,
    /// The last hash of the block's own PoH chain.
    hash: Hash,
    duplicates: Vec<Duplicate>,
    has_markers: bool,
    signer: Arc<dyn Sign>,
}

/// A duplicate block. It has one more transfer than the original, or under Alpenglow another footer.
struct Duplicate {
    shredder: Shredder,
    /// The last hash of its PoH chain.
    hash: Hash,
    payer: Keypair,
    payee: Pubkey,
}

impl BlockTampering {
    /// Begins tampering with the block whose first batch this is.
    pub(crate) fn begin(forks: &BankForks, batch: &ShredJob, flaw: Option<Flaw>) -> Self {
        let hash = forks
            .get(batch.shredder.parent())
            .map(|parent| parent.bank.last_blockhash())
            .unwrap_or_default();
        Self {
            slot: batch.shredder.slot(),
            flaw,
            is_first_batch: true,
            hash,
            duplicates: Vec::new(),
            has_markers: false,
            signer: Arc::clone(&batch.signer),
        }
    }

    /// Adds a duplicate block. The extra transfer of the first pays 1 SOL, that of the second 2, and so on.
    pub(crate) fn add_duplicate(&mut self, batch: &ShredJob, payer: Keypair, payee: Pubkey) {
        self.duplicates.push(Duplicate {
            shredder: batch.shredder.as_ref().clone(),
            hash: self.hash,
            payer,
            payee,
        });
    }

    /// Changes the block's next batch before it is shredded. Returns that batch's FEC sets for each duplicate block.
    pub(crate) fn tamper_with_batch(&mut self, batch: &mut ShredJob) -> Vec<Vec<FecSet>> {
        let is_first_batch = std::mem::take(&mut self.is_first_batch);
        let entries = &mut batch.entries;
        if is_first_batch {
            match self.flaw {
                Some(Flaw::Hash) => {
                    if let Some(entry) = entries.first_mut() {
                        entry.hash = Hash::new_from_array([7; 32]);
                    }
                }
                Some(Flaw::Ticks) => {
                    entries.pop();
                }
                Some(Flaw::Transaction) => {
                    let unfunded_payer = Keypair::new_from_array([9; 32]);
                    let payee = Pubkey::new_from_array([8; 32]);
                    insert_transfer(entries, &unfunded_payer, &payee, 1, self.hash);
                }
                Some(Flaw::Erasure) | None => {}
            }
        }
        // The PoH chain itself stays valid, so that only the transaction can be found wrong.
        if self.flaw == Some(Flaw::Transaction) {
            self.hash = rehash(self.hash, entries);
        }

        let shredded = (1..).zip(&mut self.duplicates).map(|(number, duplicate)| {
            let mut entries = batch.entries.clone();
            if is_first_batch && !self.has_markers {
                let lamports = 1_000_000_000 * number;
                insert_transfer(
                    &mut entries,
                    &duplicate.payer,
                    &duplicate.payee,
                    lamports,
                    duplicate.hash,
                );
            }
            duplicate.hash = rehash(duplicate.hash, &mut entries);
            let bytes = entry::encode_batch(&entries);
            // A duplicate of a full block may have no room for its end.
            duplicate
                .shredder
                .shred(&bytes, batch.reference_tick, batch.last_in_slot, &*batch.signer)
                .unwrap_or_default()
        });
        shredded.collect()
    }

    /// Shreds a marker for each duplicate block. A footer holds the bank hash, so an extra transaction would make a
    /// duplicate invalid. Another user agent gives it a different block id and keeps it valid.
    pub(crate) fn shred_marker(&mut self, batch: &ShredJob, marker: &Marker) -> Vec<Vec<FecSet>> {
        self.has_markers = true;
        let shredded = (1..).zip(&mut self.duplicates).map(|(number, duplicate)| {
            let mut marker = marker.clone();
            if let Marker::Footer(footer) = &mut marker {
                footer.user_agent.push(number);
            }
            duplicate
                .shredder
                .shred(&marker.encode(), batch.reference_tick, false, &*batch.signer)
                .unwrap_or_default()
        });
        shredded.collect()
    }

    /// Corrupts the block's last FEC set, if that is the flaw.
    pub(crate) fn corrupt_last_fec_set(&self, done: &mut Done) {
        if let Done::Shredded {
            shredder,
            sets,
            last_in_slot: true,
        } = done
            && let Some(last) = sets.last_mut()
            && self.slot == shredder.slot()
            && self.flaw == Some(Flaw::Erasure)
        {
            corrupt_coding_shreds(last, &*self.signer);
        }
    }
}

/// Puts a transfer into a batch.
fn insert_transfer(entries: &mut Vec<Entry>, payer: &Keypair, payee: &Pubkey, lamports: u64, blockhash: Hash) {
    // The hashes between two ticks must add up as before, so the transfer takes one from an entry that has several.
    let index = entries.iter().position(|entry| entry.num_hashes > 1);
    if let Some(index) = index {
        entries[index].num_hashes -= 1;
    }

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
fn rehash(start: Hash, entries: &mut [Entry]) -> Hash {
    let mut hash = start;
    for entry in entries {
        hash = sundog_poh::next_hash(hash, entry);
        entry.hash = hash;
    }
    hash
}

/// Overwrites the coding shreds of a set with noise, under a valid signature.
fn corrupt_coding_shreds(set: &mut FecSet, signer: &dyn Sign) {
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

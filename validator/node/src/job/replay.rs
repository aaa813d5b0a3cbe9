//! Verifies and executes a segment of another leader's block, off the node's thread.
//!
//! A *segment* is the entry batches that have arrived since the last job for that block. The bank passes from one
//! segment to the next, and the last one freezes it.

use bytes::Bytes;
use solana_transaction::versioned::VersionedTransaction;
use std::sync::Arc;
use sundog_ledger::SlotMeta;
use sundog_poh::TickPosition;
use sundog_runtime::{Bank, MarkerError, bank::memory};
use sundog_types::{
    Hash, Slot,
    block::EntryOutline,
    entry::{self, WireTransaction},
    executed::ExecutedTransaction,
    sign::Verifier,
    transaction::{first_signature, size_limit},
};

/// How a block arrived, for the log line of its completion.
#[derive(Clone, Copy, Debug, Default)]
pub struct BlockStats {
    /// The number of data shreds in the block.
    pub shreds: u32,
    /// How many of them were recovered by erasure coding.
    pub recovered: u32,
    /// How many of them arrived through repair.
    pub repaired: u32,
    /// Milliseconds from the block's first shred until it was frozen.
    pub ms: u64,
}

/// What the ledger keeps of a frozen bank.
#[must_use]
pub fn meta_of(bank: &Bank, stats: BlockStats) -> SlotMeta {
    SlotMeta {
        parent: bank.parent_slot(),
        last_index: stats.shreds.checked_sub(1),
        full: true,
        blockhash: bank.last_blockhash(),
        previous_blockhash: bank.parent_blockhash(),
        block_height: bank.block_height(),
        block_time: bank.clock().unix_timestamp,
        bank_hash: bank.hash(),
        rewards: bank.rewards().to_vec(),
        ..SlotMeta::default()
    }
}

/// Where the bank of a segment comes from.
pub enum Start {
    /// The block's first segment: a child of its parent.
    Child {
        parent: Arc<Bank>,
        /// The slot's leader.
        leader: sundog_types::Pubkey,
    },
    /// A later segment.
    Bank {
        /// The bank so far.
        bank: Box<Bank>,
        chain: PohProgress,
    },
}

/// How far a block's chain of hashes has been verified.
#[derive(Clone, Copy, Debug)]
pub struct PohProgress {
    /// The hash of the last entry.
    pub hash: Hash,
    pub ticks: TickPosition,
}

/// A segment of a block to verify and execute.
pub struct Replay {
    /// The block's slot.
    pub slot: Slot,
    /// Identifies this attempt at the slot, because a duplicate block may be replayed after the first one is dumped.
    pub attempt: u64,
    /// The bank that the segment starts from.
    pub start: Start,
    /// Entry batches, in order.
    pub batches: Vec<Bytes>,
    /// Whether the slot ends with them.
    pub last: bool,
}

/// An executed segment.
pub struct Replayed {
    pub slot: Slot,
    pub attempt: u64,
    /// The bank and its chain so far, or why the block can never become valid.
    pub outcome: Result<(Box<Bank>, PohProgress), String>,
    /// The transactions of the segment, executed.
    pub committed: Vec<ExecutedTransaction>,
    pub entries: Vec<EntryOutline>,
    /// Whether the bank is frozen now.
    pub frozen: bool,
}

impl Start {
    /// The bank of a block of which nothing is executed yet.
    pub(crate) fn child(parent: &Arc<Bank>, slot: Slot, leader: sundog_types::Pubkey) -> (Box<Bank>, PohProgress) {
        let mut bank = Box::new(Bank::child(parent, slot, leader));
        bank.begin_replay();
        let ticks = TickPosition {
            height: bank.tick_height(),
            end: bank.max_tick_height(),
            hashes: 0,
        };
        let chain = PohProgress {
            hash: parent.last_blockhash(),
            ticks,
        };
        (bank, chain)
    }
}

impl Replay {
    /// Verifies and executes the segment. A panic, which only a bug can cause, makes this block dead and does not end
    /// the process. Otherwise a block that provokes one would end every node, and again after each restart.
    #[must_use]
    pub fn run(self, verifier: &Verifier) -> Replayed {
        let Self {
            slot, attempt, last, ..
        } = self;
        let run = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| self.execute(verifier)));
        let panicked = "replay panicked; see the log for the location, and please report it with the ledger directory";
        match run.unwrap_or_else(|_| Err(panicked.to_owned())) {
            Ok(Segment {
                bank,
                chain,
                committed,
                entries,
                ..
            }) => Replayed {
                slot,
                attempt,
                outcome: Ok((bank, chain)),
                committed,
                entries,
                frozen: last,
            },
            Err(why) => Replayed {
                slot,
                attempt,
                outcome: Err(why),
                committed: Vec::new(),
                entries: Vec::new(),
                frozen: false,
            },
        }
    }

    fn execute(self, verifier: &Verifier) -> Result<Segment<'_>, String> {
        let (bank, chain) = match self.start {
            Start::Child { parent, leader } => Start::child(&parent, self.slot, leader),
            Start::Bank { bank, chain } => (bank, chain),
        };
        let mut segment = Segment {
            bank,
            chain,
            committed: Vec::new(),
            entries: Vec::new(),
            verifier,
        };

        for (index, batch) in self.batches.iter().enumerate() {
            let ends_slot = self.last && index + 1 == self.batches.len();
            segment.replay_batch(batch, ends_slot)?;
        }

        if self.last {
            // Entries are checked for too few ticks, but a block may also end in a marker.
            if segment.bank.tick_height() < segment.bank.max_tick_height() {
                return Err(MarkerError::Order.to_string());
            }
            segment.bank.freeze();
            segment.bank.prepare_details();
        }
        Ok(segment)
    }
}

/// A segment while it is executed.
struct Segment<'a> {
    bank: Box<Bank>,
    chain: PohProgress,
    committed: Vec<ExecutedTransaction>,
    entries: Vec<EntryOutline>,
    verifier: &'a Verifier,
}

impl Segment<'_> {
    /// Verifies and executes one entry batch or block marker. `last` tells whether the slot ends with it.
    fn replay_batch(&mut self, batch: &[u8], last: bool) -> Result<(), String> {
        let is_marker = self
            .bank
            .replay_marker_cached(batch, self.verifier.bls())
            .map_err(|error| error.to_string())?;
        if is_marker {
            return Ok(());
        }

        let (entries, wire) =
            entry::decode_batch_with_wire(batch).map_err(|error| format!("cannot decode an entry batch: {error}"))?;
        self.bank
            .admit_entries(&entries, last)
            .map_err(|error| error.to_string())?;

        let hashes_per_tick = self.bank.hashes_per_tick();
        let invalid_poh = |error: &dyn std::fmt::Display| format!("proof of history is invalid: {error}");
        let ticks = entries.iter().filter(|entry| entry.is_tick()).count() as u64;
        sundog_poh::verify_ticks(&mut self.chain.ticks, &entries, hashes_per_tick, last)
            .map_err(|e| invalid_poh(&e))?;
        let budget = sundog_poh::hash_budget(ticks + 1, hashes_per_tick);
        sundog_poh::verify_entries(self.chain.hash, &entries, budget).map_err(|e| invalid_poh(&e))?;
        if let Some(last_entry) = entries.last() {
            self.chain.hash = last_entry.hash;
        }
        self.entries.extend(entries.iter().map(EntryOutline::from));

        // Only the block's last tick changes what transactions see. So those between the other ticks are verified and
        // executed together, which keeps all threads busy.
        let mut pending = Vec::with_capacity(wire.len());
        let mut wire = wire.as_slice();
        for entry in entries {
            if !entry.is_tick() {
                pending.extend(entry.transactions);
                continue;
            }
            let is_last_tick = self.bank.tick_height().next() == self.bank.max_tick_height();
            if is_last_tick {
                let (before, after) = wire.split_at(pending.len());
                self.commit(std::mem::take(&mut pending), before)?;
                wire = after;
            }
            self.bank.register_tick(&entry.hash);
        }
        self.commit(pending, wire)
    }

    /// Verifies, executes and commits transactions, unless one of them makes the block invalid. `wire` holds the bytes
    /// of the same transactions, in the same order.
    fn commit(&mut self, mut pending: Vec<VersionedTransaction>, wire: &[WireTransaction<'_>]) -> Result<(), String> {
        if pending.is_empty() {
            return Ok(());
        }

        let invalid = |which: &str, why: &dyn std::fmt::Display| {
            Err(format!("a transaction is not valid in this block: {which}: {why}"))
        };
        // The signature lets `sundog poh` find the entry at fault.
        let describe = |index: usize| {
            let signature = first_signature(wire[index].bytes).unwrap_or_default();
            format!("number {index} ({signature})")
        };
        if let Some(index) = wire.iter().position(|wire| wire.bytes.len() > size_limit(wire.bytes)) {
            return invalid(&describe(index), &"it is longer than its version allows");
        }
        let messages: Vec<&[u8]> = wire.iter().map(|wire| wire.message).collect();
        let authority = self.bank.cheat_authority();
        if let Err(index) = sundog_runtime::verify_messages(authority, &pending, &messages, self.verifier) {
            return invalid(&describe(index), &"it failed signature verification");
        }

        let hashes: Vec<Hash> = wire.iter().map(WireTransaction::message_hash).collect();
        // Execute in chunks, to bound the memory that uncommitted account writes take.
        while !pending.is_empty() {
            let first = hashes.len() - pending.len();
            let count = pending.len().min(memory::batch_transactions_max(&self.bank));
            let rest = pending.split_off(count);
            let chunk = std::mem::replace(&mut pending, rest);
            let executed = self.bank.execute_hashed(chunk, &hashes[first..][..count]);
            if let Some((index, error)) = executed.first_rejected() {
                return invalid(&describe(first + index), &error);
            }
            self.committed.extend(self.bank.commit(executed));
        }

        match self.bank.overfull() {
            Some(error) => invalid("the batch as a whole", &error),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::Fixture;
    use solana_keypair::Keypair;
    use solana_signer::Signer as _;
    use sundog_types::{Pubkey, sign::impersonation};

    /// Replays one transaction on a child of `parent`.
    fn replay(parent: &Arc<Bank>, transaction: &VersionedTransaction, verifier: &Verifier) -> Result<(), String> {
        commit(&mut segment_on(parent, verifier), vec![transaction.clone()])
    }

    fn segment_on<'a>(parent: &Arc<Bank>, verifier: &'a Verifier) -> Segment<'a> {
        Segment {
            bank: Box::new(Bank::child(parent, parent.slot().next(), Pubkey::default())),
            chain: PohProgress {
                hash: Hash::default(),
                ticks: TickPosition {
                    height: parent.tick_height(),
                    end: parent.tick_height(),
                    hashes: 0,
                },
            },
            committed: Vec::new(),
            entries: Vec::new(),
            verifier,
        }
    }

    /// Replays transactions from their wire bytes.
    fn commit(segment: &mut Segment<'_>, transactions: Vec<VersionedTransaction>) -> Result<(), String> {
        let batch = entry::encode_batch(&[entry::Entry {
            transactions,
            ..Default::default()
        }]);
        let (mut entries, wire) = entry::decode_batch_with_wire(&batch).expect("it was just encoded");
        segment.commit(entries.remove(0).transactions, &wire)
    }

    #[test]
    fn a_transaction_larger_than_a_packet_invalidates_its_block() {
        let fixture = Fixture::with_genesis(&[1_000], |_| {});
        let parent = fixture.forks.root_bank();
        let faucet = Keypair::new_from_array([201; 32]);
        let with_data = |bytes: usize| {
            let call = solana_instruction::Instruction::new_with_bytes(Pubkey::default(), &vec![0; bytes], Vec::new());
            sundog_types::payments::signed(&faucet, &[call], parent.last_blockhash())
        };
        let room = 200 + 1_232 - sundog_types::transaction::encoded_length(&with_data(200));
        let verifier = Verifier::without_memory();
        assert_eq!(replay(parent, &with_data(room), &verifier), Ok(()));
        assert!(replay(parent, &with_data(room + 1), &verifier).is_err_and(|why| why.contains("is longer than")));
    }

    /// Replays a call that the faucet pays for, and that `signer` signs in the faucet's place.
    fn replay_impersonation(authority: Option<&Keypair>, signer: &Keypair, program: Pubkey) -> Result<(), String> {
        let fixture = Fixture::with_genesis(&[1_000], |genesis| {
            genesis.brought.extend(
                authority
                    .iter()
                    .flat_map(|key| sundog_cheats::genesis_accounts(&key.pubkey())),
            );
        });
        let parent = fixture.forks.root_bank();
        let faucet = Keypair::new_from_array([201; 32]);
        let call = solana_instruction::Instruction::new_with_bytes(program, &[], Vec::new());
        let mut transaction = sundog_types::payments::signed(&faucet, &[call], parent.last_blockhash());
        transaction.signatures[0] = sundog_types::Signature::default();
        // Even a verifier that trusts the signer must not decide for the chain.
        let verifier = Verifier::without_memory().with_cheat_authority(Some(signer.pubkey()));
        assert_eq!(
            impersonation::sign(signer, &mut transaction, &verifier),
            [faucet.pubkey()]
        );
        replay(parent, &transaction, &verifier)
    }

    #[test]
    fn impersonation_is_valid_only_by_the_genesis_signer_and_never_for_a_vote() {
        let [authority, other] = [7, 8].map(|byte| Keypair::new_from_array([byte; 32]));
        let system = Pubkey::default();
        let vote = Pubkey::from_str_const("Vote111111111111111111111111111111111111111");
        assert_eq!(replay_impersonation(Some(&authority), &authority, system), Ok(()));
        for (named, signer, program) in [
            (None, &authority, system),
            (Some(&authority), &other, system),
            (Some(&authority), &authority, vote),
        ] {
            let replayed = replay_impersonation(named, signer, program);
            assert!(replayed.is_err_and(|why| why.contains("failed signature verification")));
        }
    }

    #[test]
    fn large_account_writes_replay_in_chunks_and_errors_keep_the_transaction_index() {
        let large = Pubkey::new_from_array([9; 32]);
        let fixture = Fixture::with_genesis(&[1_000], |genesis| {
            let account = genesis.brought.entry(large).or_default();
            account.lamports = 100_000_000_000;
            account.data = vec![0; 10 << 20];
            account.owner = [8; 32].into();
        });
        let root = fixture.forks.root_bank();
        let faucet = Keypair::new_from_array([201; 32]);
        let verifier = Verifier::without_memory();
        let pay = |lamports| sundog_types::payments::transfer(&faucet, &large, lamports, root.last_blockhash());

        let mut segment = segment_on(root, &verifier);
        assert!(memory::batch_transactions_max(&segment.bank) > 10_000);
        assert_eq!(commit(&mut segment, vec![pay(100)]), Ok(()));
        assert_eq!(memory::batch_transactions_max(&segment.bank), 6);

        assert_eq!(commit(&mut segment, (1..=13).map(pay).collect()), Ok(()));
        assert_eq!(
            (segment.committed.len(), segment.bank.balance(&large)),
            (14, 100_000_000_191)
        );
        let refused = commit(&mut segment, (21..=27).chain([21]).map(pay).collect());
        assert!(
            refused.as_ref().is_err_and(|why| why.contains("number 7 (")),
            "{refused:?}"
        );
    }
}

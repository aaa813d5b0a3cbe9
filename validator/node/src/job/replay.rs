//! Verifies and executes a segment of another leader's block, off the node's thread.
//!
//! A *segment* is the entry batches that have arrived since the last job for that block. The bank passes from one
//! segment to the next, and the last one freezes it.

use super::entry_run::{EntryBatch, EntryRun, invalid_poh};
use bytes::Bytes;
use std::{mem, sync::Arc};
use sundog_ledger::SlotMeta;
use sundog_poh::TickPosition;
use sundog_runtime::{Bank, MarkerError};
use sundog_types::{
    Hash, Slot, alpenglow::Marker, block::EntryOutline, entry, executed::ExecutedTransaction, sign::Verifier,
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

        segment.replay(&self.batches, self.last)?;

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
    /// Verifies and executes entry batches and block markers. `last` tells whether the slot ends with them.
    fn replay(&mut self, batches: &[Bytes], last: bool) -> Result<(), String> {
        let mut run = EntryRun::default();
        for (index, batch) in batches.iter().enumerate() {
            // A footer changes accounts, so the transactions before it must be committed first.
            if Marker::is_in(batch) {
                self.commit(mem::take(&mut run))?;
            }
            let is_marker = self
                .bank
                .replay_marker_cached(batch, self.verifier.bls())
                .map_err(|error| error.to_string())?;
            if !is_marker {
                self.decode(batch, last && index + 1 == batches.len(), &mut run)?;
            }
        }
        self.commit(run)
    }

    /// Adds an entry batch to a run, after the checks that need no hashing.
    fn decode<'b>(&mut self, batch: &'b [u8], ends_slot: bool, run: &mut EntryRun<'b>) -> Result<(), String> {
        let (entries, wire) =
            entry::decode_batch_with_wire(batch).map_err(|error| format!("cannot decode an entry batch: {error}"))?;
        self.bank
            .admit_entries(&entries, ends_slot)
            .map_err(|error| error.to_string())?;
        sundog_poh::verify_ticks(&mut self.chain.ticks, &entries, self.bank.hashes_per_tick(), ends_slot)
            .map_err(|error| invalid_poh(&error))?;

        let start = self.chain.hash;
        if let Some(last_entry) = entries.last() {
            self.chain.hash = last_entry.hash;
        }
        self.entries.extend(entries.iter().map(EntryOutline::from));
        run.push(EntryBatch { start, entries }, wire);
        Ok(())
    }

    fn commit(&mut self, run: EntryRun<'_>) -> Result<(), String> {
        let committed = run.replay(&mut self.bank, self.verifier)?;
        if self.committed.is_empty() {
            self.committed = committed;
        } else {
            self.committed.extend(committed);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::Fixture;
    use solana_keypair::Keypair;
    use solana_signer::Signer as _;
    use solana_transaction::versioned::VersionedTransaction;
    use sundog_runtime::bank::memory;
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
                    end: parent.tick_height().next(),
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
        let batches = batches(segment.chain.hash, &[transactions]);
        segment.replay(&batches, false)
    }

    /// A batch with one entry for each list of transactions.
    fn batches(mut hash: Hash, lists: &[Vec<VersionedTransaction>]) -> Vec<Bytes> {
        let mut batches = Vec::new();
        for transactions in lists {
            let mut entry = entry::Entry {
                num_hashes: 1,
                hash,
                transactions: transactions.clone(),
            };
            hash = sundog_poh::next_hash(hash, &entry);
            entry.hash = hash;
            batches.push(entry::encode_batch(&[entry]).into());
        }
        batches
    }

    #[test]
    fn batches_that_execute_during_their_verification_commit_nothing_unless_all_of_it_passes() {
        let fixture = Fixture::with_genesis(&[1_000], |_| {});
        let root = fixture.forks.root_bank();
        let faucet = Keypair::new_from_array([201; 32]);
        let recipient = Pubkey::new_from_array([9; 32]);
        let pay = |number: u64| {
            sundog_types::payments::transfer(&faucet, &recipient, 1_000_000 + number, root.last_blockhash())
        };
        let valid: Vec<Vec<_>> = (0..3)
            .map(|list| (100 * list..100 * list + 100).map(pay).collect())
            .collect();

        let verifier = Verifier::default();
        let replay = |start: Hash, lists: &[Vec<VersionedTransaction>]| {
            let mut segment = segment_on(root, &verifier);
            let verdict = segment.replay(&batches(start, lists), false);
            (verdict.err().unwrap_or_default(), segment.bank.balance(&recipient))
        };
        assert_eq!(replay(Hash::default(), &valid), (String::new(), 300_044_850));

        // The repeated transaction comes first in the block, and the forged one first among the errors.
        let mut lists = valid.clone();
        lists[1][5] = pay(0);
        let (why, balance) = replay(Hash::default(), &lists);
        assert!(why.contains("number 105 (") && balance == 0, "{why}");

        lists[2][99].signatures[0] = lists[0][0].signatures[0];
        let (why, balance) = replay(Hash::default(), &lists);
        assert!(
            why.contains("number 299 (") && why.contains("signature verification") && balance == 0,
            "{why}"
        );

        let (why, balance) = replay(Hash::new_from_array([1; 32]), &valid);
        assert!(why.contains("proof of history") && balance == 0, "{why}");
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

        // Without a warning from an earlier write, the bank ends a long batch by itself.
        let long = Vec::from_iter((1..=70).map(pay));
        let hashes = Vec::from_iter(long.iter().map(|transaction| transaction.message.hash()));
        let mut segment = segment_on(root, &verifier);
        let outcomes = segment.bank.execute_hashed(&Vec::from_iter(&long), &hashes);
        assert_eq!(outcomes.with_transactions(long.iter().cloned()).len(), 64);
        assert_eq!(commit(&mut segment, long), Ok(()));
        assert_eq!(segment.bank.balance(&large), 100_000_002_485);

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

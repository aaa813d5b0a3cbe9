//! Pins what each stage allocates for a transaction of the realistic load. Counts show a small regression that timing hides.
//!
//! Ed25519 and erasure coding run outside the counts.

use super::load::{Load, Users};
use crate::execute::{Scene, child, keypair, one_core, ticked};
use bytes::Bytes;
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use std::{collections::BTreeMap, sync::Arc};
use sundog_ledger::{Block, FrozenBlock, Ledger, MemoryStore, SlotMeta};
use sundog_node::{Done, Job, Replay, Start};
use sundog_runtime::Bank;
use sundog_turbine::Shredder;
use sundog_types::{
    Hash, Pubkey,
    entry::{Entry, decode_batch, encode_batch},
    payments::signed,
    sign::{Identity, Verifier},
    store::{Batch, Store as _},
    transaction::encode_transaction,
};

/// The size of the block. Each transaction has its own payer.
const TRANSACTIONS: usize = 640;
const LEADER_BATCH: usize = 64;
/// As many concurrent sends as the RPC server checks together.
const PREFLIGHT_BATCH: usize = 8;
/// Allocations and bytes per transaction. The preflights, `execute`, `simulate` and `replay` include the SVM's own.
const PINNED: [(&str, f64, f64); 11] = [
    ("preflight", 65.0, 17_920.0),
    ("preflight batch", 57.0, 17_700.0),
    ("simulate", 106.6, 22_860.0),
    ("check", 10.2, 1_130.0),
    ("execute", 80.8, 19_700.0),
    ("commit", 0.2, 2_730.0),
    ("encode", 0.5, 450.0),
    ("decode", 7.1, 760.0),
    ("replay", 80.4, 25_950.0),
    ("store", 0.4, 3_920.0),
    ("root", 2.1, 2_990.0),
];

/// Allocations and bytes per transaction, by stage.
#[derive(Debug, Default)]
struct Counts(BTreeMap<&'static str, (f64, f64)>);

impl Counts {
    fn of<T>(&mut self, stage: &'static str, work: impl FnOnce() -> T) -> T {
        let mut result = None;
        let counted = allocation_counter::measure(|| result = Some(work()));
        let (allocations, bytes) = self.0.entry(stage).or_default();
        *allocations += counted.count_total as f64 / TRANSACTIONS as f64;
        *bytes += counted.bytes_total as f64 / TRANSACTIONS as f64;
        result.expect("the work ran")
    }
}

/// A root whose programs are compiled, and the transactions of its next block.
fn warm_chain() -> (Arc<Bank>, Vec<VersionedTransaction>) {
    let scene = Scene::new(1).unwrap();
    let (faucet, blockhash, mut numbers) = (&scene.payers[0], scene.root.last_blockhash(), 0..);
    let new_key = || keypair(1, numbers.next().unwrap());
    let (mut users, rounds) = Users::with_keys(Load::Realistic, faucet.pubkey(), TRANSACTIONS, 0, new_key).unwrap();
    let mut root = Arc::clone(&scene.root);
    for round in rounds {
        let mut bank = child(&root);
        bank.commit(
            bank.execute(
                round
                    .iter()
                    .map(|each| signed(faucet, each, blockhash))
                    .collect::<Vec<_>>(),
            ),
        );
        let mut bank = ticked(bank);
        bank.freeze();
        root = Arc::new(bank);
    }
    root.rooted_accounts()
        .store()
        .commit(&root.root_batch(), false)
        .unwrap();
    root.squash();
    root.written();

    let transactions: Vec<_> = (0..TRANSACTIONS).map(|_| users.next(blockhash)).collect();
    assert_eq!(child(&root).execute(&transactions).first_rejected(), None);
    (root, transactions)
}

fn lead(root: &Arc<Bank>, transactions: &[VersionedTransaction], verifier: &Verifier, counts: &mut Counts) {
    let mut bank = Box::new(child(root));
    for transaction in transactions {
        assert_eq!(
            counts.of("preflight", || bank.would_succeed(std::slice::from_ref(transaction))),
            [Some(true)]
        );
        assert!(
            counts
                .of("simulate", || bank.simulate(transaction.clone(), None))
                .outcome
                .is_ok()
        );
    }

    for batch in transactions.chunks(PREFLIGHT_BATCH) {
        let answers = counts.of("preflight batch", || bank.would_succeed(batch));
        for (answer, transaction) in answers.into_iter().zip(batch.chunks(1)) {
            // The server checks a transaction alone if it conflicts with another in its batch.
            let alone = || counts.of("preflight batch", || bank.would_succeed(transaction))[0];
            assert_eq!(answer.or_else(alone), Some(true));
        }
    }

    for batch in transactions.chunks(LEADER_BATCH) {
        let packets: Vec<Bytes> = batch.iter().map(|each| encode_transaction(each).into()).collect();
        let checked = counts.of("check", || sundog_gulfstream::check_packets(&packets, verifier));
        let job = Job::Execute {
            bank,
            transactions: checked.into_iter().flatten().collect(),
        };
        let Done::Executed {
            bank: returned,
            executed,
            ..
        } = counts.of("execute", || job.run(verifier))
        else {
            panic!("another job answered");
        };
        bank = returned;
        assert_eq!(counts.of("commit", || bank.commit(*executed)).len(), batch.len());
    }
}

/// One entry with all transactions, and then a slot's ticks.
fn entries(mut hash: Hash, transactions: &[VersionedTransaction]) -> Vec<Entry> {
    let mut entries = vec![
        Entry {
            num_hashes: 1,
            ..Entry::default()
        };
        65
    ];
    entries[0].transactions = transactions.to_vec();
    for entry in &mut entries {
        hash = sundog_poh::next_hash(hash, entry);
        entry.hash = hash;
    }
    entries
}

fn follow(root: &Arc<Bank>, transactions: &[VersionedTransaction], verifier: &Verifier, counts: &mut Counts) {
    let (slot, entries) = (root.slot().next(), entries(root.last_blockhash(), transactions));
    let mut shredder = Shredder::new(slot, root.slot(), 1, Hash::default()).unwrap();
    let bytes = counts.of("encode", || encode_batch(&entries));
    let sets = shredder.shred(&bytes, 0, true, &Identity::new(keypair(2, 0))).unwrap();

    assert_eq!(counts.of("decode", || decode_batch(&bytes)), Ok(entries));
    let start = Start::Child {
        parent: Arc::clone(root),
        leader: Pubkey::default(),
    };
    let replay = Replay {
        slot,
        attempt: 1,
        start,
        batches: vec![bytes.into()],
        last: true,
    };
    let replayed = counts.of("replay", || replay.run(verifier));
    let (bank, _) = replayed.outcome.unwrap();

    let (store, mut shreds) = (Arc::new(MemoryStore::new()), Batch::default());
    sets.iter()
        .for_each(|set| sundog_ledger::put_shreds(&mut shreds, &set.data));
    store.commit(&shreds, false).unwrap();
    let block = Block {
        slot,
        meta: SlotMeta::default(),
        transactions: replayed.committed,
    };
    let block = FrozenBlock::new(block, bank.details(replayed.entries));
    counts.of("store", || Ledger::new(store).block_batch(&block).unwrap());
    counts.of("root", || {
        drop(bank.root_batch());
        bank.squash();
    });
}

#[test]
fn each_stage_allocates_what_is_pinned_for_a_transaction() {
    let mut counts = Counts::default();
    one_core().unwrap().install(|| {
        let (root, transactions) = warm_chain();
        let verifier = Verifier::default();
        let messages = Vec::from_iter(transactions.iter().map(|transaction| transaction.message.serialize()));
        assert_eq!(verifier.first_unsigned(&transactions, &messages), None);
        lead(&root, &transactions, &verifier, &mut counts);
        follow(&root, &transactions, &verifier, &mut counts);
    });

    // The counts depend on the toolchain and on the SVM's JIT, so only CI on x86-64 can expect them exactly.
    let is_exact = std::env::var_os("SUNDOG_EXACT_ALLOCATIONS").is_some();
    for (stage, allocations, bytes) in PINNED {
        let counted = counts.0[stage];
        let is_pinned = if is_exact {
            // The margins cover the scratch buffers of the SHA-256 backends, which depend on the CPU.
            (counted.0 - allocations).abs() < 0.5 && (counted.1 - bytes).abs() < 256.0 + bytes / 50.0
        } else {
            counted.0 > 0.0 && counted.0 < 0.5 + 1.5 * allocations && counted.1 < 256.0 + 1.5 * bytes
        };
        assert!(
            is_pinned,
            "{stage} changed; if that is intended, pin these counts: {counts:.1?}"
        );
    }
}

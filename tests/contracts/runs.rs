//! Replays the recorded runs of Agave: every block must end in the same state.

use std::{collections::BTreeMap, fs, path::PathBuf, sync::Arc};
use sundog_ledger::MemoryStore;
use sundog_runtime::{Bank, GenesisConfig, RootedAccounts};
use sundog_tests::{
    results::{self, TransactionResult},
    run::Run,
};
use sundog_types::{
    Epoch, Hash, Slot,
    alpenglow::{Footer, Marker, Scheme},
    executed::ExecutedTransaction,
    schedule::LeaderSchedule,
};

fn runs() -> Vec<PathBuf> {
    let mut files: Vec<PathBuf> = fs::read_dir(sundog_tests::vectors("runs"))
        .expect("the runs are there")
        .map(|entry| entry.expect("it").path())
        .collect();
    files.sort();
    files
}

/// Executes a run; the result is the first slot with another bank hash, or how many epochs it spans.
fn replay(run: &Run) -> Result<u64, String> {
    replay_in_batches(run, 1, |_| {})
}

/// Like [`replay`], with batches of up to `batch` transactions. `visit` gets each transaction's result.
fn replay_in_batches(run: &Run, batch: usize, mut visit: impl FnMut(ExecutedTransaction)) -> Result<u64, String> {
    let genesis = GenesisConfig::decode(&run.genesis).expect("a genesis");
    let accounts = Arc::new(RootedAccounts::new(Arc::new(MemoryStore::new())));
    let mut bank = Bank::genesis_block(&genesis, accounts).expect("it can be run");
    let first = bank.epoch().get();
    let mut schedules = BTreeMap::<u64, LeaderSchedule>::new();
    for block in &run.blocks {
        assert_eq!(block.parent, bank.slot().get(), "the blocks are a chain");
        let epochs = bank.epoch_schedule();
        let (epoch, index) = epochs.get_epoch_and_slot_index(block.slot);
        let schedule = schedules.entry(epoch).or_insert_with(|| {
            let stakes = bank
                .epoch_stakes(Epoch::new(epoch))
                .expect("they are fixed an epoch ahead");
            LeaderSchedule::new(Epoch::new(epoch), epochs.get_slots_in_epoch(epoch), &stakes)
        });
        let leader = schedule.get(index).expect("the epoch has this slot");
        let mut child = Bank::child(&bank, Slot::new(block.slot), leader);
        let mark = |child: &mut Bank, place: usize| {
            let marked = block
                .markers
                .get(place)
                .map(|marker| child.replay_marker(marker, Scheme::Bls));
            marked.transpose().map_err(|why| format!("slot {}: {why}", block.slot))
        };
        mark(&mut child, 0)?;
        for transactions in block.transactions.chunks(batch) {
            let executed = child.execute(transactions);
            if let Some((index, error)) = executed.first_rejected() {
                return Err(format!(
                    "slot {}: {} is refused: {error}",
                    block.slot, transactions[index].signatures[0]
                ));
            }
            child.commit(executed).into_iter().for_each(&mut visit);
        }
        mark(&mut child, 1)?;
        while !child.is_complete() {
            child.register_tick(&block.blockhash);
        }
        child.freeze();
        if child.hash() != block.bank_hash {
            return Err(format!(
                "slot {}: {} instead of {}",
                block.slot,
                child.hash(),
                block.bank_hash
            ));
        }
        // A root now and then frees memory, as in a node.
        if block.slot % 64 == 0 {
            child.squash();
        }
        bank = Arc::new(child);
    }
    Ok(bank.epoch().get() - first + 1)
}

#[test]
fn every_block_of_a_recorded_run_has_agaves_bank_hash() {
    for file in runs() {
        let run = Run::decode(&fs::read(&file).expect("read")).expect("a run");
        let epochs = replay(&run).unwrap_or_else(|why| panic!("{}, {}: {why}", file.display(), run.reference));
        assert!(
            epochs >= 3 && run.blocks.len() > 250,
            "{} is too short to show much",
            file.display()
        );
    }
}

#[test]
fn generated_transactions_have_agaves_results_and_bank_hashes_under_both_protocols() {
    for name in ["agave-4.4.0", "agave-4.4.0-alpenglow"] {
        let read = |extension| fs::read(sundog_tests::vectors("generated").join(format!("{name}.{extension}")));
        let run = Run::decode(&read("zst").expect("read")).expect("a run");
        let expected = results::decode(&read("results").expect("read")).expect("results");
        let failures = expected.iter().filter(|result| result.error != "null").count();
        assert!(
            expected.len() > 1_000 && failures > 100,
            "{name} is too short to show much"
        );

        // Agave reports no results for the first block, which is earlier than the load.
        let all: usize = run.blocks.iter().map(|block| block.transactions.len()).sum();
        let unreported = all - expected.len();
        assert!(unreported < 10, "{name} lacks {unreported} results");

        let mut expected = std::iter::repeat_n(None, unreported).chain(expected.iter().map(Some));
        let replayed = replay_in_batches(&run, usize::MAX, |ExecutedTransaction { transaction, meta }| {
            let ours = TransactionResult {
                error: serde_json::json!(meta.status.err()).to_string(),
                compute_units: meta.compute_units.expect("it was executed"),
                cost_units: meta.cost_units.expect("it was executed"),
                logs: meta.logs.unwrap_or_default(),
            };
            let Some(theirs) = expected.next().expect("every transaction is counted") else {
                return;
            };
            let signature = transaction.signatures[0];
            assert_eq!(ours, *theirs, "{signature}");
        });
        replayed.unwrap_or_else(|why| panic!("{name}: {why}"));
        assert_eq!(expected.next(), None);
    }
}

#[test]
fn the_run_under_the_4_4_rules_has_version_1_transactions() {
    let run = Run::decode(
        &fs::read(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/fixtures/vectors/runs/agave-4.4.0.zst"
        ))
        .expect("read"),
    )
    .expect("a run");
    let transactions = run.blocks.iter().flat_map(|block| &block.transactions);
    assert!(
        transactions
            .filter(|each| matches!(each.message, solana_message::VersionedMessage::V1(_)))
            .count()
            > 100
    );
}

fn alpenglow_run() -> Run {
    let file = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/fixtures/vectors/runs/agave-4.4.0-alpenglow.zst"
    );
    Run::decode(&fs::read(file).expect("read")).expect("a run")
}

fn footer(bytes: &[u8]) -> Box<Footer> {
    match Marker::decode(bytes) {
        Ok(Some(Marker::Footer(footer))) => footer,
        other => panic!("{other:?}"),
    }
}

#[test]
fn the_alpenglow_run_has_footers_of_both_clients_that_encode_to_the_same_bytes() {
    let run = alpenglow_run();
    let footers: Vec<_> = run.blocks.iter().map(|block| footer(&block.markers[1])).collect();
    let ours = footers
        .iter()
        .filter(|footer| footer.user_agent.starts_with(b"sundog"))
        .count();
    assert!(ours > 300 && footers.len() - ours > 300, "{ours} of {}", footers.len());
    for (block, footer) in run.blocks.iter().zip(&footers) {
        assert_eq!(
            Marker::Footer(footer.clone()).encode(),
            block.markers[1],
            "slot {}",
            block.slot
        );
    }
}

#[test]
fn a_forged_certificate_in_a_footer_is_noticed() {
    let mut run = alpenglow_run();
    run.blocks.truncate(30);
    let mut forged = footer(&run.blocks[29].markers[1]);
    forged.finality.as_mut().expect("a block before it is final").block.id = Hash::default();
    run.blocks[29].markers[1] = Marker::Footer(forged).encode();
    assert!(replay(&run).is_err_and(|why| why.contains("invalid certificate")));
}

#[test]
fn a_changed_payment_in_a_run_is_noticed() {
    let file = runs().remove(0);
    let mut run = Run::decode(&fs::read(&file).expect("read")).expect("a run");
    run.blocks.truncate(100);
    let place = run
        .blocks
        .iter()
        .position(|block| block.transactions.len() > 1)
        .expect("somebody pays or votes");
    run.blocks[place].transactions.pop();
    let slot = run.blocks[place].slot;
    assert!(replay(&run).is_err_and(|why| why.starts_with(&format!("slot {slot}:"))));
    run.blocks[0].bank_hash = Hash::default();
    assert!(replay(&run).is_err());
}

//! Feeds every decoder of untrusted bytes, or of an old ledger, a million nearly valid inputs (a tenth without
//! the `full` feature). None may make
//! it panic, and none may make it allocate memory that the input only claims to need.
//!
//! `SUNDOG_FUZZ_CASES` sets the number of inputs for each decoder, `SUNDOG_FUZZ_SEED` the first seed.

mod alpenglow;
mod gossip;
mod idl;
mod mutate;
mod samples;

use bytes::Bytes;
use cap::Cap;
use mutate::Mutator;
use std::{
    alloc::System,
    hint::black_box,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Mutex,
};
use sundog_turbine::{
    ShredTimeline,
    repair::wire::{AncestorHashes, Packet, RepairType, decode_ping, split_shred_response},
    sync::Message,
    window::duplicate_proof,
};
use sundog_types::{
    Epoch, Pubkey, Slot, lock,
    shred::{FilterContext, Gates, Shred, View, filter},
    transaction,
};

/// Counts allocations, and refuses more than any test needs: a decoder that believes a claim of 2^40 bytes fails at
/// once.
#[global_allocator]
static MEMORY: Cap<System> = Cap::new(System, 1 << 30);

/// The number of inputs for each decoder, unless the environment sets another.
const CASES: u64 = if cfg!(feature = "full") { 1_000_000 } else { 25_000 };
/// What a decoder may allocate for any input: errors, small tables, and what the test's own threads allocate in the
/// meantime.
const FREE: usize = 4_096;
/// The allocation counter is shared by the process, so only one decoder runs at a time, and reads its samples in its
/// turn.
static TURN: Mutex<()> = Mutex::new(());

fn setting(name: &str, otherwise: u64) -> u64 {
    std::env::var(name).map_or(otherwise, |text| {
        text.parse().unwrap_or_else(|_| panic!("{name}: a number, not {text}"))
    })
}

/// The most bytes that a decoder may allocate in total, freed or not, for each byte of its input. This also bounds what
/// it holds at a time: a list that grows to its end allocates up to three times what it then holds.
#[derive(Clone, Copy)]
struct PerByte(usize);

/// Gives a decoder mutated samples. `decode` returns whether it accepted them. At least one in a hundred must be
/// accepted, or the test shows little beyond the first check.
fn survives(samples: fn() -> Vec<Vec<u8>>, PerByte(factor): PerByte, decode: impl Fn(&Bytes) -> bool) {
    let _turn = lock(&TURN);
    let seed = setting("SUNDOG_FUZZ_SEED", 1);
    let samples = samples();
    let mut mutator = Mutator::new(seed, &samples);
    let mut accepted = 0_u64;
    let cases = setting("SUNDOG_FUZZ_CASES", CASES);
    for case in 0..cases {
        let input = Bytes::from(mutator.next());
        let bound = FREE + factor * input.len();
        let mut allocated = usize::MAX;
        // Other threads allocate from time to time, but a decoder that allocates too much does so every time.
        for _ in 0..5 {
            let before = MEMORY.total_allocated();
            let outcome = catch_unwind(AssertUnwindSafe(|| decode(&input)));
            allocated = MEMORY.total_allocated() - before;
            accepted += u64::from(outcome.unwrap_or_else(|_| panic!("seed {seed}, case {case}: {}", hex(&input))));
            if allocated <= bound {
                break;
            }
        }
        assert!(
            allocated <= bound,
            "seed {seed}, case {case}: {allocated} bytes allocated for {}",
            hex(&input)
        );
    }
    assert!(
        accepted >= cases / 100,
        "only {accepted} of {cases} inputs were accepted"
    );
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Reads everything in a shred.
fn read_shred(bytes: &Bytes) -> bool {
    let context = FilterContext {
        root: Slot::ZERO,
        max_slot: Slot::new(1 << 40),
        shred_version: 7,
        gates: Gates::since_genesis(Epoch::new(1)),
    };
    if let Ok(view) = View::read(bytes) {
        black_box(filter(view, &context).is_ok());
        black_box((view.id(), view.fec_set_index(), view.version(), view.signature()));
    }
    let Ok(shred) = Shred::raw(bytes.clone()).parse() else {
        return false;
    };
    black_box((
        shred.parent(),
        shred.data().len(),
        shred.data_bytes().len(),
        shred.erasure_shard().len(),
    ));
    black_box((
        shred.num_data(),
        shred.num_code(),
        shred.position(),
        shred.leaf_index(),
        shred.proof().len(),
    ));
    black_box((
        shred.chained_merkle_root(),
        shred.retransmitter_signature(),
        shred.merkle_root().is_ok(),
    ));
    true
}

#[test]
fn mutated_shreds_are_survived() {
    survives(samples::shreds, PerByte(1), read_shred);
}

#[test]
fn mutated_repair_requests_are_survived() {
    survives(samples::repair_requests, PerByte(0), |bytes| {
        let packet = Packet::decode(bytes);
        packet.is_ok_and(|packet| packet.check_header(&Pubkey::new_from_array([1; 32]), 0).is_err())
    });
}

#[test]
fn mutated_repair_responses_are_survived() {
    let slot = Slot::new(5_000);
    let repair_types = [
        RepairType::Window { slot, index: 5 },
        RepairType::Highest { slot, index: 0 },
        RepairType::Orphan { slot },
    ];
    survives(samples::repair_responses, PerByte(2), |bytes| {
        let ping = decode_ping(bytes).is_some();
        let ancestors = AncestorHashes::decode(bytes).is_some();
        let shred = split_shred_response(bytes).is_some_and(|(shred, _)| {
            black_box(repair_types.map(|repair_type| repair_type.verify_response(&shred)));
            read_shred(&shred)
        });
        ping || ancestors || shred
    });
}

#[test]
fn mutated_duplicate_proofs_are_survived() {
    survives(samples::proofs, PerByte(1), |bytes| {
        let Ok([first, second]) = duplicate_proof::decode(bytes) else {
            return false;
        };
        let shreds = [first, second].map(|shred| Shred::raw(shred).parse());
        let [Ok(first), Ok(second)] = shreds else {
            return false;
        };
        black_box(duplicate_proof::conflicts(&first, &second, first.version(), |_| true).is_ok());
        true
    });
}

#[test]
fn mutated_transactions_of_every_version_are_survived() {
    // An instruction takes at least 3 bytes on the wire, and 56 in a vector that grows by doubling.
    survives(samples::transactions, PerByte(96), |bytes| {
        black_box((transaction::first_signature(bytes), transaction::size_limit(bytes)));
        let Ok(decoded) = transaction::decode_transaction(bytes) else {
            return false;
        };
        assert_eq!(
            transaction::encode_transaction(&decoded.transaction),
            bytes[..decoded.length]
        );
        black_box(sundog_gulfstream::price(&decoded.transaction));
        true
    });
}

#[test]
fn mutated_bundles_are_survived() {
    survives(samples::bundles, PerByte(8), |bytes| {
        let Ok(message) = sundog_gulfstream::bundles::Message::decode(bytes) else {
            return false;
        };
        assert_eq!(message.encode(), bytes);
        true
    });
}

#[test]
fn mutated_timelines_are_survived() {
    // An arrival takes at least 3 bytes on the wire, and about 50 in memory.
    survives(samples::timelines, PerByte(64), |bytes| {
        ShredTimeline::decode(bytes).is_ok()
    });
}

#[test]
fn mutated_sync_messages_are_survived() {
    // A block without shreds takes 16 bytes on the wire, and 32 in memory.
    survives(samples::sync_messages, PerByte(16), |bytes| {
        Message::decode(bytes).is_ok()
    });
}

#[test]
fn the_fuzzer_detects_a_decoder_that_allocates_for_a_claimed_length() {
    let believes = |bytes: &Bytes| {
        let claimed = u16::from_le_bytes([bytes[0], bytes[1]]);
        Vec::<u8>::with_capacity(claimed.into()).capacity() > 0
    };
    let outcome = catch_unwind(|| {
        survives(
            || vec![vec![1, 0]],
            PerByte(1),
            |bytes| bytes.len() >= 2 && believes(bytes),
        )
    });
    let message = outcome.expect_err("it allocates up to 65,535 bytes for 2");
    assert!(
        message
            .downcast_ref::<String>()
            .is_some_and(|text| text.contains("bytes allocated for"))
    );
}

use crate::{
    Effect, Event, Node,
    consensus::Consensus,
    fixture::empty_block,
    producer::{block::WorkingBlock, ports::Input as Produce},
    replay::{Input as Replay, progress::NewBlock},
    test_harness::TestHarness,
};
use solana_transaction::versioned::VersionedTransaction;
use std::sync::Arc;
use sundog_ledger::{Ledger, MemoryStore};
use sundog_poh::{RecorderEffect, RecorderInput};
use sundog_types::{Hash, Pubkey, Slot, TickHeight, stages::Stage, store::Store as _};

/// Acts as if the tower had chosen this block.
fn build_on(node: &mut Node, slot: Slot) {
    let Consensus::Tower(tower) = &mut node.consensus else {
        panic!("Tower BFT runs")
    };
    tower.leader.build_on(slot);
    node.lead();
}

/// The only validator, in the middle of producing a block. It has sent at least one FEC set of that block.
fn leader_mid_block() -> (TestHarness, Slot) {
    let mut harness = TestHarness::new(&[1_000]);
    let ready = |block: &WorkingBlock| block.slot > Slot::new(11) && block.bank.is_some() && block.ticks > 20;
    harness.run_until(|node| node.producer.block().is_some_and(ready));
    let slot = harness.node.producer.block().expect("it is made").slot;
    (harness, slot)
}

#[test]
fn after_a_clean_shutdown_the_node_may_lead_every_slot_that_it_had_not_begun() {
    let (harness, slot) = leader_mid_block();
    let led = || {
        Ledger::new(Arc::<MemoryStore>::clone(&harness.store))
            .last_led()
            .expect("memory")
    };
    assert!(led() > Some(slot), "the following slots are its own, too");
    let mut out = Vec::new();
    harness.node.shut_down(&mut out);
    for effect in out {
        let Effect::Write { batch, durable: None } = effect else {
            panic!("nothing waits any more")
        };
        harness.store.commit(&batch, false).expect("memory");
    }
    assert_eq!(led(), Some(slot));
}

/// Sends transactions as a client.
fn send(harness: &mut TestHarness, transactions: &[VersionedTransaction]) {
    let packets = transactions
        .iter()
        .map(|each| sundog_types::transaction::encode_transaction(each).into())
        .collect();
    harness.give(crate::Input::Transactions {
        source: sundog_gulfstream::Source::Client(None),
        packets,
    });
}

#[test]
fn trickling_transactions_share_one_entry_per_tick_and_are_timed_by_stage() {
    let (mut harness, slot) = leader_mid_block();
    let payer = harness.keys[0].0.insecure_clone();
    let blockhash = harness.node.bank_forks().root_bank().last_blockhash();
    for lamports in 1..=10 {
        let transfer = sundog_types::payments::transfer(&payer, &Pubkey::from([9; 32]), lamports << 20, blockhash);
        send(&mut harness, &[transfer]);
    }
    assert_eq!(harness.node.gulfstream.held(), 9, "the first does not wait");

    harness.run_until(|node| node.gulfstream.held() == 0);
    let recorded = harness.node.producer.block().and_then(|block| block.recorded.last());
    assert_eq!(recorded.map(|(_, transactions)| *transactions), Some(9));

    harness.run_until(|node| node.roots.confirmed >= slot);
    assert_eq!(
        Stage::ALL.map(|stage| harness.node.gulfstream.stages.of(stage).counts.iter().sum::<u64>()),
        [10; 5]
    );
}

#[test]
fn a_queue_for_one_busy_account_does_not_keep_other_transactions_out_of_the_block() {
    use solana_instruction::Instruction;
    let (mut harness, slot) = leader_mid_block();
    let busy = harness.keys[0].0.insecure_clone();
    let blockhash = harness.node.bank_forks().root_bank().last_blockhash();
    // Each reserves over a million units of its payer's account, so that only a part of each batch has room.
    let costly = |number: u32| {
        let data = [&[2][..], &(1_300_000 + number).to_le_bytes()].concat();
        let call = |program_id, data| Instruction {
            program_id,
            accounts: Vec::new(),
            data,
        };
        let calls = [
            call(sundog_types::payments::COMPUTE_BUDGET, data),
            call(Pubkey::default(), Vec::new()),
        ];
        sundog_types::payments::signed(&busy, &calls, blockhash)
    };
    send(&mut harness, &(0..3_000).map(costly).collect::<Vec<_>>());
    assert!(
        harness
            .node
            .producer
            .block()
            .is_some_and(|block| block.left.len() > 1_024)
    );

    let faucet = solana_keypair::Keypair::new_from_array([201; 32]);
    let other = [sundog_types::payments::transfer(
        &faucet,
        &Pubkey::from([9; 32]),
        1 << 20,
        blockhash,
    )];
    send(&mut harness, &other);
    harness.run_until(|node| node.bank_forks().get(slot).is_some());
    let bank = &harness.node.bank_forks().get(slot).expect("it is frozen").bank;
    assert_eq!(
        bank.signature_status(&other[0].signatures[0]),
        Some((slot.get(), Ok(())))
    );
}

/// Whether a leader rejects a peer's bundle whose blockhash it does not know, if the offer lasts this many more slots.
fn rejects_bundle_with_unknown_blockhash(slots_left: u64) -> bool {
    let (mut harness, slot) = leader_mid_block();
    let payer = harness.keys[0].0.insecure_clone();
    let transfer = sundog_types::payments::transfer(&payer, &Pubkey::from([9; 32]), 1 << 20, [7; 32].into());
    let submission = sundog_gulfstream::bundles::Submission {
        ticket: 1,
        tip_lamports: 1_000,
        packets: vec![sundog_types::transaction::encode_transaction(&transfer).into()],
        last_valid_block_height: None,
    };

    // The offer's last slot follows seven magic bytes and the ticket.
    let mut offer = submission.to_offer().encode().to_vec();
    offer[15..23].copy_from_slice(&(slot.get() + slots_left).to_le_bytes());
    harness.give(crate::Input::BundleMessages {
        source: sundog_gulfstream::Source::Forwarded(Pubkey::from([8; 32])),
        messages: vec![offer.into()],
    });
    assert!(harness.node.gulfstream.bundles.auction.has_bids(slot));

    harness.run_until(|node| !node.gulfstream.bundles.auction.has_bids(slot));
    !harness.node.gulfstream.bundles.auction.has_bids(slot.next())
}

#[test]
fn a_leader_that_may_be_behind_keeps_a_bundle_whose_blockhash_it_does_not_know() {
    assert!(!rejects_bundle_with_unknown_blockhash(4));
    assert!(
        rejects_bundle_with_unknown_blockhash(3),
        "the sender aimed at this window"
    );
}

#[test]
fn a_leader_abandons_its_block_when_another_fork_is_rooted_and_leads_there() {
    let (mut harness, slot) = leader_mid_block();
    let node = &mut harness.node;
    let parent = node.producer.block().expect("it is made").parent;
    let grandparent = node.bank_forks().get(parent).expect("it is frozen").bank.parent_slot();
    let other = slot.saturating_add(2);
    let frozen = empty_block(node.bank_forks(), other.get(), grandparent.get());
    let block = NewBlock {
        frozen,
        contents: Default::default(),
        stats: Default::default(),
        ended: harness.now,
    };
    node.replay(Replay::Insert(Box::new(block)));

    // Only the reset below is to reach the leader.
    node.queue.clear();
    build_on(node, other);
    assert!(
        node.producer.block().is_some() && node.tip() == parent,
        "a reset alone lets it go on"
    );

    node.replay(Replay::Root(other));
    node.produce(Produce::Pruned);
    node.lead();
    let next = node.producer.block().map(|block| block.parent);
    assert!(next.is_none_or(|parent| parent == other) && node.producer.freezing().is_none());
    assert_eq!((node.tip(), node.clock.anchor().slot), (other, other.next()));
    let died = |effect: &Effect| matches!(effect, Effect::Event(Event::Dead { slot: dead, .. }) if *dead == slot);
    assert!(node.out.iter().any(died), "it says so");

    // The root was moved directly, so the roots and the tower do not know of it.
    harness.checks_invariants = false;
    harness.finish();
    let ended = harness
        .node
        .ledger()
        .highest_data_shred(slot)
        .expect("memory")
        .expect("it was sent");
    let end = sundog_types::shred::View::read(&ended)
        .expect("it was made here")
        .flags();
    // The last-in-slot flags, with the highest reference tick.
    assert_eq!(end, 0xc0 | 63, "nobody waits for more of it");

    harness.node.produce(Produce::Pruned);
    assert!(!harness.node.out.iter().any(died), "it is given up once");
}

/// With several forks the tower may choose another block for a moment. When it returns, the recorder has already
/// started again on that one.
#[test]
fn the_recorder_restarts_when_the_tower_leaves_our_block_and_when_it_returns() {
    let (mut harness, slot) = leader_mid_block();
    let ticks_per_slot = harness.node.config.ticks_per_slot;
    let block = harness.node.producer.block().expect("it is made");
    let parent = block.parent;
    let mut height = block.bank.as_ref().expect("it was chosen so").tick_height();
    while height < TickHeight::end_of(slot, ticks_per_slot) {
        height = height.next();
        let generation = harness.node.producer.recorder().generation;
        let hash = Hash::new_from_array([1; 32]);
        harness.node.produce(Produce::Poh(RecorderEffect::Tick {
            generation,
            height,
            num_hashes: 8,
            hash,
        }));
    }
    harness.finish();
    assert!(
        harness.node.bank_forks().get(slot).is_some() && harness.node.producer.block().is_none(),
        "it is frozen"
    );

    let mut restart_height = |on: Slot| {
        build_on(&mut harness.node, on);
        let started = harness.node.out.drain(..).filter_map(|effect| match effect {
            Effect::Poh(RecorderInput::Start { tick_height, .. }) => Some(tick_height),
            _ => None,
        });
        started.last()
    };
    assert_eq!(restart_height(slot), None, "the chain goes through it");
    assert_eq!(restart_height(parent), Some(TickHeight::end_of(parent, ticks_per_slot)));
    assert_eq!(restart_height(slot), Some(TickHeight::end_of(slot, ticks_per_slot)));
}

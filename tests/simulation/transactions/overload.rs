//! Transactions on overloaded machines: what RPC accepted lands, or is reported as not landed.

use crate::support::{PATIENCE, holds, run_for, run_to_root};
use std::{sync::Arc, time::Duration};
use sundog_gulfstream::DropReason;
use sundog_ledger::Ledger;
use sundog_sim::{World, WorldConfig};
use sundog_types::payments;
use sundog_types::{Pubkey, Slot};

/// Transfers offered in each slot, four times as many as fit into a block.
const OFFERED: usize = 256;

#[test]
fn overloaded_rpc_lands_what_it_accepts_and_refuses_the_rest_at_once() {
    let seed = 41;
    let config = WorldConfig {
        seed,
        transaction: Duration::from_millis(4),
        ..WorldConfig::default()
    };
    let slot = config.slot;
    let mut world = World::new(config);
    run_to_root(&mut world, 2);
    let (faucet, to) = (World::faucet(seed), Pubkey::new_from_array([7; 32]));
    let (mut taken, mut refused) = (Vec::new(), 0);
    for number in 0..50 * OFFERED {
        if number % OFFERED == 0 {
            run_for(&mut world, slot);
        }
        let confirmed = &world.hosts[0].observed.view.as_ref().expect("a view").confirmed;
        let blockhash = confirmed.last_blockhash();
        let last_valid = confirmed.last_valid_block_height(&blockhash);
        let transfer = payments::transfer(&faucet, &to, 1_000_000 + number as u64, blockhash);
        let bytes = bincode::serialize(&transfer).expect("a transaction serialises");
        if world.offer(0, bytes.into(), (last_valid, None)) {
            taken.push(transfer.signatures[0]);
        } else {
            refused += 1;
        }
    }
    let settled = |world: &World| {
        world.hosts[0]
            .observed
            .view
            .as_ref()
            .is_some_and(|view| view.backlog.waiting == 0)
    };
    assert!(
        world.run_until(PATIENCE * 2, settled),
        "{:?}",
        world.hosts[0].observed.view
    );
    run_for(&mut world, slot * 64);
    let metrics = Arc::clone(&world.hosts[0].observed.view.as_ref().expect("a view").gulfstream);
    let ledger = Ledger::new(Arc::<sundog_ledger::MemoryStore>::clone(&world.hosts[0].store));
    let is_rooted = |slot: Slot| ledger.is_rooted(slot).expect("memory does not fail");
    let positions = |signature| ledger.positions(signature).expect("memory does not fail");
    let landed = taken
        .iter()
        .filter(|signature| positions(signature).iter().any(|(slot, _)| is_rooted(*slot)))
        .count();
    let lost: u64 = DropReason::ALL.iter().map(|why| metrics.lost[*why]).sum();
    assert_eq!((metrics.submitted, metrics.landed), (taken.len() as u64, landed as u64));
    assert_eq!(metrics.submitted, metrics.landed + lost);
    assert!(lost * 1_000 <= metrics.submitted, "{lost} of {}", metrics.submitted);
    assert!(
        refused > taken.len() / 4 && taken.len() > 3_500,
        "{refused} refused, {} taken",
        taken.len()
    );
    holds(&world);
}

#[test]
fn a_full_rpc_backlog_still_takes_a_transaction_that_outbids_it() {
    let seed = 42;
    let config = WorldConfig {
        seed,
        transaction: Duration::from_millis(20),
        ..WorldConfig::default()
    };
    let mut world = World::new(config);
    run_for(&mut world, Duration::from_secs(4));
    let blockhash = world.hosts[0]
        .observed
        .view
        .as_ref()
        .expect("a view")
        .confirmed
        .last_blockhash();
    let faucet = World::faucet(seed);
    let mut units = 10_000..;
    let mut offer = |world: &mut World, price: u64| {
        let transaction = payments::signed(&faucet, &payments::budget(units.next()?, price), blockhash);
        let bytes = bincode::serialize(&transaction).expect("a transaction serializes");
        world
            .offer(0, bytes.into(), (None, None))
            .then_some(transaction.signatures[0])
    };

    while offer(&mut world, 0).is_some() {}
    run_for(&mut world, Duration::from_secs(2));
    while offer(&mut world, 0).is_some() {}
    assert_eq!(offer(&mut world, 1_000), None, "it pays barely more");
    let signature = offer(&mut world, 100_000_000).expect("it outbids the backlog");

    let has_landed = |world: &World| {
        world.hosts[0]
            .observed
            .view
            .as_ref()
            .is_some_and(|view| view.confirmed.signature_status(&signature).is_some())
    };
    assert!(world.run_until(world.config.slot * 4, has_landed));
    holds(&world);
}

/// A single piece of work may take longer than a slot here, as on a small machine that also runs other programs.
#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn accepted_transactions_land_on_machines_too_slow_for_the_slot_time() {
    for seed in [1, 2] {
        let slot = Duration::from_millis(100);
        let mut world = World::new(WorldConfig {
            seed,
            slot,
            ..WorldConfig::default()
        });
        run_to_root(&mut world, 2);
        world.config.work_max = slot * 6 / 5;
        run_for(&mut world, slot * 200);
        let faucet = World::faucet(seed);
        let blocks = |world: &World| {
            world.hosts[0]
                .observed
                .view
                .as_ref()
                .expect("a view")
                .confirmed
                .block_height()
        };
        let (before, mut sent) = (blocks(&world), Vec::new());
        for number in 0..60 {
            let host = number as usize % 3;
            let bank = Arc::clone(&world.hosts[host].observed.view.as_ref().expect("a view").confirmed);
            let to = Pubkey::new_from_array([number + 1; 32]);
            let transfer = payments::transfer(&faucet, &to, 1_000_000_000, bank.last_blockhash());
            let bytes = bincode::serialize(&transfer).expect("a transaction serialises");
            assert!(
                world.offer(host, bytes.into(), (None, None)),
                "seed {seed}: there is room"
            );
            sent.push((transfer.signatures[0], bank.block_height()));
            run_for(&mut world, slot * 5);
        }
        run_for(&mut world, slot * 300);
        assert!(
            blocks(&world) - before < 600 - 100,
            "seed {seed}: the machines are not busy"
        );
        let ledger = Ledger::new(Arc::<sundog_ledger::MemoryStore>::clone(&world.hosts[0].store));
        for (signature, height) in sent {
            let positions = ledger.positions(&signature).expect("memory does not fail");
            let rooted = positions
                .iter()
                .find(|(slot, _)| ledger.is_rooted(*slot).expect("memory does not fail"));
            let (landed, _) = rooted.unwrap_or_else(|| panic!("seed {seed}: {signature} did not land"));
            let meta = ledger
                .slot_meta(*landed)
                .expect("memory does not fail")
                .expect("it is a block");
            let waited = meta.block_height - height;
            assert!(
                waited <= 40,
                "seed {seed}: {signature} waited for {waited} of its 150 blocks"
            );
        }
        holds(&world);
    }
}

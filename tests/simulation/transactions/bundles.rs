//! Bundles in full validators. The simulator checks their atomicity in every block.

use crate::support::{PATIENCE, holds, identity, run_for};
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_system_interface::instruction::{allocate_with_seed, transfer};
use solana_transaction::versioned::VersionedTransaction;
use std::time::Duration;
use sundog_gulfstream::bundles::{Bid, Cause, Status};
use sundog_node::View;
use sundog_runtime::bank::bundle::TIP_ACCOUNTS;
use sundog_sim::{Setup, World, WorldConfig};
use sundog_types::{Pubkey, alpenglow::Scheme, payments, transaction::encode_transaction};

/// Enough for the rent of a tip account, which a simulated genesis lacks.
const TIP: u64 = 1_000_000;

/// Both protocols, without and with instant slots.
fn setup(number: u64) -> Setup {
    let mut setup = if number.is_multiple_of(2) {
        Setup::default()
    } else {
        Setup::alpenglow(Scheme::StandIn)
    };
    setup.instant = number % 4 >= 2;
    setup
}

/// Execution is slow here, so that slots often end in the middle of a bundle.
fn started(seed: u64) -> World {
    sundog_shell::log_to_stderr("off");
    let config = WorldConfig {
        seed,
        transaction: Duration::from_millis(10),
        ..WorldConfig::default()
    };
    let mut world = World::new(WorldConfig {
        setup: setup(seed),
        ..config
    });
    assert!(world.run_until(PATIENCE, |world| {
        (0..3).all(|host| view(world, host).confirmed.slot().get() > 4)
    }));
    world
}

fn view(world: &World, host: usize) -> &View {
    world.hosts[host].observed.view.as_ref().expect("it has run")
}

fn faucet(world: &World) -> Keypair {
    World::faucet(world.config.seed)
}

/// Node 2 is the one that falls behind, so every leader knows its blockhash.
fn signed(world: &World, payer: &Keypair, instructions: &[Instruction]) -> VersionedTransaction {
    payments::signed(payer, instructions, view(world, 2).confirmed.last_blockhash())
}

fn tip(payer: &Keypair, lamports: u64) -> Instruction {
    transfer(&payer.pubkey(), &TIP_ACCOUNTS[0], lamports)
}

/// Runs until the node that accepted a bundle is done with it.
fn outcome(world: &mut World, host: usize, ticket: u64) -> Status {
    let status = |world: &World| view(world, host).bundles.get(&ticket).cloned();
    let is_done = |world: &World| matches!(status(world), Some(Status::Confirmed | Status::Rejected { .. }));
    assert!(
        world.run_until(PATIENCE, is_done),
        "seed {}: {:?}",
        world.config.seed,
        status(world)
    );
    status(world).expect("it is done")
}

fn slot_of(world: &World, host: usize, transaction: &VersionedTransaction) -> Option<u64> {
    view(world, host)
        .confirmed
        .signature_status(&transaction.signatures[0])
        .map(|(slot, _)| slot)
}

/// `holds` also checks lockouts, which Alpenglow does not have.
fn assert_safe(world: &World) {
    if setup(world.config.seed).alpenglow.is_none() {
        holds(world);
    }
    assert_eq!((world.outcome().conflict, world.violation()), (None, None));
}

/// Funds a new wallet, which then tips. In an invalid bundle, one transaction overspends or has no fee payer.
fn draw_bundle(world: &World, rng: &mut ChaCha8Rng, is_valid: bool) -> Vec<VersionedTransaction> {
    let (faucet, wallet) = (faucet(world), Keypair::new_from_array(rng.r#gen()));
    let mut bundle = vec![signed(
        world,
        &faucet,
        &[transfer(&faucet.pubkey(), &wallet.pubkey(), 10 * TIP)],
    )];
    for extra in 0..rng.gen_range(1..=3) {
        bundle.push(signed(world, &wallet, &[tip(&wallet, TIP + extra)]));
    }

    if !is_valid {
        let payer = if rng.r#gen() {
            wallet
        } else {
            Keypair::new_from_array(rng.r#gen())
        };
        bundle.insert(
            rng.gen_range(1..=bundle.len()),
            signed(world, &payer, &[tip(&payer, 100 * TIP)]),
        );
    }
    bundle
}

/// Sends bundles while a leader is killed in the middle of its window, and cut off in a later one.
/// Returns whether a bundle was in a block that was abandoned.
fn survives_faults(seed: u64) -> bool {
    let (mut world, mut rng) = (started(seed), ChaCha8Rng::seed_from_u64(seed));
    let mut sent = Vec::new();
    let mut send = |world: &mut World, hosts: &[usize], count: usize| {
        for _ in 0..count {
            let (host, is_valid) = (hosts[rng.gen_range(0..hosts.len())], rng.gen_ratio(2, 3));
            let bundle = draw_bundle(world, &mut rng, is_valid);
            sent.push((host, world.submit_bundle(host, TIP, &bundle), is_valid, bundle));
            run_for(world, Duration::from_millis(rng.gen_range(10..200)));
        }
    };
    let run_until_leader = |world: &mut World, host: usize| {
        let leads = |world: &World| world.hosts[host].observed.started.values().last() == Some(&identity(world, host));
        assert!(world.run_until(PATIENCE, |world| !leads(world)) && world.run_until(PATIENCE, leads));
    };

    run_until_leader(&mut world, 2);
    send(&mut world, &[0, 1], 3);
    world.kill(2);
    send(&mut world, &[0, 1], 8);
    world.start(2);
    run_for(&mut world, Duration::from_secs(3));

    run_until_leader(&mut world, 2);
    world.part(&[&[0, 1], &[2]]);
    send(&mut world, &[0, 1, 2, 2], 12);
    run_for(&mut world, Duration::from_secs(3));
    let slots = world.hosts[2].node.as_ref().expect("it runs").bank_forks();
    let minority = std::sync::Arc::clone(&slots.get(slots.highest()).expect("it is frozen").bank);
    world.heal();

    let mut was_abandoned = false;
    for (host, ticket, is_valid, bundle) in sent {
        let status = outcome(&mut world, host, ticket);
        let slot = slot_of(&world, host, &bundle[0]);
        assert_eq!(slot.is_some(), status == Status::Confirmed, "seed {seed}: {status:?}");
        assert_eq!(slot.is_some(), is_valid, "seed {seed}: {status:?}");
        was_abandoned |= minority
            .signature_status(&bundle[0].signatures[0])
            .is_some_and(|(at, _)| Some(at) != slot);
    }
    assert_safe(&world);
    was_abandoned
}

#[test]
fn bundles_stay_atomic_through_forks_and_crashes() {
    assert!(
        [0, 1, 2, 3].map(survives_faults).contains(&true),
        "a bundle landed again after its fork lost"
    );
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn bundles_stay_atomic_with_more_seeds() {
    assert!((4..12).filter(|seed| survives_faults(*seed)).count() >= 2);
}

#[test]
fn the_highest_real_tip_per_compute_unit_wins_a_conflict() {
    for mut world in [0, 1, 2, 3].map(started) {
        let faucet = faucet(&world);
        let most = view(&world, 0).confirmed.balance(&faucet.pubkey()) / 3 * 2;
        let spend = transfer(&faucet.pubkey(), &Pubkey::new_from_array([9; 32]), most);

        // What each claims to tip, what it does tip, and the units that it requests.
        let bids = [
            (9 * TIP, 9 * TIP, 100_000),
            (99 * TIP, TIP, 10_000),
            (2 * TIP, 2 * TIP, 10_000),
        ];
        let tickets = bids.map(|(claimed, paid, units)| {
            let [limit, _] = payments::budget(units, 0);
            let bundle = [signed(&world, &faucet, &[limit, spend.clone(), tip(&faucet, paid)])];
            world.submit_bundle(2, claimed, &bundle)
        });

        assert_eq!(outcome(&mut world, 2, tickets[2]), Status::Confirmed);
        for loser in &tickets[..2] {
            let Status::Rejected { rejection, .. } = outcome(&mut world, 2, *loser) else {
                panic!("two landed")
            };
            let winner = Bid {
                tip_lamports: 2 * TIP,
                units: 10_000,
            };
            assert_eq!(rejection.cause, Cause::Outbid(winner));
        }
        assert_safe(&world);
    }
}

#[test]
fn a_bundle_that_fits_only_in_part_waits_for_the_next_block() {
    let mut world = started(0);
    let faucet = faucet(&world);
    let allocate = |seed: String| {
        let address = Pubkey::create_with_seed(&faucet.pubkey(), &seed, &Pubkey::default()).expect("a short seed");
        allocate_with_seed(&address, &faucet.pubkey(), &seed, 10_000_000, &Pubkey::default())
    };

    // A block may allocate 100 MB, and each bundle takes 40.
    let bundles = ["a", "b", "c"].map(|name| {
        [0, 1, 2, 3].map(|index| {
            signed(
                &world,
                &faucet,
                &[allocate(format!("{name}{index}")), tip(&faucet, TIP)],
            )
        })
    });
    let tickets = bundles.each_ref().map(|bundle| world.submit_bundle(0, TIP, bundle));
    assert_eq!(
        tickets.map(|ticket| outcome(&mut world, 0, ticket)),
        [const { Status::Confirmed }; 3]
    );

    let [first, second, third] = bundles.map(|bundle| slot_of(&world, 0, &bundle[0]));
    assert!(first == second && second < third, "{first:?}, {second:?}, {third:?}");
    holds(&world);
}

#[test]
fn a_bundle_that_outlasts_its_slot_lands_whole_and_the_next_such_bundle_waits() {
    let mut world = started(0);
    world.config.transaction = Duration::from_millis(50);
    let faucet = faucet(&world);
    let newest = |world: &World| {
        world.hosts[0]
            .observed
            .started
            .last_key_value()
            .map(|(slot, leader)| (slot.get(), *leader))
    };
    let opens_window =
        |world: &World| newest(world).is_some_and(|(slot, leader)| slot % 4 == 0 && leader == identity(world, 0));

    // The scheduler learns from the first bundle that the second will not fit.
    for wait_slots in [0, 1] {
        assert!(world.run_until(PATIENCE, |world| !opens_window(world)) && world.run_until(PATIENCE, opens_window));
        let slot = newest(&world).map(|(slot, _)| slot);
        let bundle = [0, 1, 2].map(|extra| signed(&world, &faucet, &[tip(&faucet, TIP + extra)]));

        // The auction closes 330 ms into the slot, which leaves time for one transaction.
        run_for(&mut world, Duration::from_millis(280));
        let ticket = world.submit_bundle(0, TIP, &bundle);
        assert_eq!(outcome(&mut world, 0, ticket), Status::Confirmed);
        assert_eq!(slot_of(&world, 0, &bundle[0]), slot.map(|slot| slot + wait_slots));
    }
    holds(&world);
}

#[test]
#[should_panic(expected = "bundle 0 is not atomic")]
fn the_simulator_catches_a_block_with_part_of_a_bundle() {
    let mut world = started(0);
    let bundle = draw_bundle(&world, &mut ChaCha8Rng::seed_from_u64(0), false);
    world.submit_bundle(0, TIP, &bundle);
    world.submit(0, vec![encode_transaction(&bundle[0]).into()]);
    run_for(&mut world, Duration::from_secs(3));
}

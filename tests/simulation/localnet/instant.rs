//! Instant slots under both protocols, in virtual time.

use crate::support::{PATIENCE, run_for};
use std::time::Duration;
use sundog_gulfstream::Source;
use sundog_node::{Input, View};
use sundog_scenario::{Protocol, Scenario};
use sundog_sim::{
    Setup, World, WorldConfig,
    chaos::{self, ChaosConfig},
    search::Trial,
    votes::{self, VotesConfig},
    votor,
};
use sundog_turbine::SendKind;
use sundog_types::{Pubkey, alpenglow::Scheme, payments, transaction::encode_transaction};

const SOL: u64 = 1_000_000_000;
const PAYEE: Pubkey = Pubkey::new_from_array([9; 32]);

fn both(seed: u64) -> [World; 2] {
    sundog_shell::log_to_stderr("off");
    [Setup::default(), Setup::alpenglow(Scheme::StandIn)].map(|mut setup| {
        setup.instant = true;
        let mut world = World::new(WorldConfig {
            seed,
            setup,
            ..WorldConfig::default()
        });
        assert!(world.run_until(PATIENCE, |world| {
            (0..3).all(|host| view(world, host).confirmed.slot().get() > 4)
        }));
        world
    })
}

fn view(world: &World, host: usize) -> &View {
    world.hosts[host].observed.view.as_ref().expect("it has run")
}

/// Sends a payment through a node, and returns the balance that it leads to.
fn pay(world: &mut World, host: usize) -> u64 {
    let bank = &view(world, host).confirmed;
    let balance = bank.balance(&PAYEE);
    let payment = payments::transfer(&World::faucet(world.config.seed), &PAYEE, SOL, bank.last_blockhash());
    world.submit(host, vec![encode_transaction(&payment).into()]);
    balance + SOL
}

#[test]
fn a_payment_is_finalized_early_and_the_chain_then_keeps_its_usual_pace() {
    for mut world in both(1) {
        let slot = world.config.slot;
        for host in [0, 1, 2, 0, 1, 2] {
            let balance = pay(&mut world, host);
            assert!(world.run_until(slot / 2, |world| {
                (0..3).all(|host| view(world, host).confirmed.balance(&PAYEE) == balance)
            }));
        }
        // Packets take up to 10 ms here, so 35 slots take as long as a few usual ones.
        assert!(world.run_until(slot * 5, |world| view(world, 2).finalized.balance(&PAYEE) == 6 * SOL));
        run_for(&mut world, slot * 2);
        let idle_from = view(&world, 0).confirmed.slot().get();
        run_for(&mut world, slot * 20);
        let tip = &view(&world, 0).confirmed;
        assert!(
            (19..=22).contains(&(tip.slot().get() - idle_from)),
            "{idle_from} to {}",
            tip.slot()
        );
        assert_eq!(tip.block_height(), tip.slot().get(), "no slot was skipped");
    }
}

#[test]
fn no_transaction_from_a_tpu_client_waits_with_a_leader_whose_window_has_just_ended() {
    for mut world in both(3) {
        let blockhash = view(&world, 0).confirmed.last_blockhash();
        for number in 0..400 {
            let payment = payments::transfer(&World::faucet(3), &PAYEE, SOL + number, blockhash);
            let packets = vec![encode_transaction(&payment).into()];
            let input = Input::Transactions {
                source: Source::Client(None),
                packets,
            };
            world.deliver(number as usize % 3, Duration::from_millis(3 * number), input);
        }
        let all = 400 * SOL + (0..400).sum::<u64>();
        assert!(world.run_until(
            Duration::from_millis(1_400),
            |world| view(world, 0).confirmed.balance(&PAYEE) == all
        ));
    }
}

#[test]
fn without_a_supermajority_nothing_is_hurried_and_with_it_the_payment_is_finalized() {
    for mut world in both(2) {
        let slot = world.config.slot;
        world.kill(0);
        let (before, balance) = (view(&world, 1).processed.slot().get(), pay(&mut world, 1));
        run_for(&mut world, slot * 20);
        assert!(view(&world, 1).processed.slot().get() <= before + 22);
        world.start(0);
        assert!(world.run_until(PATIENCE, |world| {
            (0..3).all(|host| view(world, host).finalized.balance(&PAYEE) == balance)
        }));
        assert_eq!(world.violation(), None);
    }
}

#[test]
fn small_blocks_travel_without_padding_and_need_no_repair_while_a_node_is_down() {
    for mut world in both(4) {
        world.kill(2);
        let sent = |world: &World| -> u64 {
            (0..2)
                .map(|host| {
                    SendKind::ALL
                        .iter()
                        .map(|kind| view(world, host).turbine.sent[*kind])
                        .sum::<u64>()
                })
                .sum()
        };
        let repaired = |world: &World| [0, 1].map(|host| view(world, host).turbine.repaired);
        let height = |world: &World| view(world, 0).confirmed.block_height();
        let before = (sent(&world), repaired(&world), height(&world));
        for _ in 0..20 {
            let balance = pay(&mut world, 0);
            assert!(world.run_until(PATIENCE, |world| view(world, 0).confirmed.balance(&PAYEE) == balance));
        }
        // One padded FEC set for two peers would be 128 shreds.
        let per_block = (sent(&world) - before.0) / (height(&world) - before.2);
        assert!(per_block < 48, "{per_block} shreds for each block");
        assert_eq!(repaired(&world), before.1);
    }
}

#[test]
fn a_cluster_that_restarts_together_goes_on_within_two_slots_wherever_it_stopped() {
    for mut world in both(5) {
        let slot = world.config.slot;
        for round in 0..6 {
            run_for(&mut world, slot * (6 + round) + slot / 3);
            let stopped = view(&world, 0).processed.slot();
            (0..3).for_each(|host| world.kill(host));
            run_for(&mut world, slot * 10);
            (0..3).for_each(|host| world.start(host));
            let goes_on = |world: &World| (0..3).all(|host| view(world, host).confirmed.slot() > stopped);
            assert!(
                world.run_until(slot * 2, goes_on),
                "round {round}, stopped at {stopped}"
            );
        }
        assert_eq!(world.violation(), None);
    }
}

#[test]
fn gossip_carries_few_of_the_votes_of_racing_slots() {
    let [mut world, _] = both(6);
    let slot = world.config.slot;
    let counts = |world: &World| {
        let gossiped = view(world, 1).gossip.copies.first[sundog_gossip::wire::value::Kind::Vote];
        (view(world, 0).counters.votes + view(world, 2).counters.votes, gossiped)
    };
    let before = counts(&world);
    let balance = pay(&mut world, 0);
    assert!(world.run_until(slot * 5, |world| view(world, 1).finalized.balance(&PAYEE) == balance));
    let (cast, gossiped) = (counts(&world).0 - before.0, counts(&world).1 - before.1);
    assert!(gossiped > 0 && gossiped * 4 < cast, "{gossiped} of {cast}");
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_scenario_with_instant_slots_passes_its_slots_in_a_fraction_of_the_time() {
    for protocol in Protocol::ALL {
        let seconds = |is_instant: bool| {
            let file = format!("slots = 80\nload.rate = 20\ncluster = {{ slot-ms = 400, instant = {is_instant} }}");
            let mut scenario: Scenario = file.parse().expect("a scenario");
            scenario.rules.protocol = Some(protocol);
            let (_, report, _) = chaos::play(&scenario);
            assert!(report.broken.is_none() && report.transfers.landed > 0, "{report:?}");
            report.seconds
        };
        assert!(seconds(true) * 4.0 < seconds(false), "{protocol}");
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn every_search_holds_its_rules_with_instant_slots_and_plays_another_history() {
    let config = ChaosConfig {
        seed: 2,
        slots: 50,
        ..ChaosConfig::default()
    };
    let scenarios = [
        votes::scenario(&VotesConfig::default()),
        votor::scenario(1, None, 60),
        chaos::scenario(&config),
        chaos::alpenglow_scenario(&config),
    ];
    for usual in scenarios {
        let mut instant = usual.clone();
        chaos::make_instant(&mut instant);
        let from_file: Scenario = instant.to_string().parse().expect("the search's files can be read");
        assert!(from_file.cluster.instant);
        let [usual, instant] = [usual, from_file].map(Trial::of);
        assert_eq!(instant.broken, None, "{}", instant.scenario);
        assert_ne!(format!("{:?}", instant.outcome), format!("{:?}", usual.outcome));
    }
}

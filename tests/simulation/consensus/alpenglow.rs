//! Full validators under Alpenglow. The world's checker judges every vote and certificate on the way.

use crate::support::{PATIENCE, identity, root, run_for, run_to_root};
use solana_signer::Signer as _;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use sundog_faults::Order;
use sundog_node::{Input, View};
use sundog_runtime::Bank;
use sundog_scenario::{Period, Scenario};
use sundog_sim::{Setup, SimStage, World, WorldConfig, votor};
use sundog_types::{
    Hash, Pubkey, Slot,
    alpenglow::{BlockRef, Certificate, Claim, Message, Scheme, Signature, Signers, Vote},
    consensus_report::Outcome,
    payments,
    transaction::encode_transaction,
};

const SOL: u64 = 1_000_000_000;

fn start(config: WorldConfig) -> World {
    sundog_shell::log_to_stderr("off");
    let mut world = World::new(WorldConfig {
        setup: Setup::alpenglow(Scheme::StandIn),
        ..config
    });
    run_to_root(&mut world, 12);
    world
}

fn usual(seed: u64) -> World {
    start(WorldConfig {
        seed,
        ..WorldConfig::default()
    })
}

fn view(world: &World, host: usize) -> &View {
    world.hosts[host].observed.view.as_ref().expect("it has run")
}

fn bank(world: &World) -> Arc<Bank> {
    Arc::clone(&view(world, 0).finalized)
}

/// Runs for 24 more slots, and returns the paths on which node 0 finalized the last of them.
fn paths(world: &mut World) -> BTreeSet<&'static str> {
    let goal = root(world, 0).get() + 24;
    run_to_root(world, goal);
    let path = |outcome| match outcome {
        Outcome::Fast => Some("fast"),
        Outcome::Slow => Some("slow"),
        _ => None,
    };
    view(world, 0)
        .rounds()
        .iter()
        .filter_map(|round| path(round.outcome))
        .collect()
}

fn dropped(world: &World, why: &str) -> u64 {
    dropped_at(world, 0, why)
}

fn dropped_at(world: &World, host: usize, why: &str) -> u64 {
    view(world, host)
        .counters
        .ballots_dropped
        .get(why)
        .copied()
        .unwrap_or_default()
}

#[test]
fn blocks_are_final_on_the_fast_path_with_80_percent_and_on_the_slow_path_with_70() {
    for (absent, path) in [(2, "fast"), (1, "slow")] {
        let mut world = usual(1);
        world.kill(absent);
        assert_eq!(paths(&mut world), [path].into(), "without node {absent}");
    }
}

#[test]
fn half_the_stake_finalizes_nothing_and_the_halt_ends_when_the_rest_returns() {
    let mut world = usual(2);
    world.kill(0);
    run_for(&mut world, Duration::from_secs(2));
    let halted = root(&world, 1);
    run_for(&mut world, Duration::from_secs(30));
    assert_eq!(root(&world, 1), halted);
    world.start(0);
    run_to_root(&mut world, halted.get() + 20);
}

#[test]
fn thirty_kills_lose_no_finalized_block() {
    let mut world = usual(3);
    for round in 0..30_u32 {
        let victims = [&[0][..], &[1], &[2], &[0, 1], &[0, 1, 2]][round as usize % 5];
        let (slot, hash) = (bank(&world).slot(), bank(&world).hash());
        victims.iter().for_each(|host| world.kill(*host));
        run_for(&mut world, Duration::from_millis(130) * round);
        victims.iter().for_each(|host| world.start(*host));
        run_to_root(&mut world, slot.get() + 6);
        assert!(
            bank(&world).slot_hashes().contains(&(slot.get(), hash)),
            "round {round} lost slot {slot}"
        );
        run_for(&mut world, Duration::from_millis(13) * round);
    }
    assert_eq!(world.outcome().conflict, None);
}

#[test]
fn a_payment_is_final_within_two_slots_and_blocks_hold_no_votes() {
    let mut world = usual(4);
    let payee = Pubkey::new_from_array([9; 32]);
    let before = bank(&world);
    let payment = payments::transfer(&World::faucet(4), &payee, SOL, before.last_blockhash());
    world.submit(1, vec![encode_transaction(&payment).into()]);
    assert!(world.run_until(world.config.slot * 2, |world| bank(world).balance(&payee) == SOL));
    assert_eq!(bank(&world).transaction_count(), 1);
    assert_eq!(
        view(&world, 0).confirmed.slot(),
        bank(&world).slot(),
        "confirmed means finalized"
    );
}

#[test]
fn every_epoch_costs_each_vote_account_one_ticket() {
    let mut world = start(WorldConfig {
        seed: 5,
        slots_per_epoch: 32,
        ..WorldConfig::default()
    });
    let account = world.hosts[2].vote.pubkey();
    let balances = [48, 80, 112].map(|slot| {
        run_to_root(&mut world, slot);
        bank(&world).balance(&account)
    });
    let ticket = balances[0] - balances[1];
    assert!(
        (SOL * 8 / 10..=SOL * 16 / 10).contains(&ticket) && balances[1] - balances[2] == ticket,
        "{balances:?}"
    );
    let epochs_in_a_year = 365 * 86_400 * 1_000 / (32 * world.config.slot.as_millis() as u64);
    assert!(balances[2] / ticket > epochs_in_a_year * 9 / 10, "{balances:?}");
}

#[test]
fn a_flood_of_forged_votes_fills_only_its_senders_queue_and_gets_it_banned() {
    let mut world = usual(6);
    let slot = root(&world, 0).saturating_add(20);
    let version = bank(&world).shred_version_at(slot);
    let forged = |id: u8| {
        let vote = Vote::Notarize(BlockRef {
            slot,
            id: Hash::new_from_array([id; 32]),
        });
        bytes::Bytes::from(Message::Vote(vote, Signature([id; 192])).encode(version))
    };
    let from = identity(&world, 2);
    (0..200).for_each(|id| {
        world.deliver(
            0,
            Duration::ZERO,
            Input::Vote {
                from,
                bytes: forged(id),
            },
        )
    });
    world.deliver(
        0,
        Duration::ZERO,
        Input::Vote {
            from: Pubkey::default(),
            bytes: forged(1),
        },
    );
    world.deliver(
        0,
        Duration::ZERO,
        Input::Vote {
            from,
            bytes: forged(1).slice(1..),
        },
    );
    assert_eq!(paths(&mut world), ["fast"].into());
    let counts = ["queue_full", "bad_signature", "banned", "unstaked", "malformed"].map(|why| dropped(&world, why));
    assert!(counts[0] > 100 && counts.iter().all(|count| *count > 0), "{counts:?}");
}

#[test]
fn only_a_temporary_node_verifies_certificates_of_unknown_peers_and_only_of_a_few() {
    let mut world = usual(7);
    world.kill(2);
    world.hosts[2].is_voter = false;
    world.start(2);
    paths(&mut world);

    let slot = root(&world, 0).saturating_add(20);
    let forged = Certificate {
        claim: Claim::Skip(slot),
        signature: Signature([1; 192]),
        signers: Signers::new(vec![0, 1, 2], vec![]),
    };
    let bytes = bytes::Bytes::from(Message::Certificate(forged).encode(bank(&world).shred_version_at(slot)));
    for peer in 1..=20 {
        for host in [0, 2] {
            let from = Pubkey::from([peer; 32]);
            world.deliver(
                host,
                Duration::ZERO,
                Input::Vote {
                    from,
                    bytes: bytes.clone(),
                },
            );
        }
    }
    paths(&mut world);

    let counts = |host| ["bad_signature", "unstaked"].map(|why| dropped_at(&world, host, why));
    assert_eq!([counts(0), counts(2)], [[0, 20], [5, 15]]);
}

#[test]
fn validators_that_got_the_losing_version_of_a_block_fetch_the_winner_by_id() {
    let text = "title = 'two versions'\n[cluster]\nstakes = [350, 300, 200, 150]\n[rules]\nprotocol = 'alpenglow'\n\
                [[step]]\ndo = 'link 2 0 --delay 60'\n[[step]]\ndo = 'link 2 1 --delay 60'\n\
                [[step]]\ndo = 'equivocate 3 --to 2'\n[[step]]\nafter = '100 slots'\ndo = 'heal'";
    let scenario: Scenario = text.parse().expect("a scenario");
    let mut stage = SimStage::new(&scenario);
    assert_eq!(stage.play(&scenario, &|_, _| {}, Period::Scenario).broken, None);
    let replaced: usize = stage.world.hosts.iter().map(|host| host.observed.lost.len()).sum();
    assert!(
        replaced > 0 && stage.world.rooted_everywhere().get() > 100,
        "{replaced} blocks were replaced"
    );
}

#[test]
fn a_trickle_of_transactions_lands_when_a_tick_is_no_whole_number_of_microseconds() {
    let text = "title = 'load'\nslots = 20\n[cluster]\nslot-ms = 100\n[load]\nrate = 50\n[rules]\nprotocol = 'alpenglow'\n\
                end = ['all accepted transfers land or expire']";
    let scenario: Scenario = text.parse().expect("a scenario");
    assert_eq!(
        SimStage::new(&scenario)
            .play(&scenario, &|_, _| {}, Period::Scenario)
            .broken,
        None
    );
}

#[test]
fn chaos_breaks_no_invariant_and_a_seed_replays() {
    let play = |seed| votor::play(&votor::scenario(seed, None, 60));
    for seed in 0..60 {
        assert_eq!(play(seed).violation, None, "seed {seed}");
    }
    let histories = [7, 8, 7].map(|seed| usual(seed).history());
    assert!(histories[0] == histories[2] && histories[0] != histories[1]);
}

fn act(world: &mut World, command: &str) {
    world
        .act(&command.parse::<Order>().expect("a command").verb)
        .expect("it applies");
}

/// Runs until every running node has finalized 16 slots beyond the present one.
fn finalizes_on(world: &mut World) {
    let goal = world.clock_slot().get() + 16;
    run_to_root(world, goal);
    assert_eq!(world.outcome().conflict, None);
}

/// No node gets another's blocks for so many slots, while votes still arrive. That is how Agave's tests partition.
fn after_a_cut(stakes: &[u64], slots: u32) -> World {
    let mut world = start(WorldConfig {
        stakes: stakes.to_vec(),
        ..WorldConfig::default()
    });
    act(&mut world, "link all all --block --protocol turbine,repair,sync");
    let root = world.rooted_everywhere();
    let time = world.config.slot * slots;
    run_for(&mut world, time);
    assert!(
        world.rooted_everywhere() <= root.saturating_add(2),
        "no block gets enough votes"
    );
    assert!(
        world.clock_slot() > root.saturating_add(16),
        "the slots are skipped instead"
    );
    world
}

/// Agave's `test_cluster_partition_1_1_1_alpenglow`.
#[test]
fn three_equal_nodes_skip_each_others_slots_in_a_partition_and_finalize_after_it() {
    let mut world = after_a_cut(&[100, 100, 100], 25);
    act(&mut world, "heal");
    finalizes_on(&mut world);
}

/// Agave's `test_kill_heaviest_partition_alpenglow`.
#[test]
fn the_others_finalize_when_the_heaviest_node_dies_at_the_end_of_a_partition() {
    let mut world = after_a_cut(&[110, 100, 100, 100], 48);
    world.kill(0);
    act(&mut world, "heal");
    finalizes_on(&mut world);
}

/// Agave's `test_alpenglow_imbalanced_stakes_catchup`.
#[test]
fn a_small_node_catches_up_with_one_that_finalizes_alone_and_votes_on_new_blocks() {
    let mut world = start(WorldConfig {
        stakes: vec![900, 100],
        slots_per_epoch: 512,
        ..WorldConfig::default()
    });
    world.kill(1);
    finalizes_on(&mut world);

    let missed = world.clock_slot();
    world.start(1);
    let mut notarized = BTreeSet::new();
    assert!(world.run_until(PATIENCE, |world| {
        let votes = world.hosts[1]
            .node
            .iter()
            .flat_map(|node| node.votor().expect("the chain uses Alpenglow").history().votes());
        notarized.extend(votes.filter(|vote| matches!(vote, Vote::Notarize(block) if block.slot > missed)));
        notarized.len() > 16
    }));
    finalizes_on(&mut world);
}

/// Agave's `test_alpenglow_basic_equivocation`.
#[test]
fn followers_detect_the_duplicates_of_a_dominant_leader_and_finalize_its_version() {
    let mut world = start(WorldConfig {
        stakes: vec![900, 100, 0],
        slots_per_epoch: 512,
        ..WorldConfig::default()
    });
    act(&mut world, "equivocate 0 --to 1");
    assert!(world.run_until(PATIENCE, |world| world.hosts[1].observed.duplicates.len() >= 9));
    act(&mut world, "heal");
    finalizes_on(&mut world);

    for slot in world.hosts[1].observed.duplicates.keys() {
        assert!(
            world
                .hosts
                .iter()
                .all(|host| host.observed.blocks.get(slot) == world.hosts[0].observed.blocks.get(slot)),
            "{slot}"
        );
    }
}

#[test]
fn a_node_does_not_root_a_finalized_block_for_which_it_has_another_bank_hash() {
    let mut world = usual(3);
    act(&mut world, "diverge 2");
    assert!(world.run_until(PATIENCE, |world| world.hosts[0].root()
        > world.hosts[2].root().saturating_add(24)));

    let (slot, why) = world.hosts[2]
        .observed
        .dead
        .first_key_value()
        .expect("it has rejected a block");
    assert!(why.contains("bank hash"), "{why}");
    assert!(world.hosts[2].root() < *slot && world.hosts[0].rooted_chain(world.hosts[0].root()).contains(slot));
}

#[test]
fn a_chain_whose_genesis_is_inside_a_window_skips_no_slot() {
    let world = start(WorldConfig {
        first_slot: 5,
        ..WorldConfig::default()
    });
    assert!((6..=12).all(|slot| world.hosts[0].observed.parents[&Slot::new(slot)] == Slot::new(slot - 1)));
}

//! What a sender meets in full validators: Agave's rules on the TPU, and congestion on an account.

use crate::support::{PATIENCE, identity, run_for};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_system_interface::instruction::transfer;
use solana_transaction::versioned::VersionedTransaction;
use std::time::Duration;
use sundog_faults::{Act, FaultCommand, Order};
use sundog_gulfstream::{Contest, Outbid, Port, Source, Step, TpuRules};
use sundog_node::{Input, View};
use sundog_sim::{Setup, World, WorldConfig};
use sundog_types::{LAMPORTS_PER_SOL, Pubkey, alpenglow::Scheme, payments, transaction::encode_transaction};

const HOT: Pubkey = Pubkey::new_from_array([44; 32]);
const NODES: [usize; 3] = [0, 1, 2];

fn setups() -> [Setup; 2] {
    [Setup::default(), Setup::alpenglow(Scheme::StandIn)]
}

fn view(world: &World, host: usize) -> &View {
    world.hosts[host].observed.view.as_ref().expect("it has run")
}

fn started(setup: Setup, rules: TpuRules) -> World {
    sundog_shell::log_to_stderr("off");
    let mut world = World::new(WorldConfig {
        setup,
        ..WorldConfig::default()
    });
    for node in NODES {
        world.hosts[node].tpu_rules = rules;
        world.act(&FaultCommand::Act(node, Act::RESTART)).unwrap();
    }
    assert!(world.run_until(PATIENCE, |world| {
        NODES.iter().all(|node| view(world, *node).confirmed.slot().get() > 8)
    }));
    world.start_journal();
    world
}

fn payment(world: &World, payer: &Keypair, to: &Pubkey, unit_price: u64) -> VersionedTransaction {
    let [limit, price] = payments::budget(50_000, unit_price);
    let instructions = [limit, price, transfer(&payer.pubkey(), to, LAMPORTS_PER_SOL)];
    payments::signed(payer, &instructions, view(world, 0).confirmed.last_blockhash())
}

fn send(world: &mut World, host: usize, source: Source, transaction: &VersionedTransaction) {
    let packets = vec![encode_transaction(transaction).into()];
    world.deliver(host, Duration::ZERO, Input::Transactions { source, packets });
}

fn has_landed(world: &World, transaction: &VersionedTransaction) -> bool {
    view(world, 0)
        .confirmed
        .signature_status(&transaction.signatures[0])
        .is_some()
}

/// Whether a transfer lands that this source sends to node 2, while that node has no slot for a long time.
fn lands_through_the_wrong_node(setup: Setup, rules: TpuRules, source: Source) -> bool {
    let mut world = started(setup, rules);
    let is_far = |world: &World| {
        let view = view(world, 2);
        view.leaders
            .next_slot_of(&identity(world, 2), view.clock_slot, 24)
            .is_none()
    };
    assert!(world.run_until(PATIENCE, is_far));

    let transaction = payment(&world, &World::faucet(world.config.seed), &HOT, 0);
    send(&mut world, 2, source, &transaction);
    run_for(&mut world, Duration::from_secs(20));
    has_landed(&world, &transaction)
}

#[test]
fn the_wrong_node_relays_for_everybody_or_under_agaves_rules_only_for_stake_with_overrides() {
    let unstaked = Source::Client(Some(HOT));
    let staked = Source::Staked {
        identity: HOT,
        port: Port::Tpu,
    };
    for (rules, expected) in [
        (TpuRules::Open, [true, true]),
        (TpuRules::Agave { relays_staked: false }, [false, false]),
        (TpuRules::Agave { relays_staked: true }, [false, true]),
    ] {
        let landed = [unstaked, staked].map(|source| lands_through_the_wrong_node(Setup::default(), rules, source));
        assert_eq!(landed, expected, "{rules:?}");
    }
}

fn congested(setup: Setup) -> World {
    let mut world = started(setup, TpuRules::Open);
    let order: Order = format!("congest {HOT}").parse().unwrap();
    world.act(&order.verb).unwrap();
    run_for(&mut world, Duration::from_secs(3));
    world
}

/// What the leaders said about a transaction that they had no room for.
fn outbids(world: &mut World, transaction: &VersionedTransaction) -> Vec<Outbid> {
    let marks = world.take_marks();
    let all = NODES
        .iter()
        .flat_map(|node| marks.of(*node, &transaction.signatures[0]));
    all.filter_map(|mark| {
        if let Step::Outbid(outbid) = mark.step {
            Some(*outbid)
        } else {
            None
        }
    })
    .collect()
}

#[test]
fn congestion_keeps_a_cheap_write_out_of_every_leaders_blocks_and_the_reported_price_gets_in() {
    for setup in setups() {
        let mut world = congested(setup);
        let faucet = World::faucet(world.config.seed);
        let cheap = payment(&world, &faucet, &HOT, 1_000);
        let elsewhere = payment(&world, &faucet, &Pubkey::from([45; 32]), 0);
        for node in NODES {
            send(&mut world, node, Source::Client(None), &cheap);
            send(&mut world, node, Source::Client(None), &elsewhere);
        }
        run_for(&mut world, Duration::from_secs(12));
        assert!(has_landed(&world, &elsewhere) && !has_landed(&world, &cheap));

        let outbids = outbids(&mut world, &cheap);
        assert!(
            outbids
                .iter()
                .all(|outbid| matches!(outbid.contest, Contest::Account(_, HOT)) && outbid.price == 1_000)
        );
        let winning_price = outbids
            .iter()
            .map(|outbid| outbid.winning_price)
            .max()
            .expect("it was outbid");
        // The fillers pay 1,000,000. The default limit on loaded data adds a third to this payment's cost.
        assert!((1_200_000..1_400_000).contains(&winning_price), "{winning_price}");

        let [too_low, enough] =
            [winning_price * 9 / 10, winning_price].map(|price| payment(&world, &faucet, &HOT, price));
        world.submit(
            1,
            [&too_low, &enough].map(|each| encode_transaction(each).into()).to_vec(),
        );
        run_for(&mut world, Duration::from_secs(4));
        assert_eq!([&enough, &too_low].map(|each| has_landed(&world, each)), [true, false]);
    }
}

#[test]
fn a_congested_cluster_keeps_finalizing_and_lands_what_waited_once_it_is_healed() {
    for setup in setups() {
        let mut world = congested(setup);
        let cheap = payment(&world, &World::faucet(world.config.seed), &HOT, 0);
        world.submit(1, vec![encode_transaction(&cheap).into()]);

        let began = view(&world, 0).clock_slot;
        assert!(world.run_until(Duration::from_secs(20), |world| view(world, 0).finalized.slot() > began));
        assert!(!has_landed(&world, &cheap));

        world.act(&FaultCommand::Heal).unwrap();
        assert!(world.run_until(Duration::from_secs(8), |world| has_landed(world, &cheap)));
    }
}

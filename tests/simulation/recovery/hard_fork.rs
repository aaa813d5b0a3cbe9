//! `restart --hard-fork` keeps every block that any node ever reported as confirmed, whatever came before it.

use crate::support::{PATIENCE, run_for, run_to_root};
use sundog_faults::{Order, Refusal};
use sundog_sim::{Setup, World, WorldConfig};
use sundog_types::{Slot, alpenglow::Scheme};

/// What happens before the hard fork. A number is a wait, in slots.
const HISTORIES: [&str; 8] = [
    "kill 1; 24; kill 2",
    "partition 1; 24",
    "partition 1; 24; kill 0; kill 2",
    "pause 1; 24; kill 0; restart 0",
    "kill 1; 24; stop 2; lose 2 tower",
    "kill 1; 24; kill 2; lose 2 ledger",
    "partition 2; 12; partition 0; 12",
    "kill 0; kill 1; kill 2",
];

fn act(world: &mut World, command: &str) -> Result<(), Refusal> {
    world.act(&command.parse::<Order>().expect(command).verb)
}

fn play(world: &mut World, history: &str) {
    for step in history.split("; ") {
        match step.parse::<u32>() {
            Ok(slots) => run_for(world, world.config.slot * slots),
            Err(_) => act(world, step).expect(step),
        }
    }
}

fn start(seed: u64, setup: Setup) -> World {
    sundog_shell::log_to_stderr("off");
    let mut world = World::new(WorldConfig {
        seed,
        setup,
        ..WorldConfig::default()
    });
    // The faults begin at another point of a slot for each seed.
    let time = world.config.slot * (120 + 13 * seed as u32) / 10;
    run_for(&mut world, time);
    world
}

/// Restarts the cluster as an operator would, and checks that it continues with every confirmed block.
fn assert_keeps_confirmed(seed: u64, setup: Setup, history: &str) {
    let mut world = start(seed, setup);
    let case = format!("seed {seed}: {history}");
    play(&mut world, history);
    // A killed node keeps its last view.
    let views = world.hosts.iter().filter_map(|host| host.observed.view.as_ref());
    let confirmed = views
        .map(|view| &view.confirmed)
        .max_by_key(|bank| bank.slot())
        .expect("a view");
    let (slot, blockhash) = (confirmed.slot(), confirmed.last_blockhash());
    assert!(slot > Slot::ZERO, "{case}");
    if let Err(Refusal(why)) = act(&mut world, "restart --hard-fork") {
        let commands: Vec<&str> = why
            .split('`')
            .filter_map(|part| part.strip_prefix("sundog localnet "))
            .collect();
        assert!(!commands.is_empty(), "{case}: {why}");
        play(&mut world, &format!("{}; 24", commands.join("; ")));
        act(&mut world, "restart --hard-fork").expect(&case);
    }
    play(&mut world, "heal");
    for host in 0..3 {
        if world.hosts[host].node.is_none() {
            play(&mut world, &format!("restart {host} --vote-without-tower"));
        }
    }
    let goal = world.hosts[0].restart.hard_forks[0].saturating_add(8);
    let is_finalized = |world: &World| {
        world
            .hosts
            .iter()
            .all(|host| host.node.as_ref().is_some_and(|node| node.bank_forks().root() > goal))
    };
    assert!(world.run_until(PATIENCE, is_finalized), "{case}: {:?}", world.outcome());
    for host in &world.hosts {
        let root = &host.observed.view.as_ref().expect("it runs").finalized;
        assert!(
            root.last_valid_block_height(&blockhash).is_some(),
            "{case}: the block of slot {slot} was rolled back"
        );
    }
}

fn search(setup: Setup) {
    let rounds = if cfg!(feature = "full") { 10 } else { 1 };
    for (seed, history) in (0..).zip(HISTORIES.iter().cycle().take(rounds * HISTORIES.len())) {
        assert_keeps_confirmed(seed, setup, history);
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_hard_fork_keeps_what_tower_bft_confirmed() {
    search(Setup::default());
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_hard_fork_keeps_what_alpenglow_finalized() {
    search(Setup::alpenglow(Scheme::StandIn));
}

/// Loses most of the stake for good, and checks that the rest goes on with every confirmed block, into another epoch.
fn assert_goes_on_after_destake(seed: u64, setup: Setup, history: &str) {
    sundog_shell::log_to_stderr("off");
    let mut world = World::new(WorldConfig {
        seed,
        setup,
        stakes: vec![400, 200, 250, 150],
        slots_per_epoch: 64,
        ..WorldConfig::default()
    });
    let case = format!("seed {seed}: {history}");
    play(&mut world, &format!("{}; {history}", 40 + 9 * seed));

    let views = world.hosts.iter().filter_map(|host| host.observed.view.as_ref());
    let confirmed = views
        .map(|view| view.confirmed.clone())
        .max_by_key(|bank| bank.slot())
        .unwrap();
    let (blockhash, supply) = (confirmed.last_blockhash(), confirmed.current_epoch_stakes().total());
    assert!(confirmed.slot() > Slot::ZERO, "{case}");
    drop(confirmed);

    act(&mut world, "restart --hard-fork --destake").expect(&case);
    play(&mut world, "heal");
    let restart = world.hosts[2].restart.hard_forks[0];
    assert_eq!(restart.get() % 64, 0, "{case}");

    let has_rooted = |hosts: std::ops::Range<usize>, slots| {
        move |world: &World| {
            let root_of = |host: usize| Some(world.hosts[host].node.as_ref()?.bank_forks().root());
            hosts
                .clone()
                .all(|host| root_of(host) > Some(restart.saturating_add(slots)))
        }
    };
    assert!(
        world.run_until(PATIENCE, has_rooted(2..4, 8)),
        "{case}: {:?}",
        world.outcome()
    );
    for host in &world.hosts[2..] {
        let root = &host.observed.view.as_ref().expect("it runs").finalized;
        assert!(
            root.last_valid_block_height(&blockhash).is_some(),
            "{case}: a confirmed block is lost"
        );
        assert_eq!(root.current_epoch_stakes().by_vote_account.len(), 2, "{case}");
        assert!(root.current_epoch_stakes().total() < supply / 2, "{case}");
    }

    // A node that does come back follows without stake.
    play(&mut world, "restart 1");
    assert!(
        world.run_until(PATIENCE, has_rooted(1..4, 70)),
        "{case}: {:?}",
        world.outcome()
    );
    assert!(world.violation().is_none(), "{case}: {:?}", world.outcome());
}

fn search_destakes(setup: Setup) {
    let histories = [
        "kill 0; kill 1; 8",
        "kill 0; kill 1; lose 0 ledger; lose 0 tower",
        // The nodes that stay never got the last confirmed blocks.
        "partition 3; 6; kill 0; kill 1; 4",
        "pause 2; 8; kill 0; kill 1; resume 2",
    ];
    let rounds = if cfg!(feature = "full") { 3 } else { 1 };
    for (seed, history) in (0..).zip(histories.iter().cycle().take(rounds * histories.len())) {
        assert_goes_on_after_destake(seed, setup, history);
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn tower_bft_goes_on_without_stake_that_is_gone() {
    search_destakes(Setup::default());
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn alpenglow_goes_on_without_stake_that_is_gone() {
    search_destakes(Setup::alpenglow(Scheme::StandIn));
}

#[test]
fn a_destake_that_would_leave_no_stake_is_refused() {
    let mut world = start(0, Setup::default());
    play(&mut world, "kill 0; kill 1; kill 2");
    let refusal = act(&mut world, "restart --hard-fork --destake").unwrap_err();
    assert!(refusal.0.contains("no running node has stake"), "{refusal}");
}

#[test]
fn after_a_refused_hard_fork_the_nodes_run_on_as_on_a_localnet() {
    let mut world = start(0, Setup::default());
    let refusal = act(&mut world, "restart --hard-fork=999").expect_err("there is no such block");
    assert!(refusal.0.contains("cannot roll back to slot 999"), "{refusal}");
    run_to_root(&mut world, 8);
    assert!(
        world
            .hosts
            .iter()
            .all(|host| host.node.is_some() && host.restart.hard_forks.is_empty())
    );
}

#[test]
fn losing_a_corrupt_ledger_lets_the_node_start_as_on_a_localnet() {
    let mut world = start(0, Setup::default());
    play(&mut world, "stop 2; corrupt 2; lose 2 ledger; restart 2");
    assert!(world.hosts[2].node.is_some());
}

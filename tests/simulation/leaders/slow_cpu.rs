//! A leader under `slow-cpu` is skipped like a dead one, and catches up afterward.

use crate::support::{PATIENCE, holds_under, identity, run_for};
use std::time::Duration;
use sundog_faults::{FaultCommand, Order};
use sundog_sim::{Setup, World, WorldConfig, stress::HeavyCall};
use sundog_types::{Slot, alpenglow::Scheme, cost::UNITS_MAX, transaction::encode_transaction};

/// It has a fifth of the stake.
const SLOW: usize = 2;
const SEED: u64 = 1;

fn verb(command: &str) -> FaultCommand {
    command.parse::<Order>().expect(command).verb
}

fn confirmed(world: &World, host: usize) -> Slot {
    world.hosts[host]
        .observed
        .view
        .as_ref()
        .map_or(Slot::ZERO, |view| view.confirmed.slot())
}

/// A cluster in which the small validator has just begun a leader window, with a heavy call in its queue.
fn at_its_window(setup: Setup) -> World {
    sundog_shell::log_to_stderr("off");
    let mut world = World::new(WorldConfig {
        seed: SEED,
        setup,
        ..WorldConfig::default()
    });
    let leader = identity(&world, SLOW);
    let has_begun = |world: &World| {
        let newest = world.hosts[SLOW].observed.started.last_key_value();
        newest.is_some_and(|(slot, led_by)| slot.get() >= 8 && *led_by == leader)
    };
    assert!(world.run_until(PATIENCE, has_begun));

    let mut call = HeavyCall::new(UNITS_MAX);
    call.is_large = true;
    let blockhash = world.hosts[SLOW]
        .observed
        .view
        .as_ref()
        .expect("it runs")
        .confirmed
        .last_blockhash();
    let packet = encode_transaction(&call.sign(&World::faucet(SEED), 0, blockhash));
    assert!(world.offer(SLOW, packet.into(), (None, None)));
    world
}

/// The longest time without a new confirmation on node 0, within the next 48 slots.
fn longest_gap(world: &mut World) -> Duration {
    let step = world.config.slot / 8;
    let (mut longest, mut gap) = (Duration::ZERO, Duration::ZERO);
    for _ in 0..48 * 8 {
        let before = confirmed(world, 0);
        run_for(world, step);
        gap = if confirmed(world, 0) > before {
            Duration::ZERO
        } else {
            gap + step
        };
        longest = longest.max(gap);
    }
    longest
}

fn costs_little_more_than_a_dead_leader(alpenglow: Option<Scheme>) {
    let setup = Setup {
        alpenglow,
        real_timers: true,
        heavy_programs: true,
        ..Setup::default()
    };

    let mut dead = at_its_window(setup);
    dead.kill(SLOW);
    let limit = longest_gap(&mut dead) + 2 * dead.config.slot;

    for command in ["slow-cpu 2 30", "slow-cpu 2 200"] {
        let mut world = at_its_window(setup);
        world.act(&verb(command)).expect(command);
        let gap = longest_gap(&mut world);
        assert!(
            gap <= limit,
            "invariant violated by node-{SLOW}: `{command}` stopped confirmations for {gap:?}, and the limit is {limit:?}"
        );

        let reached = confirmed(&world, 0);
        world.undo(&verb(command));
        assert!(
            world.run_until(PATIENCE, |world| confirmed(world, SLOW) > reached),
            "`{command}` has ended"
        );
        holds_under(setup, &world);
    }
}

#[test]
fn tower_bft_skips_an_overloaded_leader() {
    costs_little_more_than_a_dead_leader(None);
}

#[test]
fn alpenglow_skips_an_overloaded_leader() {
    costs_little_more_than_a_dead_leader(Some(Scheme::StandIn));
}

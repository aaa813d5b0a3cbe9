//! Who waits for a slow leader, for how long, and what happens on a host that hashes too slowly.

use crate::support::{PATIENCE, holds_under, identity, run_for};
use std::time::Duration;
use sundog_reports::telemetry::Cause;
use sundog_sim::{Setup, World, WorldConfig, stress::HeavyCall};
use sundog_types::{alpenglow::Scheme, transaction::encode_transaction};

/// It has a fifth of the stake.
const SMALLEST: usize = 2;
const SLOT: Duration = Duration::from_millis(400);

fn cluster(alpenglow: bool, separate_hosts: bool, change: impl FnOnce(&mut Setup)) -> (Setup, World) {
    sundog_shell::log_to_stderr("off");
    let mut setup = if alpenglow {
        Setup::alpenglow(Scheme::StandIn)
    } else {
        Setup::default()
    };
    setup.real_timers = true;
    setup.heavy_programs = true;
    setup.separate_hosts = separate_hosts;
    change(&mut setup);
    (
        setup,
        World::new(WorldConfig {
            seed: 1,
            setup,
            ..WorldConfig::default()
        }),
    )
}

fn confirmed(world: &World) -> (u64, u64) {
    let bank = world.hosts[0].observed.view.as_ref().map(|view| &view.confirmed);
    bank.map_or((0, 0), |bank| (bank.slot().get(), bank.block_height()))
}

/// Runs until the smallest node is about to lead a single window.
fn run_to_its_window(world: &mut World) {
    let is_next = |world: &World| {
        let Some(view) = world.hosts[0].observed.view.as_ref() else {
            return false;
        };
        let leads = |ahead| view.leaders.leader(view.processed.slot().saturating_add(ahead));
        let pattern = [0, 1, 4, 5, 9].map(|ahead| leads(ahead) == Some(identity(world, SMALLEST)));
        confirmed(world).0 > 8 && pattern == [false, true, true, false, false]
    };
    assert!(world.run_until(PATIENCE, is_next));
}

fn call_large_program(world: &mut World, host: usize) {
    let mut call = HeavyCall::new(5_000);
    call.is_large = true;
    let blockhash = world.hosts[0]
        .observed
        .view
        .as_ref()
        .expect("it runs")
        .confirmed
        .last_blockhash();
    let transaction = call.sign(&World::faucet(world.config.seed), confirmed(world).0, blockhash);
    world.submit(host, vec![encode_transaction(&transaction).into()]);
}

/// The longest time without a confirmation on node 0, over the next `slots` confirmed slots.
fn longest_gap(world: &mut World, slots: u64) -> Duration {
    let goal = confirmed(world).0 + slots;
    let mut longest = Duration::ZERO;
    while confirmed(world).0 < goal {
        let (before, since) = (confirmed(world), world.engine.now());
        assert!(
            world.run_until(10 * PATIENCE, |world| confirmed(world) > before),
            "the cluster has halted"
        );
        longest = longest.max(world.engine.now().since(since));
    }
    longest
}

/// What one window of the smallest node costs if it is killed, or is so many times slower. One large call is pending either
/// way, because the next leader's block includes it and takes a tenth of a second longer to replay.
fn cost_of_window(alpenglow: bool, separate_hosts: bool, slowdown: Option<u32>) -> Duration {
    let (setup, mut world) = cluster(alpenglow, separate_hosts, |_| ());
    run_to_its_window(&mut world);
    match slowdown {
        Some(factor) => {
            world.slow_down(SMALLEST, factor);
            call_large_program(&mut world, SMALLEST);
        }
        None => {
            world.kill(SMALLEST);
            call_large_program(&mut world, 0);
        }
    }

    let gap = longest_gap(&mut world, 10);
    holds_under(setup, &world);
    gap
}

fn slow_slots(world: &World, host: usize) -> Option<String> {
    let holds = &world.hosts[host].observed.view.as_ref()?.holds;
    holds
        .iter()
        .find(|hold| hold.cause == Cause::SlowSlots)
        .map(|hold| hold.text.clone())
}

#[test]
fn on_separate_hosts_a_slow_leader_costs_no_more_than_a_dead_one() {
    for alpenglow in [false, true] {
        let dead = cost_of_window(alpenglow, true, None);
        assert!(dead < if alpenglow { 4 * SLOT } else { 7 * SLOT });
        for factor in [30, 200] {
            // Gossip carries Tower's votes in rounds of 100 ms.
            assert!(cost_of_window(alpenglow, true, Some(factor)) <= dead + Duration::from_millis(100));
        }
    }
}

#[test]
fn on_a_shared_machine_a_slow_leader_is_waited_for_and_a_dead_one_is_not() {
    for alpenglow in [false, true] {
        let [dead, slow, slowest] = [None, Some(30), Some(200)].map(|how| cost_of_window(alpenglow, false, how));
        assert!(dead < 7 * SLOT && slow > Duration::from_secs(3) && slowest > Duration::from_secs(20));
    }
}

#[test]
fn on_a_shared_machine_a_hung_leader_is_awaited_for_thirty_seconds_and_the_diagnosis_names_it() {
    for alpenglow in [false, true] {
        let (_, mut world) = cluster(alpenglow, false, |_| ());
        run_to_its_window(&mut world);
        world.slow_down(SMALLEST, 400);
        call_large_program(&mut world, SMALLEST);

        let (first, since) = (confirmed(&world).0, world.engine.now());
        assert!(world.run_until(PATIENCE, |world| slow_slots(world, 0).is_some()));
        assert!(slow_slots(&world, 0).is_some_and(|text| text.contains("for another node")));
        run_for(&mut world, SLOT);
        assert!(slow_slots(&world, SMALLEST).is_some_and(|text| text.contains("for its own work")));
        assert!(world.run_until(PATIENCE, |world| confirmed(world).0 > first + 5));
        assert!(world.engine.now().since(since) < Duration::from_secs(35));
    }
}

#[test]
fn on_a_shared_machine_a_stalled_leader_is_waited_for_and_a_paused_one_is_not() {
    let skipped = |alpenglow, halt: fn(&mut World, usize)| {
        let (setup, mut world) = cluster(alpenglow, false, |_| ());
        run_to_its_window(&mut world);
        let (slot, height) = confirmed(&world);
        halt(&mut world, SMALLEST);
        run_for(&mut world, Duration::from_secs(5));
        world.resume(SMALLEST);

        longest_gap(&mut world, 8);
        holds_under(setup, &world);
        (confirmed(&world).0 - slot) - (confirmed(&world).1 - height)
    };
    for alpenglow in [false, true] {
        assert_eq!(skipped(alpenglow, World::stall), 0);
        assert!(skipped(alpenglow, World::pause) >= 3);
    }
}

#[test]
fn separate_hosts_wait_longer_for_blocks_only_while_all_are_slow() {
    for alpenglow in [false, true] {
        let (setup, mut world) = cluster(alpenglow, true, |_| ());
        run_to_its_window(&mut world);
        (0..3).for_each(|host| world.slow_down(host, 3_000));
        longest_gap(&mut world, 40);
        let (slot, height) = confirmed(&world);
        longest_gap(&mut world, 16);
        assert_eq!(
            confirmed(&world).1 - height,
            confirmed(&world).0 - slot,
            "no more slots are skipped"
        );

        (0..3).for_each(|host| world.slow_down(host, 1));
        longest_gap(&mut world, 40);
        run_to_its_window(&mut world);
        world.kill(SMALLEST);
        assert!(longest_gap(&mut world, 10) < 7 * SLOT);
        holds_under(setup, &world);
    }
}

#[test]
fn slots_stretch_to_the_time_of_their_hashes_and_a_pause_skips_only_a_few() {
    for separate_hosts in [false, true] {
        let (setup, mut world) = cluster(false, separate_hosts, |setup| setup.slot_hashing = 8 * SLOT);
        longest_gap(&mut world, 4);
        let text = slow_slots(&world, 0).expect("hashing is slow");
        assert!(
            text.starts_with("needs 3200 ms for the hashes of a 400 ms slot"),
            "{text}"
        );

        world.pause(0);
        run_for(&mut world, 100 * SLOT);
        world.resume(0);
        longest_gap(&mut world, 32);
        let ((slot, height), since) = (confirmed(&world), world.engine.now());
        longest_gap(&mut world, 24);

        let slots = confirmed(&world).0 - slot;
        assert_eq!(confirmed(&world).1 - height, slots);
        assert!(world.engine.now().since(since) >= 8 * SLOT * (slots as u32 - 1));
        holds_under(setup, &world);
    }
}

//! Heavy transactions and slow hosts. `sundog sim stress` draws such cases at random, and `plans.rs` has those that it found.

use crate::support::{holds, identity, run_for, run_to_root, sample, three};
use std::time::Duration;
use sundog_marks::Mark;
use sundog_sim::{
    World, WorldConfig,
    stress::{self, Disruption, HeavyCall, Plan, StressOutcome},
};
use sundog_types::cost::UNITS_MAX;

const HEAVIEST: HeavyCall = HeavyCall::new(UNITS_MAX);

/// The same cluster under each protocol.
fn plans(seed: u64, slot_ms: u64) -> [Plan; 2] {
    [false, true].map(|alpenglow| {
        let mut plan = Plan::calm(seed);
        plan.alpenglow = alpenglow;
        plan.slot_ms = slot_ms;
        plan
    })
}

/// Runs a plan that must keep every rule, and land every transaction.
#[track_caller]
fn passes(plan: &Plan) -> StressOutcome {
    sundog_shell::log_to_stderr("off");
    let outcome = stress::run(plan);
    assert_eq!(
        (&outcome.violations[..], outcome.landed),
        (&[][..], outcome.accepted),
        "{plan:?}"
    );
    outcome
}

#[test]
fn forty_of_the_heaviest_calls_land_and_no_slot_is_skipped() {
    for mut plan in plans(1, 400) {
        plan.add(
            0,
            0,
            Disruption::Burst {
                host: 0,
                count: 40,
                call: HEAVIEST,
            },
        );
        let outcome = passes(&plan);
        assert!(outcome.landed > 40 && outcome.skipped == 0, "{outcome:?}");
        assert!(outcome.transfer_ms_max <= 4 * plan.slot_ms, "{outcome:?}");
    }
}

#[test]
fn a_call_a_bundle_and_a_program_that_each_outlast_several_slots_land() {
    let mut first_call = HeavyCall::new(5_000);
    first_call.is_large = true;

    for instant in [false, true] {
        for mut plan in plans(2, 50) {
            plan.instant = instant;
            plan.add(
                0,
                140,
                Disruption::Slow {
                    hosts: vec![0, 1, 2],
                    factor: 10,
                },
            );
            plan.add(
                1,
                0,
                Disruption::Burst {
                    host: 0,
                    count: 1,
                    call: HEAVIEST,
                },
            );
            plan.add(
                20,
                0,
                Disruption::Bundle {
                    host: 1,
                    call: HEAVIEST,
                },
            );
            plan.add(
                60,
                0,
                Disruption::Burst {
                    host: 2,
                    count: 1,
                    call: first_call,
                },
            );
            assert!(passes(&plan).landed >= 3);
        }
    }
}

#[test]
fn a_leader_is_not_skipped_during_a_batch_of_several_seconds() {
    for mut plan in plans(7, 50) {
        plan.add(
            0,
            140,
            Disruption::Slow {
                hosts: vec![0, 1, 2],
                factor: 30,
            },
        );
        plan.add(
            20,
            0,
            Disruption::Bundle {
                host: 1,
                call: HEAVIEST,
            },
        );
        assert_eq!(passes(&plan).skipped, 0);
    }
}

#[test]
fn a_starved_lone_validator_skips_no_slot() {
    for mut plan in plans(3, 50) {
        plan.stakes.truncate(1);
        plan.slots_per_epoch = 32;
        plan.add(
            0,
            400,
            Disruption::Starve {
                hosts: vec![0],
                run_ms: 80,
                stall_ms: 1_200,
            },
        );
        let outcome = passes(&plan);
        assert!(outcome.skipped == 0 && (1..200).contains(&outcome.slots), "{outcome:?}");
    }
}

#[test]
fn a_partition_that_outlasts_the_leader_schedule_heals_by_itself() {
    for mut plan in plans(4, 50) {
        plan.slots_per_epoch = 32;
        plan.add(10, 300, Disruption::Partition { hosts: vec![0] });
        passes(&plan);
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_node_that_was_down_for_longer_than_its_peers_keep_blocks_rejoins() {
    for mut plan in plans(5, 100) {
        plan.ledger_slots = Some(96);
        plan.add(40, 340, Disruption::Absence { host: 2 });
        assert_eq!(passes(&plan).state_syncs, 1);
    }
}

#[test]
fn seeds_with_all_faults_keep_every_rule_and_give_the_same_history_each_time() {
    sundog_shell::log_to_stderr("off");
    for (seed, alpenglow) in sample(
        1,
        [
            (24, false),
            (24, true),
            (22, false),
            (14, true),
            (93, false),
            (105, false),
        ],
    ) {
        let plan = stress::draw_all_faults(seed, alpenglow);
        let outcome = stress::run(&plan);
        assert_eq!(outcome.violations, [], "{plan}");
        assert_eq!(outcome, stress::run(&plan));
    }
}

#[test]
fn a_seed_always_gives_the_same_history() {
    assert_eq!(stress::run(&Plan::draw(3)), stress::run(&Plan::draw(3)));
}

#[test]
fn a_paused_cluster_misses_its_slots_and_a_stalled_one_does_not() {
    let skipped = |halt: fn(&mut World, usize)| {
        let mut world = three(6);
        run_for(&mut world, Duration::from_millis(4_100));
        (0..3).for_each(|host| halt(&mut world, host));
        run_for(&mut world, Duration::from_secs(16));
        (0..3).for_each(|host| world.resume(host));
        run_to_root(&mut world, 24);

        holds(&world);
        let confirmed = &world.hosts[0].observed.view.as_ref().expect("it runs").confirmed;
        confirmed.slot().get() - confirmed.block_height()
    };
    assert_eq!(skipped(World::stall), 0);
    assert!(skipped(World::pause) >= 32);
}

#[test]
fn a_network_seed_changes_the_history_but_not_the_keys() {
    let run = |network_seed| {
        let mut world = World::new(WorldConfig {
            network_seed,
            ..WorldConfig::default()
        });
        run_for(&mut world, Duration::from_secs(1));
        (identity(&world, 0), world.history())
    };
    let [(first_key, first_history), (second_key, second_history)] = [0, 1].map(run);
    assert!(first_key == second_key && first_history != second_history);
}

/// At its slowed speed, the job that loads the program would take a quarter of an hour.
#[test]
fn a_slowdown_ends_for_the_jobs_that_are_running() {
    let mut call = HeavyCall::new(5_000);
    call.is_large = true;
    let mut plan = Plan::calm(1);
    plan.stakes.truncate(1);
    plan.add(
        0,
        0,
        Disruption::Burst {
            host: 0,
            count: 1,
            call,
        },
    );
    plan.add(
        0,
        200,
        Disruption::Slow {
            hosts: vec![0],
            factor: 10_000,
        },
    );

    let outcome = passes(&plan);
    assert!(outcome.marks.has(Mark::BlockOverdue), "{outcome:?}");
    assert!(outcome.transfer_ms_max < 210 * plan.slot_ms, "{outcome:?}");
}

//! Heavy transactions and slow hosts. `sundog sim stress` draws such cases at random, and these pin the known ones.

use crate::support::{holds, run_for, run_to_root, sample, three};
use std::time::Duration;
use sundog_sim::{
    World,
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

/// In the first two, the connected stake splits into tied forks. In the last, stalls let a minority vote deep.
#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn split_votes_do_not_use_up_a_short_leader_schedule() {
    for seed in [13_570, 18_027, 9_429] {
        assert_eq!(stress::run(&Plan::draw(seed)).violations, [], "seed {seed}");
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_leader_that_is_behind_keeps_a_bundle_with_a_newer_blockhash() {
    passes(&Plan::draw(1_459));
}

/// While node 2 catches up, it leads slot 96, which the cluster skipped, and votes for it after slot 101.
#[test]
fn a_vote_in_a_skipped_window_does_not_take_processed_back() {
    let mut plan = Plan::draw(121_036);
    plan.alpenglow = true;
    passes(&plan);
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

/// Node 2 has two duplicates that descend from a dead block, and neither of the other honest nodes has a third of the stake.
#[test]
fn a_stranded_validator_that_finality_needs_finds_the_right_ancestors() {
    sundog_shell::log_to_stderr("off");
    let outcome = stress::run(&stress::draw_all_faults(63, false));
    assert_eq!(outcome.violations, []);
    assert_eq!(
        ["dead block", "permitted halt"].map(|path| outcome.paths[path]),
        [true, false]
    );
}

/// In the first two, a slow hasher used to restart its recorder for every slot that a lone fork had passed. In the third,
/// a stranded node hears only the last votes of a cluster that has run out of leader slots. The fourth leaves a purged vote.
/// In the last, one outage used to extend the timeouts for minutes.
#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn the_halts_that_all_faults_have_found_stay_fixed() {
    for seed in [2_254, 2_284, 2_143, 1_112, 3_052] {
        assert_eq!(
            stress::run(&stress::draw_all_faults(seed, false)).violations,
            [],
            "seed {seed}"
        );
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

/// A leader on a minority fork is offered a bundle with a confirmed blockhash that its own fork lacks.
#[test]
fn a_bundle_outlives_a_leader_that_lacks_its_blockhash() {
    passes(&Plan::draw(81_335));
}

/// The only other honest validator has changed its identity in blocks that every peer has purged.
#[test]
fn a_stranded_validator_rejoins_although_it_knows_none_of_the_voters() {
    sundog_shell::log_to_stderr("off");
    assert_eq!(stress::run(&stress::draw_all_faults(66_080, true)).violations, []);
}

/// A leader's first batch of a burst was sized for a host at full speed, and took four slots.
#[test]
fn a_slow_leader_measures_new_work_before_it_fills_a_batch() {
    passes(&Plan::draw(92_210));
}

/// A node starts to replay a block while it is 200 times slower, which at that speed would take 37 minutes.
#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_slowdown_ends_for_the_jobs_that_are_running() {
    let plan = stress::draw_all_faults(91_136, false).with_episodes(&[1, 2]);
    assert_eq!(stress::run(&plan).violations, []);
}

/// The temporary node first hears only the validators that lag, and its first slots look new.
#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_temporary_node_does_not_repeat_a_block_of_the_old_identity() {
    for seed in [100_035, 100_102] {
        assert_eq!(stress::run(&stress::draw_all_faults(seed, false)).violations, []);
    }
}

/// The fork with more votes stays the lighter one until a vote lands that was cast long before its leader's slots.
#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_leader_lands_its_own_old_vote_in_a_stalled_cluster() {
    assert_eq!(stress::run(&stress::draw_all_faults(100_053, false)).violations, []);
}

/// The followers are 10 or 30 times slower than the leader.
#[test]
fn a_fast_leader_does_not_bury_a_transfer_under_unconfirmed_work() {
    for seed in [101_133, 101_239, 131_328] {
        passes(&Plan::draw(seed));
    }
}

/// A leader in the reserve waits for a validator that was down during its last blocks, which nobody has voted for.
#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_returning_validator_repairs_the_unvoted_blocks_that_a_leader_waits_on() {
    assert_eq!(stress::run(&stress::draw_all_faults(110_160, false)).violations, []);
}

/// A fast leader used to skip the windows of a slow validator that was still replaying its blocks.
#[test]
fn a_leader_waits_for_the_validator_that_its_own_blocks_keep_busy() {
    assert_eq!(passes(&Plan::draw(112_205)).skipped, 0);
}

/// A validator that has changed its identity is alone on a fork, where only its temporary node can land its vote.
#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_validator_without_leader_slots_draws_the_cluster_to_its_fork() {
    for seed in [100_080, 130_262, 130_298] {
        assert_eq!(stress::run(&stress::draw_all_faults(seed, false)).violations, []);
    }
}

/// The temporary node starts six epochs behind, and hears only skip votes, from a quarter of the stake that it knows.
#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_temporary_node_catches_up_with_a_cluster_that_waits_for_its_blocks() {
    assert_eq!(stress::run(&stress::draw_all_faults(141_275, true)).violations, []);
}

/// The cluster halts 60 slots above a small validator that has stored the wrong version of a duplicate block.
#[test]
fn a_node_on_a_dead_duplicate_rejoins_a_cluster_that_waits_for_it() {
    assert_eq!(stress::run(&stress::draw_all_faults(140_255, false)).violations, []);
}

/// Four fifths of the stake is 30 times slower, and needs five slots for a block that took a sixth of one.
#[test]
fn a_fast_validator_does_not_skip_a_leader_that_is_replaying_a_moderate_block() {
    assert_eq!(passes(&Plan::draw(163_116)).skipped, 0);
}

/// The cluster switches away from busy blocks, which are then never confirmed.
#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn nobody_waits_for_the_work_on_an_abandoned_fork() {
    for seed in [170_260, 170_387] {
        passes(&Plan::draw(seed));
    }
}

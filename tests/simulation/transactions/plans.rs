//! The regression plans in `tests/fixtures/plans/`. Each file says what its case is.
//!
//! A plan fixes the cluster, the leader schedule and the faults, but not the network's delays. It must keep every rule
//! under several network seeds, and one of them must reach its case.

use crate::support::sample;
use std::{collections::BTreeSet, fs, path::PathBuf};
use sundog_sim::stress::{self, Plan};

/// The network seeds under which a plan must keep the rules.
const CHECKED_SEEDS: u64 = 3;
/// A plan that has not reached its case after this many is no longer a test of it.
const SEEDS_MAX: u64 = 8;

fn folder() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("fixtures/plans")
}

fn read(name: &str) -> Plan {
    let file = folder().join(name.replace('_', "-")).with_extension("toml");
    toml::from_str(&fs::read_to_string(file).unwrap()).unwrap()
}

fn check(name: &str) {
    sundog_shell::log_to_stderr("off");
    let plan = read(name);
    let checked = sample(1, 0..CHECKED_SEEDS).count() as u64;

    let mut has_reached_case = false;
    for seed in 0..SEEDS_MAX {
        let outcome = stress::run(&plan.with_network_seed(seed));
        assert_eq!(outcome.violations, [], "network seed {seed}");
        has_reached_case |= plan.is_reached_by(&outcome);
        if has_reached_case && seed + 1 >= checked {
            return;
        }
    }
    panic!("no run reached {:?} and {:?}", plan.marks, plan.paths);
}

macro_rules! plans {
    ($($(#[$attribute:meta])* $name:ident,)*) => {
        const NAMES: &[&str] = &[$(stringify!($name),)*];
        $(
            #[test]
            $(#[$attribute])*
            fn $name() {
                check(stringify!($name));
            }
        )*
    };
}

plans! {
    alpenglow_on_a_slow_machine,
    calls_outlast_their_slots,
    leader_outruns_followers,
    partition_outlasts_the_schedule,
    slow_majority_replays,
    stalled_machine,
    stranded_below_a_halt,
    stranded_on_a_dead_fork,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    absence_outlasts_the_ledgers,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    alpenglow_rotation,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    alpenglow_temporary_node,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    backlog_behind_a_partition,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    batches_end_late,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    fast_leader_waits_for_replay,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    first_batch_on_a_slow_host,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    followers_ten_times_slower,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    foreign_state,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    gate_raises_the_rent,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    gate_shortens_the_slots,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    large_minority_is_cut_off,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    minority_votes_deep,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    overloaded_node_is_not_ready,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    rotation_above_the_root,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    rotation_keeps_the_tower,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    rotation_on_a_lone_fork,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    slow_hashing_after_an_outage,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    slow_minority_falls_behind,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    slow_minority_on_its_own_host,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    sync_from_a_certificate,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    sync_from_a_claim,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    temporary_node_hears_laggards,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    temporary_node_is_cut_off,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    tied_forks,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    uneven_hosts_under_load,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    unvoted_blocks_in_the_reserve,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    vote_in_a_skipped_window,
    #[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
    votes_pass_a_leader,
}

#[test]
fn every_plan_has_a_test_and_names_its_case() {
    let stem = |entry: fs::DirEntry| entry.path().file_stem().unwrap().to_str().unwrap().replace('-', "_");
    let files = BTreeSet::from_iter(fs::read_dir(folder()).unwrap().flatten().map(stem));
    assert_eq!(files, BTreeSet::from_iter(NAMES.iter().map(ToString::to_string)));

    for name in NAMES {
        let plan = read(name);
        assert_eq!(plan.check(), Ok(()), "{name}");
        assert!(!plan.marks.is_empty() || !plan.paths.is_empty(), "{name} has no marks");
    }
}

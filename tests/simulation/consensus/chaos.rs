//! Safety by search: thousands of clusters in which everything goes wrong, and a judge that checks what their nodes
//! say. tools/sim/README.md describes what the search shows and what it does not.

use sundog_scenario::Without;
use sundog_sim::votes::{self, ByzantineStake, Violation, VotesConfig, VotesOutcome, checker::HaltCause};

/// The number of seeds within which the judge must notice a missing check.
const SOON: u64 = 20;

/// Plays a seed with the split forced: most regressions below need votes on both versions of a duplicate block.
fn outcome(seed: u64) -> VotesOutcome {
    split(&VotesConfig {
        seed,
        ..VotesConfig::default()
    })
}

fn split(config: &VotesConfig) -> VotesOutcome {
    votes::play(&votes::split_scenario(config)).0
}

/// Asserts that no rule is broken in any of these seeds, whichever nodes lie.
#[track_caller]
fn rules_hold(seeds: std::ops::Range<u64>) {
    let count = seeds.end - seeds.start;
    let (mut none, mut few, mut many) = (0, 0, 0);
    let mut halted = 0;
    for seed in seeds {
        let outcome = votes::run(&VotesConfig {
            seed,
            ..VotesConfig::default()
        });
        assert_eq!(outcome.halted(), outcome.recovered_in.is_none(), "{outcome:?}");
        halted += u64::from(outcome.halted());
        assert!(outcome.slots >= 200 && outcome.stakes.len() >= 4);
        assert_eq!(outcome.violation, None, "sundog sim --chaos --seed {seed}");
        let total: u64 = outcome.stakes.iter().sum();
        match outcome.lying {
            0 => none += 1,
            lying if lying * 25 <= total => few += 1,
            lying => {
                assert!(lying * 3 < total);
                many += 1;
            }
        }
    }
    assert!(
        halted * 10 < count,
        "{halted} seeds halt; about 3 % should, and a halted run tests little"
    );
    assert!(
        [none, few, many].iter().all(|some| some * 5 > count),
        "{none} without liars, {few} with few, {many} with many"
    );
}

/// The kinds of violations that are found when honest nodes skip a check.
fn found_without(check: Without) -> Vec<Violation> {
    let config = |seed| VotesConfig {
        seed,
        without: Some(check),
        liars: Some(ByzantineStake::None),
        ..VotesConfig::default()
    };
    (0..SOON)
        .filter_map(|seed| votes::run(&config(seed)).violation)
        .collect()
}

/// `.ci/full searches` tries the first 2,000.
#[test]
fn consensus_invariants_hold_in_seeds_from_2000() {
    rules_hold(2_000..2_100);
}

#[test]
fn without_the_switch_check_nodes_leave_forks_without_proof() {
    let found = found_without(Without::Switch);
    assert!(
        found
            .iter()
            .any(|violation| matches!(violation, Violation::NoSwitchProof { .. })),
        "{found:?}"
    );
}

#[test]
fn without_the_lockout_check_nodes_violate_lockouts() {
    let found = found_without(Without::Lockout);
    assert!(
        found
            .iter()
            .any(|violation| matches!(violation, Violation::PromiseBroken { .. })),
        "{found:?}"
    );
}

#[test]
fn without_the_threshold_check_nodes_deepen_lockouts_on_a_minority_fork() {
    let found = found_without(Without::Threshold);
    assert!(
        found
            .iter()
            .any(|violation| matches!(violation, Violation::Buried { .. })),
        "{found:?}"
    );
}

/// Agave's rules allow this; tools/sim/README.md explains why.
#[test]
fn after_a_torn_ledger_a_node_may_leave_its_fork_without_proof_in_seed_4() {
    let outcome = votes::run(&VotesConfig {
        seed: 4,
        torn_ledgers: true,
        ..VotesConfig::default()
    });
    assert!(
        matches!(outcome.violation, Some(Violation::NoSwitchProof { .. })),
        "{:?}",
        outcome.violation
    );
}

/// The cluster only goes on if blocks that too few nodes have are sent again, and if a node that comes back is told who
/// has its blocks.
#[test]
fn the_cluster_recovers_because_blocks_are_resent_in_seed_1627() {
    let outcome = outcome(1_627);
    assert_eq!((outcome.violation, outcome.late), (None, false));
}

/// The clusters only go on if a version of a block that was thrown away may come back, since it was the right one.
#[test]
fn the_cluster_recovers_because_duplicates_return_in_seeds_69_353_and_1919() {
    for seed in [69, 353, 1_919] {
        let outcome = outcome(seed);
        assert_eq!((outcome.violation, outcome.late), (None, false), "seed {seed}");
    }
}

/// No node lies, and recovery takes 131 slots, although the rest of the longest lockout and 64 slots more are only 65:
/// tools/sim/README.md explains why.
#[test]
fn a_lockout_deepened_just_after_the_heal_is_waited_out_in_seed_1656() {
    let outcome = split(&VotesConfig {
        seed: 1_656,
        nodes: Some(5),
        ..VotesConfig::default()
    });
    assert_eq!((outcome.lying, outcome.duplicates, outcome.violation), (0, 0, None));
    assert_eq!(
        (outcome.recovered_in, outcome.allowed, outcome.standstill),
        (Some(131), Some(65), None)
    );
}

/// Two nodes are locked out until slot 674. Then one builds on a block of its own and is locked out until slot 804.
#[test]
fn a_lockout_that_follows_a_long_one_is_waited_out_in_seed_93574() {
    let outcome = outcome(93_574);
    assert_eq!(
        (outcome.violation, outcome.recovered_in, outcome.allowed),
        (None, Some(615), Some(537))
    );
}

/// A node lacks slot 146, and four newer blocks that everybody has thrown away.
#[test]
fn missing_blocks_do_not_use_up_the_repair_requests_in_seed_57489() {
    let outcome = outcome(57_489);
    assert_eq!((outcome.violation, outcome.late), (None, false));
}

/// A node restarts from a root that its tower file lists as a vote. It votes, and restarts again.
#[test]
fn a_node_reads_the_tower_file_that_it_wrote_in_seed_149700() {
    let outcome = outcome(149_700);
    assert_eq!((outcome.violation, outcome.late), (None, false));
}

/// A liar brings both versions of slot 78 past 52 %, each through its descendants. If nodes gave up their version on the
/// word of peers, they would all end locked to blocks that nobody has any more.
#[test]
fn no_node_throws_a_confirmed_fork_away_on_the_word_of_peers_in_seed_163236() {
    let outcome = outcome(163_236);
    assert!(
        outcome.violation.is_none() && outcome.recovered_in.is_some(),
        "{outcome:?}"
    );
}

/// A node restarts from a root on another fork than its votes, which a liar helped to bury eleven deep.
#[test]
fn deep_votes_on_a_fork_that_was_left_bind_after_a_restart_in_seed_297493() {
    let outcome = outcome(297_493);
    assert_eq!((outcome.violation, outcome.standstill), (None, Some(HaltCause::Bound)));
}

/// The votes that settle a version of slot 18 reach nobody. Their voter restarts, and makes no block on its own.
#[test]
fn the_last_vote_of_a_restarted_node_tells_of_its_fork_in_seed_335585() {
    let outcome = outcome(335_585);
    assert_eq!((outcome.violation, outcome.late), (None, false));
}

/// A liar brings a fork past 52 % at slot 76, and its block arrives only at slot 102. By then everybody has voted for
/// another version of slot 75. If nodes threw that away, they would all be locked to blocks that nobody has any more.
#[test]
fn old_votes_do_not_throw_away_a_fork_with_newer_ones_in_seed_578304() {
    let outcome = outcome(578_304);
    assert_eq!(outcome.violation, None);
    assert!(outcome.roots.iter().all(|root| *root > 76), "{outcome:?}");
}

/// Node 1 has rivals of slots 17 to 29 that wait on a dead block, and hears that the others chose slot 29. Their newest
/// votes are for blocks that are not chosen. It follows them all the same, and only then do the rules stop the cluster.
#[test]
fn a_chosen_version_is_fetched_although_newer_votes_chose_nothing_in_seed_624390() {
    let mut scenario = votes::split_scenario(&VotesConfig {
        seed: 624_390,
        ..VotesConfig::default()
    });
    // A crash in slot 69 would make node 1 forget the votes that chose slot 29.
    scenario.steps.retain(|step| step.at.is_some_and(|at| at.0 != 69));

    let outcome = votes::play(&scenario).0;
    assert!(
        outcome.votes > 100,
        "without the fetch, the cluster halts early: {outcome:?}"
    );
    assert_eq!(
        (outcome.violation, outcome.standstill),
        (None, Some(HaltCause::Versions))
    );
}

/// Node 0 lacks slot 13 when it crashes, and has a rival of slot 36 above that gap. It finds the gap again all the same.
#[test]
fn a_gap_below_a_rival_version_is_repaired_after_a_restart_in_seed_887789() {
    let outcome = outcome(887_789);
    assert_eq!((outcome.violation, outcome.late), (None, false));
}

/// Node 1 is cut off while it fetches the chosen version of slot 104. It takes a rival that it can never execute.
#[test]
fn a_version_that_was_given_up_in_a_partition_is_fetched_after_it_in_seed_925810() {
    let outcome = outcome(925_810);
    assert_eq!((outcome.violation, outcome.late), (None, false));
}

/// Node 1 would stay stranded if a leader's own vote did not count for its block.
#[test]
fn the_cluster_recovers_in_seed_931176() {
    let outcome = votes::run(&VotesConfig {
        seed: 931_176,
        ..VotesConfig::default()
    });
    assert!(
        outcome.violation.is_none() && outcome.recovered_in.is_some(),
        "{outcome:?}"
    );
}

/// Agave's rules allow these: tools/sim/README.md explains why.
#[test]
fn the_invariant_checker_explains_a_halt_that_the_protocol_requires() {
    let versions = [15, 4_122, 8_362, 9_668, 13_686, 22_737, 74_317, 968_467].map(|seed| (seed, HaltCause::Versions));
    let bound = [492, 6_076].map(|seed| (seed, HaltCause::Bound));
    for (seed, why) in versions.into_iter().chain(bound) {
        let outcome = outcome(seed);
        assert_eq!(
            (outcome.violation, outcome.late, outcome.standstill),
            (None, true, Some(why)),
            "seed {seed}"
        );
    }
    let divided = votes::run(&VotesConfig {
        seed: 306,
        ..VotesConfig::default()
    });
    assert_eq!(
        (divided.violation, divided.standstill),
        (None, Some(HaltCause::Divided))
    );
    assert_eq!(outcome(15).lying, 0, "only a block lied");
}

/// A liar with 28 % of the stake votes for two versions of a block, so that each has more than 52 %. If a node threw away
/// the one with more votes, the clusters would stand still for a reason that is not in the rules.
#[test]
fn seeds_1922_and_682_of_five_nodes_end_although_two_versions_have_52_percent_each() {
    for (seed, nodes, why) in [(1_922, None, HaltCause::Versions), (682, Some(5), HaltCause::Divided)] {
        let outcome = split(&VotesConfig {
            seed,
            nodes,
            ..VotesConfig::default()
        });
        assert!(outcome.lying * 4 > outcome.stakes.iter().sum(), "{outcome:?}");
        assert_eq!(
            (outcome.violation, outcome.standstill),
            (None, Some(why)),
            "seed {seed}"
        );
    }
}

/// Node 2 votes for a version of slot 189 that loses. If that freed it to vote anywhere, it would leave the parent too,
/// which its own vote had confirmed, and others would follow.
#[test]
fn a_lost_version_is_no_proof_for_leaving_its_confirmed_parent_in_seed_14150() {
    let outcome = outcome(14_150);
    assert_eq!(
        (outcome.lying, outcome.violation, outcome.abandoned, outcome.late),
        (0, None, 0, false)
    );
}

#[test]
fn a_seed_gives_one_history() {
    assert_eq!(outcome(5), outcome(5));
    assert_ne!(outcome(5).history, outcome(6).history);
}

/// A Byzantine twin takes two versions of a block past 52 %, and some nodes cannot fetch the winner at first.
#[test]
fn nodes_that_gave_up_on_a_duplicate_confirmed_block_recover() {
    let outcome = votes::run(&VotesConfig {
        seed: 16_004,
        ..VotesConfig::default()
    });
    assert!(
        outcome.violation.is_none() && outcome.recovered_in.is_some(),
        "{outcome:?}"
    );
    let files = [
        include_str!("../../fixtures/scenarios/both-versions-dumped.toml"),
        include_str!("../../fixtures/scenarios/winner-given-up.toml"),
    ];
    for file in files {
        let outcome = votes::play(&file.parse().expect("a scenario")).0;
        assert!(
            outcome.violation.is_none() && outcome.recovered_in.is_some(),
            "{outcome:?}"
        );
    }
}

/// Two voters are stuck on different duplicate blocks. Each builds on its deepest descendant, which the other cannot
/// replay, so neither ever sees the other's vote as switch evidence.
#[test]
fn voters_that_build_on_duplicates_which_the_other_cannot_replay_are_halted() {
    let outcome = outcome(18_063);
    assert_eq!(
        (outcome.violation, outcome.standstill),
        (None, Some(HaltCause::Versions))
    );
}

/// Slot 76 is duplicate-confirmed by votes that name no block id, and is dead on node 1, which has the wrong version of
/// its parent. Node 1 must replace that parent to rejoin. A later partition splits the honest stake 37 % to 37 %, which is
/// too little for either side to switch.
#[test]
fn a_node_replaces_the_ancestors_of_a_confirmed_block_that_is_dead_in_seed_8881639() {
    let mut scenario = votes::scenario(&VotesConfig {
        seed: 8_881_639,
        ..VotesConfig::default()
    });
    let outcome = votes::play(&scenario).0;
    assert_eq!(outcome.roots[1], outcome.roots[0], "{outcome:?}");
    assert_eq!(
        (outcome.violation, outcome.standstill),
        (None, Some(HaltCause::Divided))
    );

    scenario.steps.retain(|step| step.at.is_some_and(|at| at.0 < 163));
    let outcome = votes::play(&scenario).0;
    assert!(
        outcome.violation.is_none() && outcome.recovered_in.is_some(),
        "{outcome:?}"
    );
}

/// Node 2's version of slot 183 descends from a dead block, so it never replays the fork that nodes 0 and 1 confirm.
/// Each of them names only the other's block IDs, so node 2 needs the leader's own vote to reach a third of the stake.
#[test]
fn a_stranded_node_traces_its_way_back_in_seed_31005553() {
    let mut scenario = votes::scenario(&VotesConfig {
        seed: 31_005_553,
        ..VotesConfig::default()
    });
    let outcome = votes::play(&scenario).0;
    assert!(
        outcome.violation.is_none() && outcome.recovered_in.is_some(),
        "{outcome:?}"
    );

    // The same forks form if node 0 has 33.4 %, and then its votes alone are enough.
    scenario.cluster.stakes = vec![334_000, 218_427, 157_836, 289_737];
    let outcome = votes::play(&scenario).0;
    assert!(
        outcome.violation.is_none() && outcome.recovered_in.is_some(),
        "{outcome:?}"
    );
}

/// Both versions of slot 141 are duplicate-confirmed. Nodes 0, 1 and 4 dump the one below their last vote, and later get
/// it back. Unless those votes count again, a fork with 21 % looks heavier to them, and they stop voting.
#[test]
fn votes_for_a_dumped_block_count_again_when_it_returns_in_seed_1254() {
    let outcome = votes::play(&votes::scenario(&VotesConfig {
        seed: 1254,
        ..VotesConfig::default()
    }))
    .0;
    assert!(
        outcome.violation.is_none() && outcome.recovered_in.is_some(),
        "{outcome:?}"
    );
}

#[test]
fn a_lockout_holds_although_the_other_fork_has_versions_of_all_the_newer_votes() {
    let file = include_str!("../../fixtures/scenarios/locked-below-a-shared-slot.toml");
    let outcome = votes::play(&file.parse().expect("a scenario")).0;
    assert_eq!((outcome.violation, outcome.standstill), (None, Some(HaltCause::Bound)));
}

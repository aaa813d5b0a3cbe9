//! Safety by search on whole nodes. `chaos` runs consensus alone; this adds banks, shreds, repair, gossip and disks,
//! under the same judge.

use sundog_sim::chaos::{self, ChaosConfig, ChaosOutcome};

/// Asserts that no rule is broken in any of these seeds, and that after the faults all nodes have a new root within 64
/// slots after the longest lockout that still keeps some apart, and never later than after 640 slots. With leaders that
/// make two versions the rules promise less (tools/sim/README.md), but in none of these seeds does that matter.
#[track_caller]
fn rules_hold(seeds: std::ops::Range<u64>) {
    for seed in seeds {
        let outcome = chaos::run(&ChaosConfig {
            seed,
            ..ChaosConfig::default()
        });
        // Time goes on without blocks while too many nodes are down.
        assert!(outcome.slots >= 64 && outcome.stakes.len() >= 4, "{outcome:?}");
        assert_eq!(outcome.violation, None, "sundog sim --chaos --whole --seed {seed}");
        let (took, allowed) = (outcome.recovered_in, outcome.allowed);
        assert!(
            !outcome.late && took.is_some() && took <= allowed.map(|most| most.min(640)),
            "{outcome:?}"
        );
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn full_validators_keep_the_invariants_in_seeds_from_100() {
    rules_hold(100..104);
}

#[test]
fn a_seed_gives_one_history() {
    let run = |seed| -> ChaosOutcome {
        chaos::run(&ChaosConfig {
            seed,
            slots: 20,
            ..ChaosConfig::default()
        })
    };
    let first = run(5);
    assert_eq!(first, run(5));
    assert_ne!(first.history, run(6).history);
}

/// A leader votes for its own invalid block and crashes. When it comes back, that block is dead for it as for all
/// others. It joins them without the proof that a node on a valid fork needs.
#[test]
fn a_byzantine_leader_that_finds_its_own_block_dead_rejoins_the_others() {
    let scenario = r#"step = [
        { at = "slot 8", when = "node-2 leads next", do = "spoil 2", expect = "node-0 says 'dead'" },
        { after = "3 slots", do = "kill 2" },
        { do = "heal" },
        { do = "restart 2", expect = "node-2 says 'dead' within 8 slots" },
        { expect = "node-2 votes within 64 slots" },
    ]"#;
    assert_eq!(chaos::play(&scenario.parse().expect("a scenario")).1.broken, None);
}

/// The other nodes build a full tower above the diverged node's last vote. Its lockouts must not set the deadline.
#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_node_that_stays_diverged_misses_a_deadline_within_the_run_and_is_named() {
    let scenario = r#"
        step = [{ at = "slot 40", do = "diverge 1" }, { after = "40 slots", do = "heal" }]
        rules.end = ["the cluster recovers"]"#;
    let outcome = chaos::play(&scenario.parse().expect("a scenario")).0;
    let why = outcome.violation.expect("node 1 needs a restart");
    let deadline: u64 = why
        .split([' ', ':'])
        .find_map(|word| word.parse().ok())
        .expect("a slot");
    assert!(
        deadline <= outcome.slots && why.contains("node-1 has a bank hash mismatch"),
        "{why}"
    );
}

#[test]
fn a_duplicate_block_is_detected_on_both_sides_and_the_cluster_roots_past_it() {
    let scenario = r#"
        step = [
            { do = "equivocate 1 --to 2", expect = "node-0 reports duplicate_detected within 16 slots" },
            { expect = "node-2 reports duplicate_detected within 4 slots" },
        ]
        rules.end = ["the cluster recovers"]"#;
    let (outcome, report, _) = chaos::play(&scenario.parse().expect("a scenario"));
    assert_eq!(report.broken, None);
    assert!(outcome.recovered_in.is_some(), "{outcome:?}");
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn an_even_split_over_a_duplicate_block_is_a_halt_with_a_reason() {
    let scenario = r#"
        step = [{ at = "slot 8", do = "equivocate 0 --to 1,2" }, { after = "60 slots", do = "heal" }]
        rules.end = ["the cluster recovers"]"#;
    let outcome = chaos::play(&scenario.parse().expect("a scenario")).0;
    let why = outcome.violation.expect("the file allows no halt");
    assert!(
        outcome.recovered_in.is_none() && why.contains("halted") && why.contains("duplicate block"),
        "{why}"
    );
}

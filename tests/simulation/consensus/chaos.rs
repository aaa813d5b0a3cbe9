//! Safety by search: thousands of clusters in which everything goes wrong, and a judge that checks what their nodes
//! say. tools/sim/README.md describes what the search shows and what it does not.

use sundog_marks::{Mark, Marks};
use sundog_scenario::Without;
use sundog_sim::votes::{self, ByzantineStake, Violation, VotesConfig, VotesOutcome, checker::HaltCause};

/// The number of seeds within which the judge must notice a missing check.
const SOON: u64 = 20;

/// The number of seeds within which a forced split must reach each of its rare cases.
const EVENTUALLY: u64 = 400;

/// Plays a seed with the split forced, so that both versions of a duplicate block get votes.
fn outcome(seed: u64) -> VotesOutcome {
    let config = VotesConfig {
        seed,
        ..VotesConfig::default()
    };
    votes::play(&votes::split_scenario(&config)).0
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
fn after_a_torn_ledger_a_node_may_leave_its_fork_without_proof() {
    let config = |seed| VotesConfig {
        seed,
        torn_ledgers: true,
        ..VotesConfig::default()
    };
    let mut violations = (0..EVENTUALLY).filter_map(|seed| votes::run(&config(seed)).violation);
    assert!(violations.any(|violation| matches!(violation, Violation::NoSwitchProof { .. })));
}

/// The unit tests of `tower/` have the single rules. This shows that they recover a cluster together.
#[test]
fn clusters_recover_through_each_way_of_repairing_a_duplicate_block() {
    let required = [
        Mark::BlockResent,
        Mark::ReplacementTimedOut,
        Mark::WrongAncestorTraced,
        Mark::StrandedNodeInfersBlockId,
        Mark::LosingDuplicateLeft,
    ];
    let mut recovered_through = Marks::default();
    for seed in 0..EVENTUALLY {
        let (outcome, marks) = sundog_marks::collect(|| outcome(seed));
        assert_eq!(outcome.violation, None, "seed {seed}");
        if outcome.recovered_in.is_some() {
            recovered_through = recovered_through.union(marks);
        }
        if required.iter().all(|mark| recovered_through.has(*mark)) {
            return;
        }
    }
    panic!("only {:?} were hit", Vec::from_iter(recovered_through.iter()));
}

/// Agave's rules allow these; tools/sim/README.md explains why.
#[test]
fn the_invariant_checker_explains_a_halt_over_two_versions_although_no_voter_is_byzantine() {
    let is_such_a_halt = |outcome: &VotesOutcome| outcome.standstill == Some(HaltCause::Versions) && outcome.lying == 0;
    let halted = (0..EVENTUALLY).map(outcome).find(is_such_a_halt).expect("a seed halts");
    assert_eq!((halted.violation, halted.late), (None, true));
}

#[test]
fn a_seed_gives_one_history() {
    assert_eq!(outcome(5), outcome(5));
    assert_ne!(outcome(5).history, outcome(6).history);
}

//! The files of the scenario library.

use sundog_scenario::{Period, Protocol, Scenario};
use sundog_sim::{SimStage, search::Trial, votes::checker::HaltCause};

/// Plays each scenario of a set as it is written. With a protocol, plays those that name none under that one.
fn all_pass(set: &str, protocol: Option<Protocol>) -> usize {
    let mut played = 0;
    for file in std::fs::read_dir(format!(
        "{}/../tools/scenario/library/{set}",
        env!("CARGO_MANIFEST_DIR")
    ))
    .expect(set)
    {
        let path = file.expect("a file").path();
        let mut scenario: Scenario = std::fs::read_to_string(&path)
            .expect("text")
            .parse()
            .expect("a scenario");
        match (protocol, scenario.only_under()) {
            (Some(_), Some(_)) => continue,
            (Some(_), None) => scenario.rules.protocol = protocol,
            (None, _) => {}
        }

        let report = SimStage::new(&scenario).play(&scenario, &|_, _| {}, Period::Scenario);
        assert_eq!(report.broken, None, "sundog scenario run {}", path.display());
        assert_eq!(
            report.has_allowed_halt(),
            scenario.rules.allow_halt,
            "whether {} halts",
            path.display()
        );
        played += 1;
    }
    played
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn the_scenarios_that_name_no_protocol_also_pass_under_alpenglow() {
    let played = ["agave", "apps", "faults", "outages"].map(|set| all_pass(set, Some(Protocol::Alpenglow)));
    assert!(played.iter().sum::<usize>() >= 29, "{played:?}");
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn the_cluster_tests_of_agave_pass() {
    all_pass("agave", None);
}

#[test]
fn the_app_fault_and_outage_scenarios_pass() {
    for set in ["apps", "faults", "outages"] {
        all_pass(set, None);
    }
}

#[test]
fn each_cause_of_a_halt_has_a_scenario_that_shows_it_under_any_seed() {
    for cause in [
        HaltCause::Divided,
        HaltCause::Versions,
        HaltCause::Bound,
        HaltCause::Deadlock,
    ] {
        let path = format!(
            "{}/../tools/scenario/library/{}.toml",
            env!("CARGO_MANIFEST_DIR"),
            cause.scenario()
        );
        let scenario: Scenario = std::fs::read_to_string(&path)
            .expect("text")
            .parse()
            .expect("a scenario");
        assert!(scenario.rules.allow_halt, "{path}");

        for seed in 1..=8 {
            let mut reseeded = scenario.clone();
            reseeded.sim.seed = seed;
            let trial = Trial::of(reseeded);
            assert_eq!((trial.broken, trial.halt), (None, Some(cause)), "{path}, seed {seed}");
        }
    }
}

#[test]
fn a_fixed_split_needs_a_leader_that_equivocates_and_nodes_that_exist() {
    let file = include_str!("../../../tools/scenario/library/halts/duplicate-block.toml");
    let refusal = |old: &str, new: &str| file.replace(old, new).parse::<Scenario>().unwrap_err().to_string();

    assert!(refusal("equivocate = [2]", "").contains("no leader makes a second version"));
    assert!(refusal("second-version-to = [1]", "second-version-to = [3]").contains("0 to 2"));
}

#[test]
fn a_rule_can_quote_the_text_of_an_event() {
    let events = [
        ("faults/one-way-cut", "fork_switch", "switched away from the fork"),
        (
            "faults/losing-duplicate",
            "block_dumped",
            "the cluster chose a different version",
        ),
        (
            "faults/endless-equivocation",
            "duplicate_detected",
            "detected a duplicate block",
        ),
        (
            "outages/2025-04-09-bank-hash-mismatch",
            "bank_hash_mismatch",
            "bank hash mismatch",
        ),
    ];
    for (name, code, words) in events {
        let path = format!("{}/../tools/scenario/library/{name}.toml", env!("CARGO_MANIFEST_DIR"));
        let file = std::fs::read_to_string(path).expect("text");
        let scenario: Scenario = file
            .replace(&format!("reports {code}"), &format!("says '{words}'"))
            .parse()
            .expect("a scenario");
        assert!(scenario.to_string().contains(words), "{name} waits for the event");
        assert_eq!(
            SimStage::new(&scenario)
                .play(&scenario, &|_, _| {}, Period::Scenario)
                .broken,
            None,
            "{name}"
        );
    }
}

//! Feature gates that a scenario activates, on full validators in the simulator.

use std::time::Duration;
use sundog_scenario::{Period, Report, Scenario, Stage as _};
use sundog_sim::{
    SimStage,
    stress::{self, Disruption, Plan},
};

const PROTOCOLS: [&str; 2] = ["tower", "alpenglow"];

fn play(cluster: &str, protocol: &str, steps: &str) -> (SimStage, Report) {
    let text = format!("[cluster]\nslot-ms = 400\n{cluster}\n[rules]\nprotocol = '{protocol}'\n{steps}");
    let scenario: Scenario = text.parse().expect("a scenario");
    let mut stage = SimStage::new(&scenario);
    let report = stage.play(&scenario, &|_, _| {}, Period::Scenario);
    (stage, report)
}

/// The time that the next 40 blocks take.
fn time_of_blocks(stage: &mut SimStage) -> Duration {
    let (began, first) = (stage.now(), stage.height(0).expect("node-0 runs"));
    while stage.height(0) < Some(first + 40) {
        stage.wait(Duration::from_millis(50)).expect("no invariant is violated");
    }
    stage.now() - began
}

#[test]
fn slots_shorten_on_every_node_through_a_partition_a_restart_and_a_late_join() {
    let steps = "
        [[step]]
        do = 'partition 2'
        for = '12 slots'
        [[step]]
        do = 'activate-feature reduce_slot_time_to_200ms'
        expect = 'feature reduce_slot_time_to_200ms is pending on node-1'
        [[step]]
        do = 'activate-feature reduce_slot_time_to_200ms --travel'
        expect = 'feature reduce_slot_time_to_200ms is active on node-2'
        [[step]]
        after = '40 slots'
        do = 'restart 1'
        [[step]]
        do = 'add'
        expect = 'a new block is finalized'";
    for protocol in PROTOCOLS {
        let (mut stage, report) = play("", protocol, steps);
        assert_eq!(report.broken, None, "{protocol}");
        let taken = time_of_blocks(&mut stage).as_millis();
        let usual = time_of_blocks(&mut play("", protocol, "[[step]]\nat = 'slot 8'").0).as_millis();
        assert!(
            (47..=53).contains(&(100 * taken / usual)),
            "{protocol}: 40 blocks took {taken} ms, and {usual} before"
        );
    }
}

#[test]
fn a_pending_gate_activates_in_the_first_slot_of_the_next_epoch() {
    let steps = "[[step]]\ndo = 'activate-feature set_lamports_per_byte_to_696 --wait'";
    for protocol in PROTOCOLS {
        let (stage, report) = play("slots-per-epoch = 32", protocol, steps);
        assert_eq!(report.broken, None, "{protocol}");
        let effect = report
            .log
            .iter()
            .find(|(_, line)| line.ends_with("is in effect"))
            .expect("it is logged");
        assert!((32..36).contains(&effect.0), "{protocol}: {effect:?}");
        for host in &stage.world.hosts {
            assert_eq!(
                host.observed.view.as_ref().expect("it runs").confirmed.rent_minimum(0),
                128 * 696,
                "{protocol}"
            );
        }
    }
}

#[test]
fn all_gates_that_a_new_chain_lacks_activate_together_and_the_cluster_goes_on() {
    let names = stress::requestable_gates();
    let requests = String::from_iter(
        names
            .iter()
            .map(|name| format!("[[step]]\ndo = 'activate-feature {name}'\n")),
    );
    let checks = String::from_iter(
        names
            .iter()
            .map(|name| format!("[[step]]\nexpect = 'feature {name} is active'\n")),
    );
    let ending = "[[step]]\nat = 'slot 80'\ndo = 'restart 1'\n[[step]]\ndo = 'send last'\nexpect = 'last is finalized on node-1'";
    for protocol in PROTOCOLS {
        let (_, report) = play("slots-per-epoch = 32", protocol, &format!("{requests}{checks}{ending}"));
        assert_eq!(report.broken, None, "{protocol}");
    }
}

/// Requests a gate on a chain with the lowest rent, and runs for three epochs after the activation, and until the stakes
/// that were fixed then are in force.
fn outlive(name: &'static str) {
    sundog_shell::log_to_stderr("off");
    for alpenglow in [false, true] {
        let mut plan = Plan {
            alpenglow,
            slots_per_epoch: 32,
            ..Plan::calm(1)
        };
        let ahead = sundog_runtime::genesis::leaders_ahead(32, Duration::from_millis(plan.slot_ms));
        plan.add(
            0,
            32 + (ahead as u32 + 32).max(3 * 32),
            Disruption::Gate { name: name.to_owned() },
        );

        let outcome = stress::run(&plan);
        assert_eq!(outcome.violations, [], "{plan}");
        assert!(outcome.paths["gate in effect"], "{plan}");
    }
}

#[test]
fn the_chain_outlives_a_gate_that_raises_the_rent() {
    outlive("set_lamports_per_byte_to_6960");
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn the_chain_outlives_each_gate_that_it_lacks() {
    for name in stress::requestable_gates() {
        outlive(name);
    }
}

#[test]
fn a_migration_to_alpenglow_fails_the_run_with_the_reason() {
    let (_, report) = play("", "tower", "[[step]]\ndo = 'activate-feature alpenglow'");
    assert!(
        report
            .broken
            .is_some_and(|broken| broken.why.contains("cannot migrate to Alpenglow"))
    );
}

#[test]
fn a_balance_rule_holds_or_says_what_the_balance_is_and_a_dead_node_proves_nothing() {
    let wallet = "4vJ9JU1bJJE96FWSJKvHsmmFADCg4gpZQff4P3bkLKi";
    let funded = format!(
        "[[step]]\nexpect = 'the balance of {wallet} is 0 SOL'\n[[step]]\ndo = 'set-account {wallet} --lamports 2500000000'\n"
    );
    let why = |rest: &str| {
        play("", "tower", &format!("{funded}{rest}"))
            .1
            .broken
            .map(|broken| broken.why)
    };

    assert_eq!(
        why(&format!(
            "expect = 'the balance of {wallet} is at least 2.5 SOL on node-2 within 20 slots'"
        )),
        None
    );
    let wrong = why(&format!(
        "expect = 'balance of {wallet} is 3 SOL on node-1 within 20 slots'"
    ));
    assert_eq!(wrong.as_deref(), Some("it is 2.5 SOL on node-1"));
    let dead = why(&format!(
        "[[step]]\ndo = 'kill 2'\nexpect = 'the balance of {wallet} is 0 SOL on node-2 within 5 slots'"
    ));
    assert_eq!(
        dead.as_deref(),
        Some("it was never checked: the node to query does not respond")
    );
}

#[test]
fn the_simulator_refuses_to_run_a_command() {
    let command = play("", "tower", "[[step]]\ndo = 'run app'")
        .1
        .broken
        .expect("it is refused");
    assert_eq!(command.why, "the simulator cannot run your command; use a localnet");
}

#[test]
fn the_simulator_refuses_settings_of_single_nodes() {
    let settings = play(
        "[cluster.settings.node-1]\nworkers = 1",
        "tower",
        "[[step]]\nat = 'slot 5'",
    )
    .1
    .broken;
    assert!(settings.is_some_and(|broken| broken.why.contains("cannot give settings to single nodes")));
}

//! After any fault and `heal`, the default cluster recovers, or its diagnosis names commands that bring it back.

use crate::support::{identity, sample};
use std::time::Duration;
use sundog_faults::{FaultCommand, Network, Order};
use sundog_reports::telemetry::{Cause, Condition, Diagnosis, Glance};
use sundog_scenario::{Period, Scenario, Stage as _};
use sundog_sim::{SimStage, World};
use sundog_types::ConsensusKind;

/// Every fault command. N is the node, and P are its peers.
const FAULTS: &str = "partition N|link N all --block|link N all --one-way --block|link N all --loss 60|kill N|stop N|\
    pause N|equivocate N|equivocate N --to P|spoil N|spoil N hash|spoil N ticks|spoil N erasure|skip N|withhold N|\
    withhold N votes|flood --from N --rate 20|skew N +60000|slow-disk N 2000|full-disk N|lag N 40|hang-up N|\
    truncate N 90|diverge N|forge N|downgrade N|stop N; corrupt N|stop N; foreign N|stop N; lose N tower|\
    stop N; lose N votes|stop N; lose N ledger|slow-cpu N 1000";

const ALPENGLOW: &str = "[rules]\nprotocol = 'alpenglow'";

struct Operator {
    stage: SimStage,
    glance: Glance,
}

fn verb(command: &str) -> FaultCommand {
    command
        .trim_start_matches("sundog localnet ")
        .parse::<Order>()
        .expect(command)
        .verb
}

impl Operator {
    fn at_genesis(cluster: &str) -> Self {
        let scenario: Scenario = format!("title = 'a'\nslots = 1\n[cluster]\n{cluster}")
            .parse()
            .expect("a scenario");
        Self {
            stage: SimStage::new(&scenario),
            glance: Glance::default(),
        }
    }

    fn new(cluster: &str) -> Self {
        let mut operator = Self::at_genesis(cluster);
        assert_eq!(operator.wait(12).to_string(), "the cluster is healthy");
        operator
    }

    fn wait(&mut self, slots: u32) -> Diagnosis {
        for _ in 0..slots {
            self.glance.take(
                self.stage
                    .wait(self.stage.world.config.slot)
                    .expect("no invariant breaks"),
            );
        }
        self.glance.diagnosis()
    }

    fn run(&mut self, commands: &str) {
        commands
            .split("; ")
            .for_each(|command| self.stage.act(&verb(command)).expect(command));
    }

    /// Follows the advice until the cluster is healthy and every node has a new root. Returns the advice.
    fn recover(&mut self, case: &str) -> Vec<Diagnosis> {
        let root = self.stage.world.rooted_everywhere();
        let mut followed: Vec<Diagnosis> = Vec::new();
        for _ in 0..120 {
            let diagnosis = self.wait(8);
            if diagnosis.state == Condition::Healthy && self.stage.world.rooted_everywhere() > root {
                return followed;
            }
            if !diagnosis.fix.is_empty() {
                assert!(
                    followed.iter().all(|old| old.fix != diagnosis.fix),
                    "{case}: no cure: {diagnosis:#}"
                );
                self.run(&diagnosis.fix.join("; "));
                followed.push(diagnosis);
            }
        }
        panic!("{case}: after {followed:?}, {:#}", self.glance.diagnosis());
    }
}

fn every_fault_ends(node: &str, peers: &str) {
    for fault in FAULTS.replace('N', node).replace('P', peers).split('|') {
        let mut operator = Operator::new("");
        operator.run(fault);
        assert_ne!(operator.wait(48).state, Condition::Healthy, "{fault}");
        operator.run("heal");
        if let Some(halt) = operator
            .recover(fault)
            .iter()
            .find(|step| step.fix.concat().contains("--hard-fork"))
        {
            let last = verb(fault.rsplit("; ").next().expect("a command"));
            let warning = Network::default().halt_risk(&last, &[(1_000, true), (600, true), (400, true)]);
            assert!(warning.is_some(), "{fault} had no warning, and {halt:#}");
        }
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn the_cluster_recovers_from_every_fault_of_node_0() {
    every_fault_ends("0", "1,2");
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn the_cluster_recovers_from_every_fault_of_node_1() {
    every_fault_ends("1", "0,2");
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn the_cluster_recovers_from_every_fault_of_node_2() {
    every_fault_ends("2", "0,1");
}

#[test]
fn a_halt_is_diagnosed_with_its_root_cause() {
    for (fault, cause) in [
        ("kill 0", Cause::StakeOffline),
        ("partition 0", Cause::Partition),
        ("equivocate 0 --to 1,2", Cause::DuplicateBlock),
        ("spoil 0", Cause::InvalidBlock),
        ("diverge 0", Cause::BankHashMismatch),
        ("stop 0; lose 0 tower; restart 0", Cause::LostTower),
    ] {
        let mut operator = Operator::new("");
        operator.run(fault);
        let halt = operator.wait(80);
        assert_eq!(
            (halt.state, halt.causes[0].cause),
            (Condition::Halted, cause),
            "{fault}: {halt:#}"
        );
    }
}

#[test]
fn a_healed_partition_waits_for_a_lockout_and_needs_no_command() {
    let mut operator = Operator::new("");
    operator.run("partition 0");
    operator.wait(60);
    operator.run("heal");
    assert!((0..40).any(|_| operator.wait(1).has(Cause::Lockout)));
    assert_eq!(operator.recover("partition"), []);
}

#[test]
fn an_outage_that_outlasts_a_short_leader_schedule_needs_no_hard_fork() {
    for (cluster, fault) in [
        (String::new(), "kill 1; kill 2"),
        // Node 1 replays every block, and never votes.
        (String::new(), "stop 1; lose 1 tower; restart 1; kill 2"),
        (String::new(), "withhold 1 votes; kill 2"),
        (format!("nodes = 1\n{ALPENGLOW}"), "skip 0"),
    ] {
        let mut operator = Operator::new(&format!("slots-per-epoch = 32\n{cluster}"));
        operator.run(fault);
        assert_eq!(operator.wait(400).state, Condition::Halted);
        let fixes = Vec::from_iter(operator.recover(fault).into_iter().flat_map(|diagnosis| diagnosis.fix));
        assert!(!fixes.concat().contains("--hard-fork"), "{fault}: {fixes:?}");
    }
}

/// The timeouts grow as the schedule runs out, so this takes hours of virtual time.
#[test]
fn an_alpenglow_cluster_that_skipped_all_known_leaders_needs_a_hard_fork() {
    let mut operator = Operator::new(&format!("nodes = 1\nslots-per-epoch = 32\n{ALPENGLOW}"));
    operator.run("skip 0");
    assert!(
        (0..100).any(|_| operator.wait(500).has(Cause::NoLeaderSchedule)),
        "{:#}",
        operator.glance.diagnosis()
    );
    operator.run("heal");
    let halt = operator.wait(4);
    assert_eq!(
        (halt.state, halt.causes[0].cause),
        (Condition::Halted, Cause::NoLeaderSchedule),
        "{halt:#}"
    );
    assert_eq!(halt.fix, ["sundog localnet restart --hard-fork"]);
    assert_eq!(operator.recover("no leaders").len(), 1);
}

#[test]
fn under_alpenglow_stake_that_runs_is_never_called_offline() {
    for (fault, cause) in [
        ("partition 0", Cause::Partition),
        ("link 0 all --block", Cause::Partition),
        ("withhold 0 votes", Cause::InjectedFault),
        ("kill 0", Cause::StakeOffline),
    ] {
        let mut operator = Operator::new(ALPENGLOW);
        operator.run(fault);
        let halt = operator.wait(160);
        assert_eq!(
            (halt.state, halt.causes[0].cause),
            (Condition::Halted, cause),
            "{fault}: {halt:#}"
        );
        let destake = (cause == Cause::StakeOffline).then_some("sundog localnet restart --hard-fork --destake");
        assert_eq!(halt.fix_if_gone.as_deref(), destake, "{fault}");
        if cause != Cause::StakeOffline {
            assert!(!halt.has(Cause::StakeOffline), "{fault}: {halt:#}");
            operator.run("heal");
            assert!(
                (0..40).all(|_| !operator.wait(1).has(Cause::StakeOffline)),
                "{fault}, healed"
            );
        }
    }
}

#[test]
fn a_new_cluster_is_starting_until_it_is_healthy_and_names_its_protocol() {
    for (file, protocol) in [("", ConsensusKind::Tower), (ALPENGLOW, ConsensusKind::Alpenglow)] {
        let mut operator = Operator::at_genesis(file);
        let mut headlines = Vec::new();
        for _ in 0..200 {
            operator.glance.take(
                operator
                    .stage
                    .wait(Duration::from_millis(10))
                    .expect("no invariant breaks"),
            );
            headlines.push(operator.glance.diagnosis().headline());
        }
        headlines.dedup();
        assert_eq!(headlines, ["starting", "healthy"]);
        assert_eq!(operator.glance.diagnosis().protocol, Some(protocol));
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn leaders_and_voters_resume_when_the_protocol_allows_it() {
    let files = [
        include_str!("../../fixtures/scenarios/leaders-wait-behind-invalid-fork.toml"),
        include_str!("../../fixtures/scenarios/diverge-0-restart.toml"),
    ];
    for file in files {
        let mut scenario: Scenario = file.parse().expect("a scenario");
        for seed in sample(1, 0..3) {
            scenario.sim.seed = seed;
            assert_eq!(
                SimStage::new(&scenario)
                    .play(&scenario, &|_, _| {}, Period::Scenario)
                    .broken,
                None,
                "seed {seed}: {file}"
            );
        }
    }
}

/// The others abstain until node-0 votes again, and their lockouts are too short to give it a switch proof.
#[test]
fn restarting_a_node_that_diverged_in_the_first_slots_ends_the_halt() {
    let mut scenario: Scenario = include_str!("../../fixtures/scenarios/diverge-0-early-restart.toml")
        .parse()
        .expect("a scenario");
    for seed in sample(3, [52, 63, 70, 75, 94, 99]) {
        scenario.sim.seed = seed;
        assert_eq!(
            SimStage::new(&scenario)
                .play(&scenario, &|_, _| {}, Period::Scenario)
                .broken,
            None,
            "seed {seed}"
        );
    }
}

#[test]
fn a_scenario_that_halts_reports_the_cause_and_the_fix() {
    let scenario: Scenario = include_str!("../../fixtures/scenarios/two-versions-half-and-half.toml")
        .parse()
        .expect("a scenario");
    let why = SimStage::new(&scenario)
        .play(&scenario, &|_, _| {}, Period::Scenario)
        .broken
        .expect("it halts")
        .why;
    let words = [
        "the cluster is halted since slot",
        "duplicate block",
        "restart --hard-fork",
    ];
    assert!(words.iter().all(|words| why.contains(words)), "{why}");
}

#[test]
fn a_backlog_that_the_leaders_cannot_land_degrades_the_cluster_until_it_is_gone() {
    let mut operator = Operator::new("stakes = [1000]");
    let world = &mut operator.stage.world;
    world.config.transaction = world.config.slot / 4;
    let blockhash = world.hosts[0]
        .observed
        .view
        .as_ref()
        .expect("a view")
        .confirmed
        .last_blockhash();
    let faucet = World::faucet(world.config.seed);
    for lamports in 1..=240 {
        let transfer = sundog_types::payments::transfer(&faucet, &identity(world, 0), lamports, blockhash);
        assert!(world.offer(0, bincode::serialize(&transfer).expect("bytes").into(), (None, None)));
    }

    assert_eq!(operator.wait(8).state, Condition::Healthy, "a short wait is normal");
    let diagnosis = operator.wait(48);
    assert_eq!(
        (diagnosis.state, diagnosis.causes[0].cause),
        (Condition::Degraded, Cause::TransactionsWaiting)
    );
    assert_eq!(operator.recover("a backlog").len(), 0, "it clears without a command");
}

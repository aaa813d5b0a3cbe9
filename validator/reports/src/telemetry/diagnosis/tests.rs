use super::*;
use crate::{
    queries::NodeId,
    telemetry::{About, Batch, FOR_ANOTHER_NODE, Hold, Member, Note, NoteKind, State},
};
use sundog_faults::status::Network;

/// The default localnet, healthy at slot 50.
fn localnet() -> Glance {
    let member = |(node, stake): (u8, u64)| Member::new(&[node + 1; 32].into(), stake).numbered(node.into());
    let members = (0..).zip([1_000, 600, 400]).map(member).collect();
    let mut glance = Glance::default();
    glance.take(Batch {
        about: About {
            members,
            ..About::default()
        },
        ..Batch::default()
    });
    advance(&mut glance, 50, 49, None);
    glance
}

fn note(glance: &mut Glance, at: u64, node: NodeId, what: NoteKind) {
    glance.take(Batch {
        about: glance.about.clone(),
        notes: vec![Note { at, node, what }],
        ..Batch::default()
    });
}

/// All nodes reach these slots, and node 1 has this hold.
fn advance(glance: &mut Glance, clock: u64, confirmed: u64, cause: Option<Cause>) {
    for (node, member) in glance.about.members.clone().iter().enumerate() {
        let holds = Vec::from_iter(
            cause
                .filter(|_| node == 1)
                .map(|cause| Hold::new(cause, "waits".into())),
        );
        let state = State {
            clock,
            confirmed,
            finalized: confirmed - 32,
            holds,
            ..State::default()
        };
        note(glance, 0, member.id, NoteKind::State(state));
    }
}

fn with_network(network: Network) -> Glance {
    let mut glance = localnet();
    note(&mut glance, 0, NodeId::ALL, NoteKind::Network(Box::new(network)));
    glance
}

#[test]
fn a_small_node_that_is_down_degrades_the_cluster_from_that_slot_on() {
    assert_eq!(localnet().diagnosis().to_string(), "the cluster is healthy");
    let mut glance = with_network(Network {
        down: vec![2],
        ..Network::default()
    });
    advance(&mut glance, 90, 89, None);
    assert_eq!(
        glance.diagnosis().to_string(),
        "the cluster is degraded since slot 50; stake offline: node-2 is down (20 % of the stake); fix: `sundog localnet restart 2`"
    );
}

#[test]
fn a_cluster_without_a_connected_supermajority_is_halted_at_once() {
    let glance = with_network(Network {
        groups: vec![0, 0, 1],
        paused: vec![1],
        ..Network::default()
    });
    let expected = "the cluster is halted since slot 49
  stake offline: node-1 is paused (30 % of the stake)
  partition: 0,1 | 2, with at most 50 % of the stake on one side
  fix: `sundog localnet heal`, then `sundog localnet resume 1`";
    assert_eq!(format!("{:#}", glance.diagnosis()), expected);
}

#[test]
fn a_hard_fork_is_advised_only_when_waiting_cannot_help() {
    for (cause, clock, advised) in [
        (Cause::Lockout, 500, false),
        (Cause::DuplicateBlock, 82, false),
        (Cause::DuplicateBlock, 500, true),
        (Cause::NoLeaderSchedule, 82, true),
        (Cause::BankHashMismatch, 82, true),
    ] {
        let mut glance = localnet();
        advance(&mut glance, clock, 49, Some(cause));
        let diagnosis = glance.diagnosis();
        assert_eq!((diagnosis.state, diagnosis.causes[0].cause), (Condition::Halted, cause));
        assert_eq!(
            diagnosis.fix,
            Vec::from_iter(advised.then_some("sundog localnet restart --hard-fork")),
            "{cause}"
        );
    }
}

#[test]
fn a_diagnosis_says_which_nodes_its_fix_restarts() {
    let mut glance = localnet();
    advance(&mut glance, 82, 49, Some(Cause::LostTower));
    let mut json = serde_json::json!(glance.diagnosis());
    let restarted = |json: &serde_json::Value| {
        let diagnosis: Diagnosis = serde_json::from_value(json.clone()).unwrap();
        [1, 10].map(|node| diagnosis.restarts(node))
    };

    json["fix"] = serde_json::json!(["sundog localnet restart 10"]);
    assert_eq!(restarted(&json), [true, false]);
}

#[test]
fn late_confirmations_are_no_halt() {
    let mut glance = localnet();
    advance(&mut glance, 150, 50, None);
    assert_eq!(glance.diagnosis().state, Condition::Healthy);
}

#[test]
fn a_stock_node_whose_slot_stands_still_shows_a_halt() {
    let mut glance = localnet();
    glance.about.members.truncate(1);
    let state = glance.row(0).state.clone().expect("noted");
    let node = glance.about.members[0].id;
    note(&mut glance, 30_000, node, NoteKind::State(state));
    assert_eq!(glance.diagnosis().headline(), "halted since slot 49");
}

#[test]
fn a_full_diagnosis_keeps_the_root_causes() {
    let mut glance = with_network(Network {
        faults: vec![String::new(); 500],
        ..Network::default()
    });
    advance(&mut glance, 51, 50, Some(Cause::LostTower));
    let causes = glance.diagnosis().causes;
    assert_eq!(
        (causes.len(), causes[0].cause),
        (findings::FINDINGS_MAX, Cause::LostTower)
    );
}

#[test]
fn an_overloaded_machine_is_named_before_its_symptoms_and_only_if_there_are_any() {
    let mut glance = localnet();
    let event = crate::telemetry::OverloadWatch::default()
        .update(0, 70.0, 2)
        .expect("an overload");
    note(&mut glance, 0, NodeId::ALL, event);
    assert_eq!(glance.diagnosis().state, Condition::Healthy);
    advance(&mut glance, 60, 58, Some(Cause::Behind));
    let text = glance.diagnosis().to_string();
    assert!(
        text.contains("since slot 60; overloaded machine: the load average is 70 on 2 CPUs"),
        "{text}"
    );

    advance(&mut glance, 61, 59, Some(Cause::Lockout));
    let causes = Vec::from_iter(glance.diagnosis().causes.iter().map(|finding| finding.cause));
    assert_eq!(causes, [Cause::Lockout, Cause::OverloadedMachine]);
}

#[test]
fn a_node_that_starts_again_degrades_a_cluster_that_was_healthy() {
    let mut glance = localnet();
    advance(&mut glance, 51, 50, None);
    advance(&mut glance, 60, 59, Some(Cause::Starting));
    assert_eq!(glance.diagnosis().headline(), "degraded since slot 60");
}

#[test]
fn skipped_slots_degrade_a_cluster_unless_a_recent_fault_explains_them() {
    let causes = |glance: &Glance| Vec::from_iter(glance.diagnosis().causes.iter().map(|finding| finding.cause));
    let mut glance = with_network(Network {
        down: vec![2],
        ..Network::default()
    });
    advance(&mut glance, 100, 99, Some(Cause::SkippedSlots));
    assert_eq!(causes(&glance), [Cause::StakeOffline]);

    note(&mut glance, 0, NodeId::ALL, NoteKind::Network(Box::default()));
    advance(&mut glance, 110, 109, Some(Cause::SkippedSlots));
    assert_eq!(causes(&glance), []);
    advance(&mut glance, 150, 149, Some(Cause::SkippedSlots));
    assert_eq!(
        (glance.diagnosis().state, causes(&glance)),
        (Condition::Degraded, vec![Cause::SkippedSlots])
    );
}

#[test]
fn slow_slots_degrade_a_cluster_and_do_not_explain_a_halt_alone() {
    let causes = |glance: &Glance| Vec::from_iter(glance.diagnosis().causes.iter().map(|finding| finding.cause));
    let mut glance = localnet();
    advance(&mut glance, 60, 59, Some(Cause::SlowSlots));
    assert_eq!(
        glance.diagnosis().to_string(),
        "the cluster is degraded since slot 60; slow slots: node-1 waits"
    );

    advance(&mut glance, 100, 59, Some(Cause::SlowSlots));
    assert_eq!(causes(&glance), [Cause::NoProgress, Cause::SlowSlots]);
}

#[test]
fn slow_slots_are_reported_by_the_node_that_the_others_wait_for() {
    let mut glance = localnet();
    let texts = [FOR_ANOTHER_NODE, FOR_ANOTHER_NODE, "for its own work"];
    for (member, text) in glance.about.members.clone().iter().zip(texts) {
        let state = State {
            clock: 60,
            confirmed: 59,
            holds: vec![Hold::new(Cause::SlowSlots, format!("waited {text}"))],
            ..State::default()
        };
        note(&mut glance, 0, member.id, NoteKind::State(state));
    }
    assert!(
        glance
            .diagnosis()
            .to_string()
            .ends_with("slow slots: node-2 waited for its own work")
    );
}

#[test]
fn no_restart_is_advised_while_a_long_timeout_runs() {
    let mut glance = localnet();
    advance(&mut glance, 500, 49, Some(Cause::LongTimeout));
    assert_eq!(
        glance.diagnosis().to_string(),
        "the cluster is halted since slot 49; long timeout: node-1 waits; it may still recover by itself"
    );
}

#[test]
fn a_cluster_with_little_disk_space_is_not_healthy() {
    let mut diagnosis = localnet().diagnosis();
    diagnosis.add(Cause::LowDiskSpace, "900 MiB free".to_owned());
    assert_eq!(
        diagnosis.to_string(),
        "the cluster is degraded; low disk space: 900 MiB free"
    );
}

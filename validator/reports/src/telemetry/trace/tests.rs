//! Journeys from made-up reports. Those of real nodes are tested in the shell.

use super::*;
use crate::{queries::Answer, telemetry::Member};
use serde_json::{Value, json};

fn member(number: u8) -> Member {
    Member::new(&[number + 1; 32].into(), 1).numbered(number.into())
}

fn journey(reports: &[Value]) -> Journey {
    let answer = |(number, facts): (u8, &Value)| Answer {
        node: member(number).id,
        facts: facts.clone(),
    };
    Journey::new(&Vec::from_iter((0..).zip(reports).map(answer)), &[0, 1, 2].map(member))
}

#[test]
fn a_forward_that_never_arrived_is_where_a_transaction_stopped() {
    let forward = json!({"at": 5, "kind": "forwarded", "words": "forwarded it to the leader", "peer": member(1).id});
    let lost = journey(&[json!({"steps": [forward]}), json!({})]);
    assert_eq!(
        lost.summary,
        "It stopped at node-0, which forwarded it, but no leader has taken it."
    );
    assert_eq!(
        (lost.status, lost.steps[0].detail.as_str()),
        (Status::Pending, "has not arrived")
    );
    assert_eq!(lost.silent, ["node-2"]);
}

#[test]
fn a_confirmed_block_outranks_a_later_one_on_another_fork() {
    let block = |slot, fate| json!({"blocks": [{"slot": slot, "fate": fate}]});
    let forked = journey(&[block(8, "open"), block(4, "confirmed"), block(4, "open")]);
    assert_eq!((forked.status, forked.slot), (Status::Confirmed, Some(4)));
    assert!(
        forked
            .steps
            .last()
            .unwrap()
            .text
            .ends_with("slot 8, on a fork that lost")
    );
    assert_eq!(
        journey(&[block(8, "open"), block(8, "abandoned")]).summary,
        "It was rolled back with slot 8."
    );
}

#[test]
fn malformed_reports_and_senders_that_name_each_other_do_no_harm() {
    assert_eq!(journey(&[json!(7), json!({"steps": "none"})]).status, Status::Unknown);
    let from = |number| json!({"blocks": [{"turbine": {"how": "turbine", "from": member(number).identity}}]});
    assert!(
        journey(&[from(1), from(0)])
            .steps
            .iter()
            .all(|step| step.text.len() < 80)
    );
}

#[test]
fn a_later_expiry_does_not_hide_why_a_transaction_was_dropped() {
    let marks =
        json!([{"at": 1, "blame": 3, "words": "found no funds"}, {"at": 2, "blame": 2, "words": "let it expire"}]);
    let dropped = journey(&[json!({"steps": marks})]);
    assert_eq!(
        (dropped.steps.len(), dropped.summary.as_str()),
        (1, "It stopped at node-0, which found no funds.")
    );
}

#[test]
fn numbers_are_grouped_and_nouns_agree_with_them() {
    assert_eq!(
        [1, 1_002_030].map(|number| counted(number, "hash")),
        ["1 hash", "1,002,030 hashes"]
    );
}

#[test]
fn fec_sets_are_counted_from_one() {
    let block = json!({"slot": 7, "leader": member(0).id, "shred": 70, "fec_set": 64});
    assert!(
        journey(&[json!({"blocks": [block]})]).steps[1]
            .text
            .ends_with("in the block's 3rd FEC set")
    );
    assert_eq!(
        [1, 2, 4, 12, 21, 113].map(step::ordinal),
        ["1st", "2nd", "4th", "12th", "21st", "113th"]
    );
}

#[test]
fn each_fork_is_one_section_and_a_late_arrival_belongs_to_its_retry() {
    let executed = |at, slot| json!({"at": at, "kind": "executed", "slot": slot});
    let repeats = json!([{"at": 2_000, "slot": 12}, {"at": 21_000, "slot": 60}, {"at": 23_000, "slot": 64}]);
    let forward =
        json!({"at": 0, "kind": "forwarded", "words": "sent it to", "peer": member(1).id, "repeats": repeats});
    let arrival = json!({"at": 21_003, "kind": "received", "peer": member(0).id});
    let forked = journey(&[
        json!({"steps": [forward, executed(900, 8)], "blocks": [{"slot": 8, "fate": "abandoned"}]}),
        json!({"steps": [arrival, executed(21_200, 60)], "blocks": [{"slot": 60, "fate": "confirmed"}]}),
    ]);

    let sections = Vec::from_iter(forked.steps.chunk_by(|one, next| one.heading() == next.heading()));
    let [first, lost, won] = sections[..] else {
        panic!("{sections:#?}")
    };
    assert_eq!(
        (first.len(), first[0].detail.as_str()),
        (1, "did not arrive before the next attempt")
    );
    assert_eq!(lost[0].heading(), ["The fork of slot 8", "was abandoned"]);
    assert_eq!(won[0].heading(), ["The fork of slot 60", "won"]);
    assert_eq!(
        [&won[0].text, &won[0].detail],
        ["node-0 sent it to node-1 for slot 60, as retry 2", "arrived (+3 ms)"]
    );
    assert!(forked.steps.iter().filter_map(|step| step.at).is_sorted());
}

#[test]
fn a_node_that_rejected_a_block_is_not_waited_for() {
    let spoiled = journey(&[json!({"blocks": [{"slot": 8}]}), json!({"dead_slots": [8]})]);
    assert_eq!(spoiled.steps[1].text, "node-1 rejected slot 8 as invalid");
    assert!(spoiled.steps.iter().all(|step| step.tone != Tone::Waiting));
}

#[test]
fn a_transaction_whose_block_is_gone_is_not_pending() {
    let gone = journey(&[json!({"steps": [{"kind": "submitted"}]}), json!({"is_purged": true})]);
    assert_eq!((gone.status, gone.steps.len()), (Status::Unknown, 0));
}

#[test]
fn a_queued_transaction_waits_for_the_reason_of_the_node_that_leads_first() {
    let held = |reason, slots| json!({"steps": [{"kind": "held"}], "queue": {"waiting": 40, "reason": reason, "leads_in_slots": slots}});
    assert_eq!(
        journey(&[held("not_leading", 7), held("not_leading", 3)]).summary,
        "It is queued at node-1, which leads in 3 slots (40 transactions waiting)."
    );
    let behind = journey(&[held("followers_behind", 0), held("not_leading", 3)]).summary;
    assert!(
        behind.starts_with("It is queued at node-0, which is waiting for the other validators"),
        "{behind}"
    );
}

/// The kind and the summary of the outcome on a transaction's page.
fn verdict(reports: &[Value]) -> String {
    let outcome = &journey(reports).for_dashboard()[0].facts["outcome"];
    let text = |name: &str| outcome[name].as_str().unwrap();
    format!("{}: {}", text("kind"), text("summary"))
}

#[test]
fn a_retry_that_landed_is_the_outcome_whatever_the_minority_says() {
    let block = |slot, fate| json!({"blocks": [{"slot": slot, "fate": fate}]});
    let reports = [block(60, "finalized"), json!({}), block(8, "abandoned")];
    assert_eq!(verdict(&reports), "succeeded: It is in slot 60, which is finalized.");

    let page = &journey(&reports).for_dashboard()[0].facts;
    let own = [0, 1, 2].map(|node| page["nodes"][node]["outcome"]["kind"].clone());
    assert_eq!(own, ["succeeded", "unknown", "rolled-back"]);
}

#[test]
fn a_silent_node_may_have_a_transaction_that_the_others_do_not_know() {
    assert!(verdict(&[json!({}), json!({})]).contains("but node-2 may have one"));
    assert!(verdict(&[json!({}), json!({}), json!({})]).starts_with("unknown: No node has a record of it."));
}

#[test]
fn a_node_whose_forwards_do_not_arrive_cannot_reach_a_leader() {
    let sender = |retry_at: u64| {
        let forward = json!({"at": 5, "kind": "forwarded", "peer": member(1).id, "repeats": [{"at": retry_at}]});
        json!({"steps": [forward]})
    };
    assert_eq!(
        verdict(&[sender(2_005), json!({})]),
        "stuck: It stopped at node-0, which cannot reach a leader: none of its forwards has arrived."
    );

    let received = json!({"steps": [{"at": 9, "kind": "received", "peer": member(0).id}]});
    let just_sent = vec![sender(400), json!({})];
    let leader_is_silent = vec![sender(2_005)];
    for reports in [just_sent, leader_is_silent, vec![sender(2_005), received]] {
        assert!(verdict(&reports).starts_with("pending"), "{reports:?}");
    }
}

#[test]
fn a_rejection_is_the_outcome_unless_a_later_step_or_a_better_reason_outweighs_it() {
    let rejected = |is_expiry| json!({"rejection": {"at": 5, "why": "no table", "is_expiry": is_expiry}});
    let step = |at, blame| json!({"steps": [{"at": at, "blame": blame, "words": "found no funds"}]});
    assert_eq!(
        verdict(&[rejected(false), step(1, 3)]),
        "rejected: node-0 rejected it (no table), so it was not forwarded and paid no fee."
    );
    assert!(verdict(&[rejected(false), step(9, 0)]).starts_with("pending"));
    assert!(verdict(&[rejected(true), step(1, 3)]).starts_with("dropped"));
}

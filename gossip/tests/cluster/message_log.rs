//! The log of messages agrees with the counters, and changes nothing.

use super::{World, address, behaviour::vote, identity};
use std::time::Duration;
use sundog_gossip::{
    CrdsData, CrdsValue, Input, check,
    machine::message_log::{Body, LoggedValue},
    wire::Protocol,
};
use sundog_types::sign::Verifier;

/// Six nodes, one of which votes often enough for the others to prune its relayers.
fn voting_world(is_logged: bool) -> World {
    let mut world = World::with_nodes(1, 6, 0);
    for node in &mut world.nodes {
        node.gossip.set_message_log(is_logged);
    }
    assert!(world.run_until(Duration::from_secs(30), World::complete));
    for slot in 1..=30 {
        world.tell(0, vote(0, slot));
        world.run(Duration::from_millis(410));
    }
    world
}

#[test]
fn logging_changes_no_datagram() {
    let (logged, unlogged) = (voting_world(true), voting_world(false));
    assert_eq!(logged.trace(), unlogged.trace());
    assert_eq!(unlogged.nodes[1].gossip.message_log().pushes.total(), 0);
}

#[test]
fn the_log_has_every_pull_and_prune_and_calls_each_vote_new_once() {
    let world = voting_world(true);
    let sent: u64 = world
        .nodes
        .iter()
        .map(|node| node.gossip.metrics().prune_messages_sent)
        .sum();
    let logged: u64 = world
        .nodes
        .iter()
        .map(|node| node.gossip.message_log().prunes.total())
        .sum();
    assert!(sent > 0);
    assert_eq!(logged, sent);

    for node in &world.nodes[1..] {
        let log = node.gossip.message_log();
        assert_eq!(log.pull_requests.total(), node.gossip.metrics().pull_requests_answered);

        let mut received: Vec<LoggedValue> = Vec::new();
        for message in log.pushes.messages().chain(log.pull_responses.messages()) {
            if let Body::Push(values) | Body::PullResponse(values) = &message.body {
                received.extend(values.iter().filter(|value| value.slot == Some(5)));
            }
        }
        assert!(received.len() > 1 && received.iter().all(|value| value.origin == world.nodes[0].me));
        assert_eq!(received.iter().filter(|value| value.outcome.is_ok()).count(), 1);
    }
}

#[test]
fn a_sender_is_named_only_at_its_verified_address() {
    let mut world = voting_world(true);
    let sender = world.nodes[2].me;
    let value = CrdsValue::sign(
        CrdsData::ContactInfo(Box::new(
            world.nodes[2].gossip.table().contact(&sender).unwrap().clone(),
        )),
        &identity(2),
    );

    for (from, expected) in [(address(2), Some(sender)), (address(3), None)] {
        for carrier in [Protocol::PushMessage, Protocol::PullResponse] {
            let packet = check(
                &carrier(sender, vec![value.clone()]).encode(),
                &Verifier::without_memory(),
            )
            .unwrap();
            world.tell(1, Input::Packet { from, packet });
        }
        let log = world.nodes[1].gossip.message_log();
        for history in [&log.pushes, &log.pull_responses] {
            assert_eq!(history.messages().next().unwrap().sender, expected);
        }
    }
}

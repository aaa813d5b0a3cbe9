//! Clocks that were wrong and are corrected, and nodes that are late although their clocks are right.

use crate::support::{finalized, holds, identity, run_for, run_to_root, three};
use std::time::Duration;
use sundog_sim::World;

/// How long ago a node last received a message that another node signed itself.
fn silent_for(world: &World, at: usize, of: usize) -> Option<Duration> {
    let view = world.hosts[at].observed.view.as_ref().expect("it runs");
    let of = identity(world, of);
    view.peers
        .iter()
        .find(|peer| peer.identity == of)
        .map(|peer| world.engine.now().since(peer.last_seen))
}

#[test]
fn a_node_is_seen_again_soon_after_its_fast_clock_is_corrected() {
    let mut world = three(941);
    run_to_root(&mut world, 8);
    world.skew(2, 600_000);
    run_for(&mut world, Duration::from_secs(60));
    let unseen = |world: &World| silent_for(world, 0, 2).is_none_or(|silent| silent > Duration::from_secs(40));
    assert!(
        unseen(&world),
        "nobody takes what it says: {:?}",
        silent_for(&world, 0, 2)
    );
    assert!(
        world.hosts[2]
            .observed
            .troubles
            .iter()
            .any(|said| said.contains("ahead of")),
        "{:?}",
        world.hosts[2].observed.troubles
    );
    world.skew(2, 0);
    run_for(&mut world, Duration::from_secs(10));
    for at in [0, 1] {
        let silent = silent_for(&world, at, 2).expect("it is listed");
        assert!(
            silent < Duration::from_secs(10),
            "node {at} last heard of it {silent:?} ago"
        );
    }
    assert!(
        world.hosts[2]
            .observed
            .troubles
            .iter()
            .any(|said| said.contains("set back")),
        "{:?}",
        world.hosts[2].observed.troubles
    );
    let target = finalized(&world, 0) + 40;
    run_to_root(&mut world, target);
    holds(&world);
}

#[test]
fn a_node_restarted_with_an_earlier_clock_does_not_yield_to_its_last_run() {
    let mut world = three(943);
    run_to_root(&mut world, 8);
    for skew_ms in [10_000, 0] {
        world.kill(2);
        world.skew(2, skew_ms);
        world.start(2);
        run_for(&mut world, Duration::from_secs(3));
    }
    let target = finalized(&world, 0) + 40;
    run_to_root(&mut world, target);
    assert!(world.hosts[2].node.is_some());
    holds(&world);
}

#[test]
fn a_node_that_was_halted_is_late_and_its_clock_is_not_blamed() {
    let mut world = three(942);
    run_to_root(&mut world, 8);
    world.pause(2);
    run_for(&mut world, Duration::from_secs(60));
    world.resume(2);
    let target = finalized(&world, 0) + 80;
    run_to_root(&mut world, target);
    for host in &world.hosts {
        assert!(
            host.observed.troubles.iter().all(|said| !said.contains("NTP")),
            "{:?}",
            host.observed.troubles
        );
    }
    holds(&world);
}

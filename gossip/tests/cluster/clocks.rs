//! Clocks that are corrected, and machines that are late though their clocks are right.

use super::{
    World,
    publish::{SOL, cluster, complete, held, told, vote},
};
use std::{collections::BTreeSet, time::Duration};
use sundog_gossip::{HealthWarning, HealthWarningKind, Input, wire::value::Kind};
use sundog_types::{Slot, sign::Sign as _};

const AHEAD_MS: i64 = 600_000;

const fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn warnings(world: &World, number: usize) -> BTreeSet<&'static str> {
    world.nodes[number]
        .warnings
        .iter()
        .map(|warning| warning.kind().name())
        .collect()
}

/// How old a node's contact info is at another node, in milliseconds by that other node's clock.
fn heard_before_ms(world: &World, at: usize, of: usize) -> i64 {
    let of = super::identity(of).identity();
    let contact = world.nodes[at].gossip.table().contact(&of).expect("it is listed");
    world.now.unix_ms as i64 + world.nodes[at].skew_ms - contact.wallclock as i64
}

/// Node 1 votes for these slots, reports them as complete, and publishes its lowest slot.
fn speak(world: &mut World, slots: std::ops::Range<u64>) {
    world.tell(1, Input::Lowest(Slot::new(slots.start)));
    for slot in slots {
        world.tell(1, vote(1, slot));
        complete(world, 1, [slot]);
        world.run(Duration::from_millis(400));
    }
}

#[test]
fn a_node_whose_clock_was_ten_minutes_ahead_is_heard_again_within_seconds_of_its_correction() {
    let mut world = cluster(11, &[SOL, SOL, SOL], 0);
    speak(&mut world, 101..120);
    world.nodes[1].skew_ms = AHEAD_MS;
    speak(&mut world, 120..200);
    assert!(heard_before_ms(&world, 0, 1) > 25_000, "nobody takes what it says");
    assert_eq!(warnings(&world, 1), BTreeSet::from(["clock"]));
    world.nodes[1].skew_ms = 0;
    world.run(seconds(2));
    speak(&mut world, 200..205);
    world.run(seconds(2));
    for at in [0, 2] {
        assert!(
            (0..10_000).contains(&heard_before_ms(&world, at, 1)),
            "node {at}: {}",
            heard_before_ms(&world, at, 1)
        );
        let slots = told(&world, at, 1);
        assert!(
            (120..205).all(|slot| slots.contains(&slot)),
            "node {at}: what it said meanwhile, too: {slots:?}"
        );
        assert_eq!(
            held(&world, at, 1, Kind::LowestSlot),
            held(&world, 1, 1, Kind::LowestSlot)
        );
        assert_eq!(warnings(&world, at), BTreeSet::new());
    }
    assert_eq!(warnings(&world, 1), BTreeSet::from(["clock", "clock_set_back"]));
    let said = world.nodes[1].warnings.last().expect("two").to_string();
    assert!(
        said.contains("set back by 59") && said.contains("republishing"),
        "{said}"
    );
    assert!(world.nodes.iter().all(|node| node.other_instances == 0));
    world.run(seconds(60));
    assert!((0..10_000).contains(&heard_before_ms(&world, 0, 1)), "and it stays so");
}

/// Nodes on one machine share the wrong clock, so all of them remember values stamped with it. The same goes for nodes
/// of Agave, which keep the greater outset of contact infos and the later wallclock of other values.
#[test]
fn nodes_that_remember_what_was_said_with_the_wrong_clock_take_what_is_said_with_the_right_one() {
    let mut world = cluster(12, &[SOL, SOL, SOL], 0);
    let set = |world: &mut World, ms| world.nodes.iter_mut().for_each(|node| node.skew_ms = ms);
    set(&mut world, AHEAD_MS);
    speak(&mut world, 101..130);
    let places = |world: &World, kind| held(world, 0, 1, kind).into_keys().collect::<BTreeSet<_>>();
    let outset = |world: &World| {
        world.nodes[0]
            .gossip
            .table()
            .contact(&world.nodes[1].me)
            .expect("listed")
            .outset
    };
    let before = [Kind::Vote, Kind::EpochSlots].map(|kind| places(&world, kind));
    let started = outset(&world);
    set(&mut world, 0);
    world.run(seconds(2));
    speak(&mut world, 130..134);
    world.run(seconds(2));
    assert!(outset(&world) > started);
    assert!((0..10_000).contains(&heard_before_ms(&world, 0, 1)));
    let after = [Kind::Vote, Kind::EpochSlots].map(|kind| places(&world, kind));
    let new = |kind: usize| after[kind].difference(&before[kind]).count();
    assert_eq!(
        (new(0), new(1)),
        (4, 1),
        "four votes, and the slots since, are where nothing was: {after:?}"
    );
    assert!(told(&world, 0, 1).ends_with(&[130, 131, 132, 133]));
    for node in 0..3 {
        assert_eq!(
            warnings(&world, node),
            BTreeSet::from(["clock_set_back"]),
            "node {node}"
        );
    }
}

#[test]
fn a_node_that_hears_everything_late_is_told_that_and_not_to_mend_its_clock() {
    let mut world = cluster(13, &[SOL, SOL, SOL], 0);
    world.nodes[2].late_by = seconds(25);
    world.run(seconds(90));
    assert_eq!(warnings(&world, 2), BTreeSet::from(["late"]));
    let Some(HealthWarning::Late { by }) = world.nodes[2].warnings.first().copied() else {
        panic!("it is late")
    };
    assert!((seconds(25)..seconds(27)).contains(&by), "{by:?}");
    assert!(!world.nodes[2].warnings[0].to_string().contains("NTP"));
    world.nodes[2].late_by = Duration::ZERO;
    world.run(seconds(60));
    let told = world.nodes[2].warnings.len();
    world.run(seconds(100));
    assert_eq!(world.nodes[2].warnings.len(), told, "it is late no more");
    world.nodes[2].skew_ms = 25_000;
    world.run(seconds(60));
    assert_eq!(
        world.nodes[2].warnings.last().map(HealthWarning::kind),
        Some(HealthWarningKind::Clock),
        "now it is the clock"
    );
}

#[test]
fn a_node_that_was_halted_is_not_told_to_mend_its_clock() {
    let mut world = cluster(14, &[SOL, SOL, SOL], 0);
    world.halt(2, seconds(40));
    world.run(seconds(100));
    assert!(
        warnings(&world, 2).is_subset(&BTreeSet::from(["late"])),
        "{:?}",
        world.nodes[2].warnings
    );
}

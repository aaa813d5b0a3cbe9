//! The copies of shreds that go to receivers outside the cluster.

use super::{FOUR, config, slot, world::World};
use bytes::Bytes;
use std::{collections::BTreeSet, time::Duration};
use sundog_turbine::{Input, MirrorKind, Mirrors};
use sundog_types::shred::{Kind, View};

/// The world after one block of two batches, its leader, and all of its shreds.
fn after_one_block(mirrors: Mirrors, is_direct: bool) -> (World, usize, Vec<Bytes>) {
    let mut world = World::new(1, &FOUR, config());
    world.weather.shreds_lost = if is_direct { 0 } else { 10 };
    for node in &mut world.nodes {
        node.turbine.set_mirrors(mirrors);
        node.turbine.set_direct_broadcast(is_direct);
    }

    world.tip(slot(1));
    let leader = world.leader(slot(1));
    let mut shreds = Vec::new();
    for set in world.block(slot(1), slot(0), 2) {
        shreds.extend(set.data.iter().chain(&set.code).map(|shred| shred.payload().clone()));
        world.input(leader, Input::Broadcast { set });
    }
    world.run(Duration::from_secs(1));
    (world, leader, shreds)
}

#[test]
fn a_leader_copies_each_of_its_shreds_once_and_unchanged() {
    for is_direct in [false, true] {
        let own = Mirrors {
            own: true,
            retransmitted: false,
        };
        let (world, leader, shreds) = after_one_block(own, is_direct);
        for (number, node) in world.nodes.iter().enumerate() {
            let copies: Vec<&Bytes> = node.mirrored.iter().map(|(_, shred)| shred).collect();
            assert_eq!(
                copies,
                if number == leader {
                    shreds.iter().collect()
                } else {
                    Vec::new()
                }
            );
        }
    }
}

#[test]
fn a_follower_copies_each_shred_that_it_receives_or_recovers_once() {
    let id = |shred: &Bytes| {
        let view = View::read(shred).unwrap();
        (view.kind() == Kind::Data, view.index())
    };

    for is_direct in [false, true] {
        let retransmitted = Mirrors {
            own: false,
            retransmitted: true,
        };
        let (world, leader, shreds) = after_one_block(retransmitted, is_direct);
        assert_eq!(world.nodes[leader].mirrored, []);

        let copies = &world.nodes[(leader + 1) % 4].mirrored;
        let ids: BTreeSet<_> = copies.iter().map(|(_, shred)| id(shred)).collect();
        assert_eq!(ids.len(), copies.len());
        assert!(copies.iter().all(|(kind, _)| *kind == MirrorKind::Retransmitted));
        assert!(
            shreds
                .iter()
                .map(id)
                .filter(|(is_data, _)| *is_data)
                .all(|id| ids.contains(&id))
        );
    }
}

#[test]
fn without_receivers_nothing_is_copied() {
    let (world, ..) = after_one_block(Mirrors::default(), false);
    assert!(world.nodes.iter().all(|node| node.mirrored.is_empty()));
}

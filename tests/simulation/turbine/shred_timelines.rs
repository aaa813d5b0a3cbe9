//! The timelines in which nodes record how a slot's shreds arrived.

use crate::support::{holds, identity, root, run_to_root};
use std::{collections::BTreeSet, sync::Arc};
use sundog_ledger::{Ledger, MemoryStore};
use sundog_sim::{World, WorldConfig};
use sundog_turbine::{
    Sender,
    window::timeline::{ArrivalPath, ShredTimeline},
};
use sundog_types::Slot;

fn timeline(world: &World, host: usize, slot: Slot) -> ShredTimeline {
    let ledger = Ledger::new(Arc::<MemoryStore>::clone(&world.hosts[host].store));
    let bytes = ledger
        .timeline(slot)
        .expect("memory does not fail")
        .expect("written down once the block is complete");
    ShredTimeline::decode(&bytes).expect("it was encoded by a node")
}

#[test]
fn seven_nodes_with_a_fanout_of_two_record_three_turbine_layers() {
    let config = WorldConfig {
        seed: 31,
        stakes: vec![100; 7],
        fanout: Some(2),
        ..WorldConfig::default()
    };
    let mut world = World::new(config);
    run_to_root(&mut world, 8);
    holds(&world);
    let rooted = world.hosts[0].rooted_chain(root(&world, 0));
    for slot in rooted {
        let mut layers = BTreeSet::new();
        for host in 0..7 {
            let timeline = timeline(&world, host, slot);
            let leads = timeline.leader == identity(&world, host);
            assert!(
                timeline.complete_ms.is_some() && timeline.arrivals.len() >= 32,
                "{timeline:?}"
            );
            for arrival in &timeline.arrivals {
                assert_eq!(leads, arrival.how == ArrivalPath::Own, "node {host}: {arrival:?}");
                if let ArrivalPath::Turbine { layer, from } = arrival.how {
                    assert_eq!(
                        layer == 0,
                        from == Sender::Peer(timeline.leader),
                        "the leader sends to the root"
                    );
                    layers.insert(layer);
                }
            }
        }
        assert_eq!(layers, BTreeSet::from([0, 1, 2]), "slot {slot}");
    }
}

use crate::{
    Effect, Event,
    consensus::{
        Consensus as Running,
        ports::Input as Consensus,
        tower::{TowerBft, input::Input as Tower},
    },
    replay::Input as Replay,
    test_harness::{TestHarness, feed_tower, id_of},
};
use solana_signer::Signer as _;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use sundog_turbine::{
    Input, Status,
    repair::wire::Packet,
    sync::{self, Progress},
};
use sundog_types::{
    Hash, Machine as _, Pubkey, Slot,
    peer::{Addresses, Peer, Version},
};

fn tower(harness: &TestHarness) -> &TowerBft {
    let Running::Tower(tower) = &harness.node.consensus else {
        panic!("Tower BFT runs")
    };
    tower
}

fn mark_dead(harness: &mut TestHarness, slot: Slot) {
    harness.node.replay(Replay::Invalid {
        slot,
        why: "built on another parent".to_owned(),
    });
}

/// Offers another version of a slot as bulk sync does, and returns whether Turbine got it.
fn offer(harness: &mut TestHarness, slot: u64, parent: u64) -> bool {
    let shreds = harness.version(slot, parent, &[7; 900]);
    let slot = Slot::new(slot);
    let id = id_of(&shreds);
    harness.node.consensus(Consensus::Offered {
        from: Pubkey::default(),
        slot,
        shreds,
    });
    harness.node.turbine.block_id(slot) == Some(id)
}

const OTHER: Hash = Hash::new_from_array([9; 32]);

/// A node with a chain of blocks 1 to 6. The other validators have voted for block 3.
fn harness() -> TestHarness {
    let mut harness = TestHarness::new(&[1_000, 600, 400]);
    harness.execute(0, 1..=6);
    let hash = harness.hash(3).expect("executed");
    let id = harness.node.bank_forks().block_id(Slot::new(3));
    harness.vote(3, hash, id.expect("whole"));
    harness.events();
    harness
}

#[test]
fn a_duplicate_confirmed_version_replaces_a_block_and_its_descendants() {
    let mut harness = harness();
    harness.vote(5, OTHER, OTHER);
    let (lost, reported) = harness.events();
    assert_eq!(lost, [5, 6]);
    assert!(reported[0].contains("voted for a different version"), "{reported:?}");
    assert!(harness.hash(4).is_some() && harness.hash(5).is_none() && harness.node.turbine.is_chosen(Slot::new(5)));
    assert_eq!(
        harness.node.ledger().data_shreds(Slot::new(6)).expect("memory").len(),
        0
    );
}

#[test]
fn an_orphan_is_replaced_even_if_no_latest_vote_names_the_other_version() {
    let mut harness = harness();
    let slot = Slot::new(9);
    let shreds = harness.version(9, 8, &[1; 900]);
    harness.node.turbine(Input::Synced {
        from: Pubkey::default(),
        shreds,
    });
    harness.vote(9, OTHER, OTHER);
    assert!(tower(&harness).observed.cluster.latest.is_empty() && harness.node.turbine.block_id(slot).is_some());
    harness.node.consensus(Consensus::Maintain);
    harness.finish();
    assert!(harness.node.turbine.is_chosen(slot) && harness.node.turbine.block_id(slot).is_none());
}

/// Whether a node replaces its slot 9, whose parent it can never replay, once 60% of the stake has voted for a block on
/// another version, long after it confirmed slot 10. Half of that stake is the block's leader, whose vote has no ID.
fn replaces_stranded_block(prepare: impl FnOnce(&mut TestHarness, Slot)) -> bool {
    let mut harness = TestHarness::new(&[300, 300, 290, 110]);
    let stranded = Slot::new(9);
    let leaders = &harness.node.schedules.leaders;
    let is_led_by_voter = |slot: &Slot| {
        harness.keys[..2]
            .iter()
            .any(|(key, _)| leaders.leader(*slot) == Some(key.pubkey()))
    };
    let slot = (50..150)
        .map(Slot::new)
        .find(is_led_by_voter)
        .expect("they lead most slots");
    let leader = leaders.leader(slot);

    let child = harness.version(slot.get(), 9, &[2; 900]);
    for shreds in [harness.version(9, 8, &[1; 900]), child.clone()] {
        harness.node.turbine(Input::Synced {
            from: Pubkey::default(),
            shreds,
        });
    }
    harness.finish();
    harness.vote(10, OTHER, Hash::default());
    prepare(&mut harness, slot);

    for (identity, vote) in &harness.keys[..2] {
        let block_id = if leader == Some(identity.pubkey()) {
            Hash::default()
        } else {
            id_of(&child)
        };
        let seen = sundog_tower::Input::VoteSeen {
            vote_account: vote.pubkey(),
            slot,
            hash: OTHER,
            block_id,
        };
        feed_tower(&mut harness.node, seen);
    }
    harness.node.consensus(Consensus::Maintain);
    harness.finish();
    harness.node.turbine.is_chosen(stranded)
}

#[test]
fn a_leaders_own_vote_lets_a_stranded_node_trace_its_ancestors() {
    assert!(replaces_stranded_block(|_, _| ()));
    assert!(
        !replaces_stranded_block(|harness, slot| harness.node.tower(Tower::Duplicate(slot))),
        "it equivocated"
    );
}

#[test]
fn a_dead_block_that_mixes_two_versions_is_replaced_although_it_has_the_clusters_block_id() {
    let mut harness = harness();
    let slot = Slot::new(9);
    let ours = harness.version(9, 6, &[1; 40_000]);
    let theirs = harness.version(9, 6, &[2; 40_000]);
    let child = harness.version_on(10, 9, id_of(&theirs), &[3; 900]);
    for shreds in [&ours[..32], &theirs[32..], &child[..]] {
        harness.node.turbine(Input::Synced {
            from: Pubkey::default(),
            shreds: shreds.to_vec(),
        });
    }
    harness.finish();
    assert!(harness.node.bank_forks().is_dead(slot));
    assert_eq!(harness.node.turbine.block_id(slot), Some(id_of(&theirs)));

    harness.vote(10, OTHER, id_of(&child));
    harness.node.consensus(Consensus::Maintain);
    harness.finish();
    assert!(harness.node.turbine.is_chosen(slot) && harness.node.turbine.block_id(slot).is_none());
}

/// The slots for which the node would send repair requests now.
fn requested_repairs(harness: &mut TestHarness) -> BTreeSet<Slot> {
    let peer = Peer {
        identity: harness.keys[0].0.pubkey(),
        addresses: Addresses {
            serve_repair: Some(([127, 0, 0, 1], 9).into()),
            ..Addresses::default()
        },
        stake: 1,
        last_seen: harness.now,
        shred_version: harness.node.config.shred_version,
        version: Version::default(),
        outset_us: 0,
        lowest_slot: Slot::ZERO,
    };
    let turbine = &mut harness.node.turbine;
    let mut out = Vec::new();
    turbine.handle(harness.now, Input::Peers(Arc::new(vec![peer])), &mut out);
    turbine.handle_timeout(harness.now.after(Duration::from_secs(1)), &mut out);

    let mut slots = BTreeSet::new();
    for effect in out {
        if let sundog_turbine::Effect::SendRepair { bytes, .. } = effect
            && let Ok(Packet::Request(request, _)) = Packet::decode(&bytes)
        {
            slots.insert(request.repair_type.slot());
        }
    }
    slots
}

#[test]
fn the_dumped_parent_of_a_block_with_only_one_shred_is_repaired_too() {
    let mut harness = harness();
    let mut shreds = harness.version(7, 6, &[1; 9_000]);
    shreds.truncate(1);
    harness.node.turbine(Input::Synced {
        from: Pubkey::default(),
        shreds,
    });
    harness.finish();
    assert!(
        harness.node.bank_forks().block(Slot::new(7)).is_none(),
        "replay has seen nothing of it"
    );

    harness.vote(5, OTHER, OTHER);
    assert!(requested_repairs(&mut harness).contains(&Slot::new(6)));
}

#[test]
fn the_dumped_parent_of_a_remaining_block_is_repaired_too() {
    for has_child in [false, true] {
        let mut harness = harness();
        if has_child {
            // It is built on another version of 6, so that it is dead here.
            let shreds = harness.version(7, 6, &[1; 900]);
            harness.node.turbine(Input::Synced {
                from: Pubkey::default(),
                shreds,
            });
            harness.finish();
            mark_dead(&mut harness, Slot::new(7));
        }
        harness.vote(5, OTHER, OTHER);
        let asked = requested_repairs(&mut harness);
        assert!(asked.contains(&Slot::new(5)), "{asked:?}");
        assert_eq!(asked.contains(&Slot::new(6)), has_child, "{asked:?}");
    }
}

#[test]
fn bulk_sync_cannot_replace_a_block_that_the_cluster_voted_for() {
    let mut harness = harness();
    assert!(!offer(&mut harness, 3, 2), "the votes are signed");
    harness.finish();
    let (lost, reported) = harness.events();
    assert!(
        lost.is_empty() && reported[0].contains("from the one the cluster voted for"),
        "{reported:?}"
    );

    assert!(offer(&mut harness, 5, 4));
    harness.finish();
    let (lost, reported) = harness.events();
    assert!(
        lost == [5, 6] && reported[0].contains("replacing ours"),
        "{lost:?} {reported:?}"
    );

    harness.node.consensus(Consensus::Offered {
        from: Pubkey::default(),
        slot: Slot::ZERO,
        shreds: Vec::new(),
    });
    assert_eq!(harness.node.counters.lost_too_late, 1);
}

#[test]
fn bulk_sync_replaces_a_partial_block_even_if_repair_chose_another_version() {
    let mut harness = harness();
    let slot = Slot::new(9);
    for chosen in [false, true] {
        let partial = harness.version(9, 8, &[1; 900]);
        let offered = harness.version(9, 8, &[2; 900]);
        let synced = |shreds: &[_]| Input::Synced {
            from: Pubkey::default(),
            shreds: shreds.to_vec(),
        };
        harness.node.turbine(synced(&partial[..4]));
        assert_eq!(harness.node.turbine.slot_status(slot), Some(Status::Gathering));
        if chosen {
            harness.node.turbine(Input::Choose {
                slot,
                block_id: Some(OTHER),
                lost: None,
                fetch: false,
            });
        }
        harness.node.consensus(Consensus::Offered {
            from: Pubkey::default(),
            slot,
            shreds: offered.clone(),
        });
        assert_eq!(
            harness.node.turbine.block_id(slot),
            Some(id_of(&offered)),
            "chosen before: {chosen}"
        );
        harness.node.replay(Replay::Dump(slot));
        harness.node.turbine(Input::Forget(slot));
    }
    harness.finish();
    assert_eq!(harness.events().0, [0; 0], "nothing was executed");
}

#[test]
fn a_dead_block_that_was_voted_for_or_that_peers_agree_on_is_fetched_again() {
    let mut harness = harness();
    let slot = Slot::new(9);
    let block = harness.version(9, 8, &[1; 900]);
    for voted in [true, false] {
        harness.node.turbine(Input::Synced {
            from: Pubkey::default(),
            shreds: block.clone(),
        });
        harness.finish();
        mark_dead(&mut harness, slot);
        assert!(harness.node.bank_forks().is_dead(slot) && harness.node.turbine.slot_status(slot).is_some());
        if voted {
            harness.vote(9, OTHER, id_of(&block));
        } else {
            harness.node.tower(Tower::Ancestors(&[(slot, OTHER)]));
        }
        harness.finish();
        assert!(
            !harness.node.bank_forks().is_dead(slot) && harness.node.turbine.slot_status(slot).is_none(),
            "voted: {voted}"
        );
    }
}

#[test]
fn bulk_sync_skips_the_block_that_is_frozen_and_replaces_another_version() {
    let mut harness = TestHarness::new(&[1_000, 600, 400]);
    let same = harness.block(1, 0);
    let from = Pubkey::default();
    let slot = Slot::new(1);
    harness.execute(0, [1]);
    harness.node.route_sync(sync::Effect::Block {
        from,
        slot,
        shreds: same,
    });
    assert_eq!((harness.node.sync.applied, harness.events().0), (slot, Vec::new()));

    let other = harness.version(1, 0, &[7; 900]);
    harness.node.route_sync(sync::Effect::Block {
        from,
        slot,
        shreds: other.clone(),
    });
    assert!(
        harness.node.sync.fetched.contains_key(&slot),
        "it waits for its execution"
    );
    assert_eq!(harness.node.turbine.block_id(slot), Some(id_of(&other)));
    harness.finish();
    assert_eq!(harness.events().0, [1]);
}

#[test]
fn bulk_sync_waits_for_no_block_that_contradicts_the_votes_or_the_root() {
    let mut harness = TestHarness::new(&[1_000, 600, 400]);
    harness.execute(0, [1, 2]);
    let hash = harness.hash(1).expect("executed");
    let id = harness.node.bank_forks().block_id(Slot::new(1));
    harness.vote(1, hash, id.expect("whole"));
    for (slot, parent) in [(1, 0), (0, 0)] {
        let other = harness.version(slot.max(1), parent, &[7; 900]);
        harness.node.route_sync(sync::Effect::Block {
            from: Pubkey::default(),
            slot: Slot::new(slot),
            shreds: other,
        });
        harness.finish();
        assert!(
            !harness.node.sync.fetched.contains_key(&Slot::new(slot)),
            "nothing of {slot} is waited for"
        );
    }
    assert_eq!(harness.hash(1), Some(hash));
}

#[test]
fn catching_up_ends_when_repair_closes_the_gap_that_bulk_sync_left() {
    let mut harness = TestHarness::new(&[1_000, 600, 400]);
    let Running::Tower(tower) = &mut harness.node.consensus else {
        panic!("Tower BFT runs")
    };
    tower
        .observed
        .cluster
        .latest
        .insert(harness.keys[0].1.pubkey(), Slot::new(34));
    let progress = Progress {
        at: Slot::ZERO,
        target: Slot::new(1),
        milli_slots_per_second: 0,
        left: None,
    };
    harness.node.route_sync(sync::Effect::Progress(progress));
    harness.node.report_sync_position();
    assert_eq!(
        harness.node.sync.progress,
        Some(progress),
        "it is still 34 slots behind"
    );
    harness.execute(0, [1, 2]);
    harness.node.report_sync_position();
    harness.finish();
    assert_eq!(harness.node.sync.progress, None);
    assert!(
        harness
            .out
            .iter()
            .any(|effect| matches!(effect, Effect::Event(Event::CaughtUp { .. })))
    );
}

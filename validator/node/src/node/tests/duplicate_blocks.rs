use crate::{
    Effect, Event,
    compat::recordings::use_rules_of,
    consensus::{
        Consensus as Running,
        ports::{Input as Consensus, Step},
        tower::{TowerBft, step::TowerStep},
    },
    replay::Input as Replay,
    test_harness::{Rig, id_of},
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

fn tower(rig: &Rig) -> &TowerBft {
    let Running::Tower(tower) = &rig.node.consensus else { panic!("Tower BFT runs") };
    tower
}

fn mark_dead(rig: &mut Rig, slot: Slot) {
    rig.node.replay(Replay::Invalid { slot, why: "built on another parent".to_owned() });
}

/// Offers another version of a slot as bulk sync does, and returns whether Turbine got it.
fn offer(rig: &mut Rig, slot: u64, parent: u64) -> bool {
    let shreds = rig.version(slot, parent, &[7; 900]);
    let (slot, id) = (Slot::new(slot), id_of(&shreds));
    rig.node.consensus(Consensus::Offered { from: Pubkey::default(), slot, shreds });
    rig.node.turbine.block_id(slot) == Some(id)
}

const OTHER: Hash = Hash::new_from_array([9; 32]);

/// Blocks 1 to 6 in a line, of which the others voted for 3 and what is below.
fn rig() -> Rig {
    let mut rig = Rig::new(&[1_000, 600, 400]);
    rig.execute(0, 1..=6);
    let (hash, id) = (rig.hash(3).expect("executed"), rig.node.slots().get(Slot::new(3)).and_then(|b| b.block_id));
    rig.vote(3, hash, id.expect("whole"));
    rig.events();
    rig
}

#[test]
fn a_duplicate_confirmed_version_replaces_a_block_and_its_descendants() {
    let mut rig = rig();
    rig.vote(5, OTHER, OTHER);
    let (lost, reported) = rig.events();
    assert_eq!(lost, [5, 6]);
    assert!(reported[0].contains("voted for a different version"), "{reported:?}");
    assert!(rig.hash(4).is_some() && rig.hash(5).is_none() && rig.node.turbine.is_chosen(Slot::new(5)));
    assert_eq!(rig.node.ledger().data_shreds(Slot::new(6)).expect("memory").len(), 0);
}

#[test]
fn a_block_without_its_parent_is_replaced_even_if_no_latest_vote_names_the_other_version() {
    let (mut rig, slot) = (rig(), Slot::new(9));
    let shreds = rig.version(9, 8, &[1; 900]);
    rig.node.turbine(Input::Synced { from: Pubkey::default(), shreds });
    rig.vote(9, OTHER, OTHER);
    assert!(tower(&rig).observed.cluster.latest.is_empty() && rig.node.turbine.block_id(slot).is_some());
    rig.node.consensus(Consensus::Maintain);
    assert!(rig.node.turbine.is_chosen(slot) && rig.node.turbine.block_id(slot).is_none());
}

/// Whether a node replaces its slot 9, whose parent it can never replay, once 60% of the stake has voted for a block on
/// another version, long after it confirmed slot 10. Half of that stake is the block's leader, whose vote has no ID.
fn replaces_stranded_block(prepare: impl FnOnce(&mut Rig, Slot)) -> bool {
    let mut rig = Rig::new(&[300, 300, 290, 110]);
    let stranded = Slot::new(9);
    let leaders = &rig.node.schedules.leaders;
    let is_led_by_voter =
        |slot: &Slot| rig.keys[..2].iter().any(|(key, _)| leaders.leader(*slot) == Some(key.pubkey()));
    let slot = (50..150).map(Slot::new).find(is_led_by_voter).expect("they lead most slots");
    let leader = leaders.leader(slot);

    let child = rig.version(slot.get(), 9, &[2; 900]);
    for shreds in [rig.version(9, 8, &[1; 900]), child.clone()] {
        rig.node.turbine(Input::Synced { from: Pubkey::default(), shreds });
    }
    rig.finish();
    rig.vote(10, OTHER, Hash::default());
    prepare(&mut rig, slot);

    for (identity, vote) in &rig.keys[..2] {
        let block_id = if leader == Some(identity.pubkey()) { Hash::default() } else { id_of(&child) };
        let seen = sundog_tower::Input::VoteSeen { vote_account: vote.pubkey(), slot, hash: OTHER, block_id };
        rig.node.consensus(Consensus::Step(Step::Tower(TowerStep::Input(seen))));
    }
    rig.node.consensus(Consensus::Maintain);
    rig.node.turbine.is_chosen(stranded)
}

#[test]
fn a_leaders_own_vote_lets_a_stranded_node_trace_its_ancestors() {
    assert!(replaces_stranded_block(|_, _| ()));
    assert!(!replaces_stranded_block(|rig, slot| rig.node.consensus(Consensus::Duplicate(slot))), "it equivocated");
    assert!(!replaces_stranded_block(|rig, _| use_rules_of(&mut rig.node, 7)), "old recordings must replay");
}

/// The slots that a node would ask a peer for now.
fn asked_for(rig: &mut Rig) -> BTreeSet<Slot> {
    let peer = Peer {
        identity: rig.keys[0].0.pubkey(),
        addresses: Addresses { serve_repair: Some(([127, 0, 0, 1], 9).into()), ..Addresses::default() },
        stake: 1,
        last_seen: rig.now,
        shred_version: rig.node.config.shred_version,
        version: Version::default(),
        outset_us: 0,
        lowest_slot: Slot::ZERO,
    };
    let (turbine, mut out) = (&mut rig.node.turbine, Vec::new());
    turbine.handle(rig.now, Input::Peers(Arc::new(vec![peer])), &mut out);
    turbine.handle_timeout(rig.now.after(Duration::from_secs(1)), &mut out);
    let request = |effect| match effect {
        sundog_turbine::Effect::SendRepair { bytes, .. } => Packet::decode(&bytes).ok(),
        _ => None,
    };
    let slot = |packet| if let Packet::Request(request, _) = packet { Some(request.ask.slot()) } else { None };
    out.into_iter().filter_map(request).filter_map(slot).collect()
}

#[test]
fn the_dumped_parent_of_a_block_with_only_one_shred_is_repaired_too() {
    let mut rig = rig();
    let mut shreds = rig.version(7, 6, &[1; 9_000]);
    shreds.truncate(1);
    rig.node.turbine(Input::Synced { from: Pubkey::default(), shreds });
    rig.finish();
    assert!(rig.node.slots().block(Slot::new(7)).is_none(), "replay has seen nothing of it");

    rig.vote(5, OTHER, OTHER);
    assert!(asked_for(&mut rig).contains(&Slot::new(6)));
}

#[test]
fn the_dumped_parent_of_a_remaining_block_is_repaired_too() {
    for has_child in [false, true] {
        let mut rig = rig();
        if has_child {
            // It is built on another version of 6, so that it is dead here.
            let shreds = rig.version(7, 6, &[1; 900]);
            rig.node.turbine(Input::Synced { from: Pubkey::default(), shreds });
            rig.finish();
            mark_dead(&mut rig, Slot::new(7));
        }
        rig.vote(5, OTHER, OTHER);
        let asked = asked_for(&mut rig);
        assert!(asked.contains(&Slot::new(5)), "{asked:?}");
        assert_eq!(asked.contains(&Slot::new(6)), has_child, "{asked:?}");
    }
}

#[test]
fn bulk_sync_cannot_replace_a_block_that_the_cluster_voted_for() {
    let mut rig = rig();
    assert!(!offer(&mut rig, 3, 2), "the votes are signed");
    rig.finish();
    let (lost, reported) = rig.events();
    assert!(lost.is_empty() && reported[0].contains("from the one the cluster voted for"), "{reported:?}");
    assert!(offer(&mut rig, 5, 4));
    rig.finish();
    let (lost, reported) = rig.events();
    assert!(lost == [5, 6] && reported[0].contains("replacing ours"), "{lost:?} {reported:?}");
    rig.node.consensus(Consensus::Offered { from: Pubkey::default(), slot: Slot::ZERO, shreds: Vec::new() });
    assert_eq!(rig.node.counters.lost_too_late, 1);
}

#[test]
fn bulk_sync_replaces_a_partial_block_whichever_version_repair_was_after() {
    let (mut rig, slot) = (rig(), Slot::new(9));
    for chosen in [false, true] {
        let (here, there) = (rig.version(9, 8, &[1; 900]), rig.version(9, 8, &[2; 900]));
        let synced = |shreds: &[_]| Input::Synced { from: Pubkey::default(), shreds: shreds.to_vec() };
        rig.node.turbine(synced(&here[..4]));
        assert_eq!(rig.node.turbine.slot_status(slot), Some(Status::Gathering));
        if chosen {
            rig.node.turbine(Input::Choose { slot, block_id: Some(OTHER), lost: None, fetch: false });
        }
        rig.node.consensus(Consensus::Offered { from: Pubkey::default(), slot, shreds: there.clone() });
        assert_eq!(rig.node.turbine.block_id(slot), Some(id_of(&there)), "chosen before: {chosen}");
        rig.node.replay(Replay::Dump(slot));
        rig.node.turbine(Input::Forget(slot));
    }
    rig.finish();
    assert_eq!(rig.events().0, [0; 0], "nothing was executed");
}

#[test]
fn a_dead_block_that_was_voted_for_or_that_peers_agree_on_is_fetched_again() {
    let (mut rig, slot) = (rig(), Slot::new(9));
    let block = rig.version(9, 8, &[1; 900]);
    for voted in [true, false] {
        rig.node.turbine(Input::Synced { from: Pubkey::default(), shreds: block.clone() });
        rig.finish();
        mark_dead(&mut rig, slot);
        assert!(rig.node.slots().is_dead(slot) && rig.node.turbine.slot_status(slot).is_some());
        if voted {
            rig.vote(9, OTHER, id_of(&block));
        } else {
            rig.node.consensus(Consensus::Ancestors(&[(slot, OTHER)]));
        }
        rig.finish();
        assert!(!rig.node.slots().is_dead(slot) && rig.node.turbine.slot_status(slot).is_none(), "voted: {voted}");
    }
}

#[test]
fn bulk_sync_skips_the_block_that_is_frozen_and_replaces_another_version() {
    let mut rig = Rig::new(&[1_000, 600, 400]);
    let (same, from, slot) = (rig.block(1, 0), Pubkey::default(), Slot::new(1));
    rig.execute(0, [1]);
    rig.node.route_sync(sync::Effect::Block { from, slot, shreds: same });
    assert_eq!((rig.node.sync.applied, rig.events().0), (slot, Vec::new()));
    let other = rig.version(1, 0, &[7; 900]);
    rig.node.route_sync(sync::Effect::Block { from, slot, shreds: other.clone() });
    assert!(rig.node.sync.fetched.contains_key(&slot), "it waits for its execution");
    assert_eq!(rig.node.turbine.block_id(slot), Some(id_of(&other)));
    rig.finish();
    assert_eq!(rig.events().0, [1]);
}

#[test]
fn bulk_sync_waits_for_no_block_that_contradicts_the_votes_or_the_root() {
    let mut rig = Rig::new(&[1_000, 600, 400]);
    rig.execute(0, [1, 2]);
    let (hash, id) = (rig.hash(1).expect("executed"), rig.node.slots().get(Slot::new(1)).and_then(|b| b.block_id));
    rig.vote(1, hash, id.expect("whole"));
    for (slot, parent) in [(1, 0), (0, 0)] {
        let other = rig.version(slot.max(1), parent, &[7; 900]);
        rig.node.route_sync(sync::Effect::Block { from: Pubkey::default(), slot: Slot::new(slot), shreds: other });
        rig.finish();
        assert!(!rig.node.sync.fetched.contains_key(&Slot::new(slot)), "nothing of {slot} is waited for");
    }
    assert_eq!(rig.hash(1), Some(hash));
}

#[test]
fn catching_up_ends_when_repair_closes_the_gap_that_bulk_sync_left() {
    let mut rig = Rig::new(&[1_000, 600, 400]);
    let Running::Tower(tower) = &mut rig.node.consensus else { panic!("Tower BFT runs") };
    tower.observed.cluster.latest.insert(rig.keys[0].1.pubkey(), Slot::new(34));
    let progress = Progress { at: Slot::ZERO, target: Slot::new(1), milli_slots_per_second: 0, left: None };
    rig.node.route_sync(sync::Effect::Progress(progress));
    rig.node.report_standing();
    assert_eq!(rig.node.sync.progress, Some(progress), "it is still 34 slots behind");
    rig.execute(0, [1, 2]);
    rig.node.report_standing();
    rig.finish();
    assert_eq!(rig.node.sync.progress, None);
    assert!(rig.out.iter().any(|effect| matches!(effect, Effect::Event(Event::CaughtUp { .. }))));
}

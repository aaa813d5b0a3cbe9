//! Leaders that make conflicting blocks, withhold shreds, or make blocks that are expensive to process.

use crate::support::{
    sample,
    turbine::{Acts, SET_BYTES, SLOT, SMALL, Trial, config, datagrams, part_of, with_loss},
};
use bytes::BytesMut;
use rand::{SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    time::Duration,
};
use sundog_sim::spread::{Block, SpreadConfig, SpreadHost};
use sundog_turbine::DeadReason;
use sundog_types::Slot;

/// The leader of a slot sends `count` versions of it to disjoint groups of nodes.
fn forked(seed: u64, count: usize) -> Trial {
    let mut trial = Trial::new(SpreadConfig {
        fanout: 6,
        ..config(seed, 40)
    });
    let (leader, slot) = trial.turn_from(6);
    trial.replace(leader, Acts::idle(true));
    trial.forked.insert(slot);
    let parent = trial.lead_up_to(slot);
    let versions = (1..=count).map(|version| {
        trial.world.block(Block {
            slot,
            parent,
            sets: 4,
            version: version as u8,
        })
    });
    let versions: Vec<_> = versions.collect();
    let others = trial.others(leader);
    for set in 0..4 {
        for (version, sets) in versions.iter().enumerate() {
            let part: Vec<_> = others.iter().copied().filter(|node| node % count == version).collect();
            trial.world.hand_out(leader, &part, &datagrams(&sets[set]));
        }
        trial.pass(SLOT / 4);
    }
    trial.lead(6, 4);
    trial.finish();
    trial
}

/// Two versions.
fn versions(seed: u64) -> Trial {
    forked(seed, 2)
}

#[test]
fn every_node_detects_a_duplicate_block() {
    for seed in sample(1, [1, 2]) {
        let trial = versions(seed);
        trial.check("two versions", SMALL);
        let slot = trial.forked.first().unwrap();
        for (number, host) in trial.honest() {
            let dead = host.reports.dead.get(slot) == Some(&DeadReason::ForkedSet);
            assert!(
                dead || host.reports.complete.contains_key(slot),
                "node {number} hangs between two versions"
            );
        }
    }
}

#[test]
fn every_node_detects_three_versions_of_a_block_and_retransmits_at_most_two() {
    let trial = forked(3, 3);
    trial.check("three versions", SMALL);
    let slot = trial.forked.first().unwrap();
    let mut passed: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for copy in trial.world.copies.keys().filter(|copy| copy.shred.slot == *slot) {
        passed.entry((copy.from, copy.shred)).or_default().insert(copy.version);
    }
    let most = passed.values().map(BTreeSet::len).max();
    assert_eq!(most, Some(2));
}

/// A leader sends 38 of the 64 shreds of each set, but only 31 if `decodable` returns false. The nodes in `away` are
/// down meanwhile.
fn withheld(seed: u64, loss_percent: u32, away: Range<usize>, decodable: impl Fn(usize) -> bool) -> (Trial, Slot) {
    let mut trial = Trial::new(SpreadConfig {
        fanout: 6,
        ..with_loss(config(seed, 40), loss_percent)
    });
    let (leader, slot) = trial.turn_from(6);
    trial.replace(leader, Acts::idle(false));
    let parent = trial.lead_up_to(slot);
    away.clone().for_each(|node| trial.world.hosts[node].alive = false);
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    for (number, set) in trial
        .world
        .block(Block {
            slot,
            parent,
            sets: 4,
            version: 1,
        })
        .iter()
        .enumerate()
    {
        let mut places: Vec<usize> = (0..64).collect();
        places.shuffle(&mut rng);
        places.truncate(if decodable(number) { 38 } else { 31 });
        trial.world.publish(part_of(set, |place| places.contains(&place)));
        trial.pass(SLOT / 4);
    }
    away.for_each(|node| trial.world.hosts[node].alive = true);
    (trial, slot)
}

#[test]
fn a_partly_withheld_block_arrives_by_recovery_and_repair() {
    // The last ten nodes, all without stake, are down while the leader sends: they depend on what the others decoded.
    let (mut trial, slot) = withheld(4, 4, 30..40, |_| true);
    trial.blocks.push(slot);
    trial.lead(6, 4);
    trial.finish();
    trial.check("40% withheld, decodable", SMALL);
    for (number, host) in trial.honest() {
        let how = host.reports.complete[&slot];
        let repaired = host.turbine.metrics().repaired;
        assert!(
            how.recovered > 0 || how.repaired > 0,
            "node {number} did not get all of it"
        );
        assert!(
            number < 30 || repaired > 32,
            "node {number} was away and asked for {repaired} shreds"
        );
    }
}

#[test]
fn an_unrecoverable_block_costs_little_and_is_pruned_by_the_root() {
    let (mut trial, slot) = withheld(5, 0, 0..0, |set| set != 2);
    trial.lead(24, 4);
    trial.finish();
    let waiting = |host: &SpreadHost| host.turbine.slot_status(slot).is_some();
    assert!(
        trial
            .honest()
            .all(|(_, host)| waiting(host) && !host.reports.complete.contains_key(&slot))
    );
    trial.lead(16, 1);
    trial.finish();
    trial.check("40% withheld, not decodable", SMALL);
    for (number, host) in trial.honest() {
        assert!(
            !waiting(host) && host.reports.dead.is_empty(),
            "node {number} still waits for slot {slot}"
        );
        // A few dozen shreds are missing; each is requested less and less often.
        assert!(
            host.traffic.requests < 3_000,
            "node {number} made {} requests",
            host.traffic.requests
        );
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_block_of_ten_thousand_data_shreds_on_a_parent_300_slots_back_arrives() {
    const SETS: usize = 10_016 / 32;
    let mut trial = Trial::new(SpreadConfig {
        fanout: 6,
        ..with_loss(config(6, 20), 1)
    });
    trial.lead(3, 2);
    trial.finish();
    let parent = *trial.blocks.last().unwrap();
    let slot = parent.saturating_add(300);
    trial.begin(slot);
    for set in trial.one_batch(slot, parent, SETS) {
        trial.world.publish(set);
        trial.pass(Duration::from_millis(1));
    }
    trial.blocks.push(slot);
    trial.lead(3, 4);
    trial.finish();
    // All of it is one batch, so all of it is held until the last shred has arrived.
    trial.check("10,016 data shreds", SETS * SET_BYTES + SMALL);
    assert!(
        trial
            .honest()
            .all(|(_, host)| host.reports.complete[&slot].shreds == 10_016)
    );
}

/// The code shreds of a slot's last set are noise with a valid signature. If `withheld`, only twelve of its data shreds
/// are sent, so that every node has to decode.
fn undecodable(seed: u64, withheld: bool) -> Trial {
    let mut trial = Trial::new(SpreadConfig {
        fanout: 6,
        ..config(seed, 30)
    });
    let (leader, slot) = trial.turn_from(6);
    trial.replace(leader, Acts::idle(false));
    let parent = trial.lead_up_to(slot);
    for (number, set) in trial
        .world
        .block(Block {
            slot,
            parent,
            sets: 4,
            version: 1,
        })
        .into_iter()
        .enumerate()
    {
        let noise = |place: usize, bytes: &mut BytesMut| {
            if place >= 32 {
                bytes[200..900].fill(place as u8);
            }
        };
        let set = match number {
            3 => part_of(&trial.remake(&set, noise), |place| !withheld || place >= 20),
            _ => set,
        };
        trial.world.publish(set);
        trial.pass(SLOT / 4);
    }
    trial.lead(6, 4);
    trial.finish();
    trial
}

#[test]
fn an_undecodable_fec_set_harms_no_other_block_and_kills_no_slot() {
    let trial = undecodable(7, true);
    trial.check("does not decode", SMALL);
    for (number, host) in trial.honest() {
        assert!(host.reports.dead.is_empty(), "node {number}");
        assert_eq!(host.turbine.metrics().sets_corrupt, 1, "node {number} decodes it once");
    }
    let trial = undecodable(8, false);
    trial.check("does not decode, all data sent", SMALL);
    let tried = trial
        .honest()
        .filter(|(_, host)| host.turbine.metrics().sets_corrupt == 1 && host.reports.dead.is_empty())
        .count();
    assert!(tried > 20, "{tried} nodes decoded before all data was there");
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn runs_with_a_byzantine_leader_are_determined_by_their_seed() {
    for run in [versions, |seed| undecodable(seed, true)] {
        assert_eq!(run(90).outcome(), run(90).outcome());
    }
    assert_ne!(versions(90).outcome(), versions(91).outcome());
}

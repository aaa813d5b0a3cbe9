//! Leader windows: which leader waits for which, what a dead leader costs, and which nodes make no block in their own
//! slots.

use crate::support::{PATIENCE, clock, finalized, holds, identity, root, run_for, run_to_root, sample, three};
use solana_signer::Signer as _;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use sundog_sim::{Network, World, WorldConfig};
use sundog_turbine::Shredder;
use sundog_types::payments;
use sundog_types::{
    Hash, Pubkey, Slot,
    shred::View,
    sign::Identity,
    store::{Batch, Store as _},
};

/// Three validators with slots of a tenth of a second on a fast network, so that blocks arrive well within their slots.
fn quick(seed: u64) -> World {
    let slot = Duration::from_millis(100);
    let network = Network {
        delay_min: Duration::from_millis(2),
        delay_max: Duration::from_millis(8),
        loss_ppm: 0,
    };
    World::new(WorldConfig {
        seed,
        slot,
        network,
        ..WorldConfig::default()
    })
}

fn leader(world: &World, slot: Slot) -> Option<Pubkey> {
    let view = world
        .hosts
        .iter()
        .find_map(|host| host.node.as_ref().and(host.observed.view.as_ref()))?;
    view.leaders.leader(slot)
}

/// The number of the node that leads a slot.
fn leads(world: &World, slot: Slot) -> usize {
    let leader = leader(world, slot).expect("an epoch that is known");
    (0..world.hosts.len())
        .find(|host| identity(world, *host) == leader)
        .expect("one of the hosts")
}

/// The first slot of a node's next window that is at least `ahead` slots away, and lies between windows of other nodes.
fn next_window(world: &World, host: usize, ahead: u64) -> Slot {
    let view = world.hosts[host].observed.view.as_ref().expect("it runs");
    let from = view.clock_slot.saturating_add(ahead).get().next_multiple_of(4);
    let alone = |slot: &u64| {
        let at = |slot: u64| leads(world, Slot::new(slot)) == host;
        at(*slot) && !at(slot - 4) && !at(slot + 4)
    };
    Slot::new((from..from + 4_000).step_by(4).find(alone).expect("everybody leads"))
}

/// The node's own slots for which it has sent shreds since the world started to record.
fn own(world: &World, host: usize) -> BTreeSet<Slot> {
    let sent = world.wire.kept.iter().flatten().filter(|sent| sent.from == host);
    let slots: BTreeSet<Slot> = sent
        .map(|sent| View::read(&sent.bytes).expect("nodes send shreds").slot())
        .collect();
    slots.into_iter().filter(|slot| leads(world, *slot) == host).collect()
}

/// Runs until the newest block of any node is in this slot or a later one.
fn run_to_block(world: &mut World, slot: Slot) {
    let came = world.run_until(PATIENCE, |world| {
        let newest = |host: &sundog_sim::Host| host.observed.blocks.keys().next_back().copied();
        world
            .hosts
            .iter()
            .filter(|host| host.node.is_some())
            .any(|host| newest(host) >= Some(slot))
    });
    assert!(came, "slot {slot}: {:?}", world.outcome());
}

/// Runs until a node's clock has reached this slot.
fn run_to_slot(world: &mut World, host: usize, slot: Slot) {
    let came = world.run_until(PATIENCE, |world| {
        let node = world.hosts[host].node.as_ref().expect("it runs");
        node.clock_slot(world.engine.now()) >= slot
    });
    assert!(came, "slot {slot}: {:?}", world.outcome());
}

#[test]
fn a_dead_leader_costs_its_own_slots_and_no_others() {
    let mut world = three(801);
    run_to_root(&mut world, 8);
    world.kill(2);
    let from = world.hosts[0]
        .observed
        .view
        .as_ref()
        .expect("it runs")
        .clock_slot
        .saturating_add(8);
    let target = from.get() + 120;
    run_to_root(&mut world, target);
    let chain: BTreeSet<Slot> = world.hosts[0].rooted_chain(root(&world, 0)).into_iter().collect();
    let missing: Vec<Slot> = (from.get()..target)
        .map(Slot::new)
        .filter(|slot| !chain.contains(slot))
        .collect();
    assert!(missing.len() >= 8, "node 2 would have led some of these: {missing:?}");
    for slot in missing {
        assert_eq!(leads(&world, slot), 2, "slot {slot} is missing and its leader is alive");
    }
    holds(&world);
}

#[test]
fn a_leader_gets_two_grace_slots_only_if_it_began_its_window() {
    for seed in sample(1, [802, 803]) {
        let mut world = quick(seed);
        world.wire.kept = Some(Vec::new());
        run_to_root(&mut world, 8);
        for stops_after in [2, 0] {
            // The largest node continues after it.
            let window = next_window(&world, 2, 6);
            let next = window.saturating_add(4);
            if stops_after == 0 {
                run_to_slot(&mut world, 2, window.saturating_sub(2));
            } else {
                let last = window.saturating_add(stops_after - 1);
                let ended = world.run_until(PATIENCE, |world| world.wire.ended.contains(&last));
                assert!(ended, "slot {last} is made");
            }
            world.kill(2);
            run_to_block(&mut world, next.saturating_add(3));
            let successor = leads(&world, next);
            let begun: Vec<u64> = own(&world, successor)
                .range(next..)
                .map(|slot| slot.get() - next.get())
                .collect();
            let first = begun.first().copied();
            let expected = if stops_after == 0 { 0 } else { 2 };
            assert_eq!(
                first,
                Some(expected),
                "seed {seed}: after {stops_after} blocks of {window}: {begun:?}"
            );
            world.start(2);
            let target = next.get() + 60;
            run_to_root(&mut world, target);
        }
        holds(&world);
    }
}

#[test]
fn a_slot_of_which_shreds_are_on_disk_is_not_led_again_and_the_next_one_is() {
    let mut world = quick(804);
    run_to_root(&mut world, 8);
    let slot = next_window(&world, 1, 40);
    // The node began the slot before a crash, and its mark is lost. Only the holder of its key can have made these
    // shreds.
    world.kill(1);
    let version = world.genesis.shred_version();
    let mut shredder = Shredder::new(slot, slot.saturating_sub(1), version, Hash::default()).expect("a parent");
    let keys = Identity::new(world.hosts[1].identity.insecure_clone());
    let sets = shredder.shred(&[7; 2_000], 1, false, &keys).expect("room");
    let mut batch = Batch::default();
    sundog_ledger::put_shreds(&mut batch, &sets[0].data[..4]);
    world.hosts[1].store.commit(&batch, true).expect("memory does not fail");
    world.start(1);
    run_to_block(&mut world, slot.saturating_add(3));
    assert!(
        world.hosts[1]
            .node
            .as_ref()
            .expect("it runs")
            .clock_slot(world.engine.now())
            > slot
    );
    assert_eq!(world.wire.sets(slot), 0, "it would be a second version of slot {slot}");
    assert!(
        world.wire.ended.contains(&slot.next()),
        "the rest of the window is its own"
    );
    run_to_root(&mut world, slot.get() + 8);
    assert!(
        !world.hosts[0].observed.blocks.contains_key(&slot)
            && world.hosts[0].observed.blocks.contains_key(&slot.next())
    );
    holds(&world);
}

/// Stops node 2 for `slots` slots of the others, and restarts it with its tower or without. Returns the newest block
/// and the number of its votes at that time.
fn away(world: &mut World, (slots, keeps_tower): (u64, bool)) -> (Slot, usize) {
    world.kill(2);
    let gone_at = finalized(world, 0);
    let done = world.run_until(PATIENCE, |world| finalized(world, 0) >= gone_at + slots);
    assert!(done, "{:?}", world.outcome());
    let tip = *world.hosts[0].observed.blocks.keys().next_back().expect("it made some");
    let votes = world.hosts[2].observed.voted.len();
    world.hosts[2].tower.take_if(|_| !keeps_tower);
    world.start(2);
    (tip, votes)
}

#[test]
fn a_restarted_node_leads_only_after_catching_up_and_landing_a_vote() {
    for seed in sample(1, [805, 806]) {
        let mut world = quick(seed);
        run_to_root(&mut world, 8);
        world.wire.kept = Some(Vec::new());
        let (tip, votes) = away(&mut world, (100, true));
        let before = own(&world, 2);
        let mut first = None;
        for _ in 0..600 {
            run_for(&mut world, Duration::from_millis(50));
            first = own(&world, 2).difference(&before).next().copied();
            if first.is_some() {
                break;
            }
        }
        let first = first.unwrap_or_else(|| panic!("seed {seed}: it leads again: {:?}", world.outcome()));
        assert!(first > tip, "seed {seed}: {first} is no slot of the past");
        let node = world.hosts[2].node.as_ref().expect("it runs");
        let mut parents = node.bank_forks().chain_to(node.bank_forks().highest());
        parents.retain(|slot| *slot < first);
        let parent = *parents.last().expect("it builds on a block above its root");
        assert!(
            parent.get() + 8 > first.get() && parent > tip,
            "seed {seed}: {first} is built on {parent}"
        );
        let bank = &node.bank_forks().get(parent).expect("it is frozen").bank;
        let vote = world.hosts[2].vote.pubkey();
        let account = bank
            .vote_accounts()
            .into_iter()
            .find(|account| account.pubkey == vote)
            .expect("it is there");
        let newest = account.lockouts.last().map(|(slot, _)| Slot::new(*slot));
        let first_vote = world.hosts[2].observed.voted.get(votes).copied();
        assert!(
            first_vote.is_some() && newest >= first_vote,
            "seed {seed}: {newest:?} is on chain, not {first_vote:?}"
        );
        run_to_root(&mut world, first.get() + 40);
        holds(&world);
    }
}

#[test]
fn blocks_far_beyond_the_root_hold_only_votes_until_it_advances() {
    for seed in sample(1, 808..812) {
        payment_waits_for_the_root(seed);
    }
}

fn payment_waits_for_the_root(seed: u64) {
    let mut world = quick(seed);
    run_to_root(&mut world, 8);
    world.kill(0);
    let stands = root(&world, 1).max(root(&world, 2));
    let newest = |world: &World| {
        world.hosts[1]
            .observed
            .blocks
            .keys()
            .next_back()
            .copied()
            .unwrap_or_default()
    };
    let far = world.run_until(PATIENCE, |world| newest(world).get() > stands.get() + 404);
    assert!(far, "half of the stake makes blocks: {:?}", world.outcome());
    assert!(root(&world, 1) <= stands.saturating_add(4), "and roots none");

    let to = Pubkey::new_from_array([77; 32]);
    let bank_at = |world: &World, slot: Slot| {
        let node = world.hosts[1].node.as_ref().expect("it runs");
        Arc::clone(&node.bank_forks().get(slot).expect("it is frozen").bank)
    };
    let is_paid = |world: &World| bank_at(world, newest(world)).account(&to).is_some();
    let pay = |world: &mut World, recent: Slot| {
        let blockhash = bank_at(world, recent).last_blockhash();
        let transfer = payments::transfer(&World::faucet(seed), &to, 5_000_000, blockhash);
        let bytes: bytes::Bytes = bincode::serialize(&transfer).expect("a transaction serialises").into();
        for host in [1, 2] {
            world.submit(host, vec![bytes.clone()]);
        }
    };

    let tip = newest(&world);
    pay(&mut world, tip);
    run_to_block(&mut world, tip.saturating_add(12));
    assert!(!is_paid(&world), "seed {seed}: it waits");

    // The node that returns makes forks while it catches up, so only a rooted blockhash is sure to stay valid.
    world.start(0);
    run_to_root(&mut world, tip.get() + 12);
    let caught_up = newest(&world).get();
    run_to_root(&mut world, caught_up);
    let rooted = root(&world, 1);
    pay(&mut world, rooted);
    let paid = world.run_until(Duration::from_secs(20), is_paid);
    assert!(paid, "seed {seed}: the root moved, and it lands: {:?}", world.outcome());
    holds(&world);
}

#[test]
fn a_node_that_leads_before_it_hears_any_vote_stops_leading_if_it_never_votes() {
    for seed in sample(1, 916..920) {
        let mut world = quick(seed);
        run_to_root(&mut world, 8);
        let (tip, _) = away(&mut world, (20, false));

        // Cut off, it hears no vote, and leads once it has given up waiting for its peers.
        world.part(&[&[0, 1], &[2]]);
        let has_led = |world: &World| {
            let newest = world.hosts[2].observed.blocks.keys().next_back();
            newest.is_some_and(|slot| *slot > tip && leads(world, *slot) == 2)
        };
        assert!(world.run_until(PATIENCE, has_led), "seed {seed}: {:?}", world.outcome());

        world.heal();
        let healed_at = clock(&world);
        run_to_root(&mut world, healed_at + 8);

        world.wire.kept = Some(Vec::new());
        let window = next_window(&world, 2, 8);
        run_to_root(&mut world, window.get() + 4);
        assert_eq!(own(&world, 2), BTreeSet::new(), "seed {seed}: it skips {window}");
        holds(&world);
    }
}

#[test]
fn a_node_that_does_not_vote_makes_no_block_while_the_others_go_on() {
    let mut world = quick(808);
    run_to_root(&mut world, 8);
    // Without its tower it receives and executes everything, but refuses to vote.
    let (tip, votes) = away(&mut world, (20, false));
    world.wire.kept = Some(Vec::new());
    let target = tip.get() + 150;
    let done = world.run_until(PATIENCE, |world| finalized(world, 0) >= target);
    assert!(done, "the others go on: {:?}", world.outcome());
    let turns = (tip.get() + 40..target)
        .filter(|slot| leads(&world, Slot::new(*slot)) == 2)
        .count();
    let follows = root(&world, 2).get() + 40 > finalized(&world, 0);
    assert!(
        turns >= 4 && follows && world.hosts[2].observed.voted.len() == votes,
        "it had {turns} turns"
    );
    assert_eq!(own(&world, 2), BTreeSet::new(), "it took none of them");
    world.kill(2);
    world.hosts[2].tower_policy.vote_without = true;
    world.start(2);
    let started = finalized(&world, 0);
    for slots in [50, 100, 150] {
        run_to_root(&mut world, started + slots);
        if own(&world, 2)
            .first()
            .is_some_and(|first| *first <= world.rooted_everywhere())
        {
            break;
        }
    }
    assert!(
        world.hosts[2].observed.voted.len() > votes && !own(&world, 2).is_empty(),
        "it votes, and leads again"
    );
    holds(&world);
}

//! When a machine asks for what it lacks, and for how much at a time.

use crate::network::world::{SHRED_VERSION, SOMEBODY, World};
use bytes::Bytes;
use std::time::Duration;
use sundog_turbine::{
    DropReason, Effect, Input, Shredder, Turbine, TurbineConfig,
    config::REPAIR_BUDGET,
    repair::TICK,
    repair::wire::{Packet, RepairType, encode_shred_response},
};
use sundog_types::{Hash, Machine as _, Now, Slot};

const NODE: usize = 1;

/// Data shreds of a block that node 0 leads; one FEC set for each tick given.
fn block(world: &World, slot: Slot, ticks: &[u8]) -> Vec<Bytes> {
    let mut shredder = Shredder::new(slot, slot.previous().unwrap(), SHRED_VERSION, Hash::default()).unwrap();
    let mut shreds = Vec::new();
    for (number, tick) in ticks.iter().enumerate() {
        let last = number + 1 == ticks.len();
        let sets = shredder
            .shred(&vec![7; 20_000], *tick, last, &*world.nodes[0].identity)
            .unwrap();
        assert_eq!(sets.len(), 1);
        shreds.extend(
            sets.into_iter()
                .flat_map(|set| set.data)
                .map(|shred| shred.payload().clone()),
        );
    }
    shreds
}

fn world(seed: u8) -> (World, Slot) {
    let mut world = World::new(seed, &[1_000, 600, 400, 200], TurbineConfig::new(SHRED_VERSION));
    world.set_gates(crate::network::lax());
    let slot = world.slot_of(0, 10);
    (world, slot)
}

fn receive(world: &mut World, shreds: &[Bytes]) {
    for bytes in shreds {
        world.input(
            NODE,
            Input::Shred {
                bytes: bytes.clone(),
                from: SOMEBODY,
            },
        );
    }
}

/// What the machine asks until so long after now, and when. Nobody answers.
fn asked(world: &mut World, ms: u64) -> Vec<(u64, RepairType)> {
    let (start, end) = (world.now, world.now.after(Duration::from_millis(ms)));
    let mut asked = Vec::new();
    while let Some(due) = world.nodes[NODE]
        .turbine
        .poll_timeout()
        .filter(|due| due.mono_us < end.mono_us)
    {
        let now = start.after(Duration::from_micros(due.mono_us.saturating_sub(start.mono_us)));
        for (_, repair_type) in tick(world, now) {
            asked.push((now.since(start).as_millis() as u64, repair_type));
        }
    }
    world.now = end;
    asked
}

/// What one timeout asks, with the nonces.
fn tick(world: &mut World, now: Now) -> Vec<(u32, RepairType)> {
    let mut out = Vec::new();
    world.nodes[NODE].turbine.handle_timeout(now, &mut out);
    let request = |effect: &Effect| match effect {
        Effect::SendRepair { bytes, .. } => match Packet::decode(bytes) {
            Ok(Packet::Request(request, _)) => Some((request.nonce, request.repair_type)),
            other => panic!("{other:?}"),
        },
        _ => None,
    };
    out.iter().filter_map(request).collect()
}

#[test]
fn sleeping_through_idle_ticks_sends_the_same_requests_at_the_same_times() {
    let run = |poll: fn(&Turbine) -> Option<Now>| {
        let (mut world, slot) = world(40);
        world.input(NODE, Input::Root(slot.previous().unwrap()));
        world.tip(slot);
        let shreds = block(&world, slot, &[0, 32, 63]);
        receive(&mut world, &[&shreds[..20], &shreds[32..40]].concat());

        let end = world.now.after(Duration::from_secs(2));
        let (mut idle_wakeups, mut requests) = (0, Vec::new());
        while let Some(now) = poll(&world.nodes[NODE].turbine).filter(|due| !due.reached(end)) {
            requests.extend(tick(&mut world, now).into_iter().map(|request| (now.mono_us, request)));
            idle_wakeups += usize::from(requests.is_empty());
        }
        (idle_wakeups, requests)
    };

    let (ticking, sleeping) = (run(Turbine::poll_timeout), run(Turbine::poll_wakeup));
    assert!(!ticking.1.is_empty());
    assert_eq!(sleeping.1, ticking.1);
    assert!(
        4 * sleeping.0 <= ticking.0,
        "{} wake-ups against {}",
        sleeping.0,
        ticking.0
    );
}

#[test]
fn a_hole_is_asked_for_when_its_set_can_no_longer_be_under_way() {
    let (mut world, slot) = world(40);
    world.tip(slot);
    let shreds = block(&world, slot, &[0, 32, 63]);
    receive(&mut world, &[&shreds[..20], &shreds[32..40]].concat());
    let asked = asked(&mut world, 2_000);
    let first = |wanted: &dyn Fn(&RepairType) -> bool| {
        asked
            .iter()
            .filter(|(_, repair_type)| repair_type.slot() == slot && wanted(repair_type))
            .map(|(at, _)| *at)
            .min()
    };
    let window = |from: u64, to: u64| {
        first(&|repair_type| matches!(repair_type, RepairType::Window { index, .. } if (from..to).contains(index)))
            .unwrap()
    };
    assert!(
        (250..270).contains(&window(20, 32)),
        "tick 0 and 250 ms: {}",
        window(20, 32)
    );
    assert!(
        (450..510).contains(&window(40, 64)),
        "tick 32 and 250 ms: {}",
        window(40, 64)
    );
    let end = first(&|repair_type| matches!(repair_type, RepairType::Highest { index: 40, .. })).unwrap();
    assert!((650..710).contains(&end), "the slot's end and 250 ms: {end}");
    let again = |repair_type: &RepairType| {
        asked
            .iter()
            .filter(|(_, other)| other == repair_type)
            .map(|(at, _)| *at)
            .collect::<Vec<_>>()
    };
    let times = again(&RepairType::Window { slot, index: 25 });
    assert!(times.windows(2).all(|pair| pair[1] - pair[0] >= 150), "{times:?}");
    assert!(times.len() > 2, "{times:?}");
}

#[test]
fn of_a_set_only_so_much_is_asked_as_it_needs_to_be_decoded() {
    let (mut world, slot) = world(41);
    world.tip(slot);
    let shreds = block(&world, slot, &[0, 1]);
    receive(&mut world, &shreds[..31]);
    let asked = asked(&mut world, 400);
    let windows: Vec<_> = asked
        .iter()
        .filter(|(_, repair_type)| matches!(repair_type, RepairType::Window { .. }))
        .collect();
    assert!(
        windows
            .iter()
            .all(|(_, repair_type)| *repair_type == RepairType::Window { slot, index: 31 }),
        "{windows:?}"
    );
}

#[test]
fn slots_below_the_one_told_are_left_alone_and_so_are_their_ancestors() {
    let (mut world, low) = world(42);
    let high = world.slot_of(0, low.get() + 4);
    let (first, second) = (block(&world, low, &[0, 32]), block(&world, high, &[0, 32]));
    world.tip(high);
    receive(&mut world, &[&first[..5], &second[..5]].concat());
    world.input(NODE, Input::RepairFrom(high));
    let later = asked(&mut world, 1_000);
    assert!(
        !later.is_empty() && later.iter().all(|(_, repair_type)| repair_type.slot() == high),
        "{later:?}"
    );
    world.input(NODE, Input::RepairFrom(high.next()));
    world.input(NODE, Input::Wanted(vec![low, high]));
    assert_eq!(asked(&mut world, 1_000), [], "nothing to do");
    world.input(NODE, Input::RepairFrom(Slot::ZERO));
    let all = asked(&mut world, 1_000);
    let orphan = |slot: Slot| {
        all.iter()
            .any(|(_, repair_type)| *repair_type == RepairType::Orphan { slot })
    };
    assert!(orphan(low.previous().unwrap()) && orphan(high.previous().unwrap()));
    assert!(
        [low, high]
            .iter()
            .all(|slot| all.iter().any(|(_, repair_type)| repair_type.slot() == *slot))
    );
}

#[test]
fn a_tick_keeps_to_its_budget_and_no_slot_gets_it_all() {
    let (mut world, far) = world(43);
    let slots: Vec<Slot> = std::iter::successors(Some(far), |slot| Some(world.slot_of(0, slot.get())))
        .take(5)
        .collect();
    world.tip(slots[4].saturating_add(20));
    for slot in &slots {
        let shreds = block(&world, *slot, &[0; 20]);
        receive(&mut world, &shreds[639..]);
    }
    let now = world.now.after(TICK);
    let repair_types = tick(&mut world, now);
    let of = |slot: &Slot| {
        repair_types
            .iter()
            .filter(|(_, repair_type)| repair_type.slot() == *slot && !matches!(repair_type, RepairType::Orphan { .. }))
            .count()
    };
    assert_eq!(repair_types.len(), REPAIR_BUDGET);
    assert!(slots.iter().all(|slot| of(slot) >= REPAIR_BUDGET / 8), "each its share");
    assert!(
        of(&slots[0]) > of(&slots[4]),
        "what is left goes to the slot nearest the root"
    );
    assert!(
        repair_types
            .iter()
            .filter(|(_, repair_type)| matches!(repair_type, RepairType::Orphan { .. }))
            .count()
            <= 8
    );
    assert_eq!(world.nodes[NODE].turbine.metrics().repair_over_budget, 1);
}

/// How many requests for this slot go to each node until so long after now. Nobody answers.
fn asked_of(world: &mut World, slot: Slot, ms: u64) -> [usize; 4] {
    let mut times = [0; 4];
    let (start, end) = (world.now, world.now.after(Duration::from_millis(ms)));
    while let Some(due) = world.nodes[NODE]
        .turbine
        .poll_timeout()
        .filter(|due| due.mono_us < end.mono_us)
    {
        let now = start.after(Duration::from_micros(due.mono_us.saturating_sub(start.mono_us)));
        let mut out = Vec::new();
        world.nodes[NODE].turbine.handle_timeout(now, &mut out);
        for effect in out {
            if let Effect::SendRepair { bytes, .. } = effect
                && let Ok(Packet::Request(request, _)) = Packet::decode(&bytes)
                && request.repair_type.slot() == slot
            {
                let asked = world.nodes.iter().position(|node| node.key() == request.recipient);
                times[asked.unwrap()] += 1;
            }
        }
    }
    world.now = end;
    times
}

#[test]
fn who_announced_a_slot_is_asked_for_it_first() {
    let run = |announced: bool| {
        let (mut world, slot) = world(45);
        world.tip(slot.saturating_add(9));
        let from = world.nodes[3].key();
        if announced {
            world.input(
                NODE,
                Input::Announced {
                    from,
                    slots: vec![slot],
                },
            );
        }
        let shreds = block(&world, slot, &[0, 32, 63]);
        receive(&mut world, &shreds[95..]);
        asked_of(&mut world, slot, 100)
    };
    let (before, after) = (run(false), run(true));
    assert!(
        before[3] < before.iter().sum::<usize>() / 2,
        "one of three alike: {before:?}"
    );
    assert!(after[3] > 2 * (after[0] + after[2]), "{after:?}");
}

#[test]
fn who_no_longer_has_a_slot_is_not_asked_for_it() {
    let (mut world, slot) = world(46);
    world.tip(slot.saturating_add(9));
    let shreds = block(&world, slot, &[0, 32, 63]);
    receive(&mut world, &shreds[95..]);
    let mut peers = world.peers();
    let kept = world.nodes[3].key();
    for peer in peers.iter_mut().filter(|peer| peer.identity != kept) {
        peer.lowest_slot = slot.next();
    }
    world.input(NODE, Input::Peers(peers.into()));
    let [first, _, third, last] = asked_of(&mut world, slot, 1_000);
    assert!(first + third == 0 && last > 30, "{first} {third} {last}");
}

#[test]
fn a_response_with_a_wrong_nonce_or_from_elsewhere_is_never_parsed() {
    let (mut world, slot) = world(44);
    world.tip(slot.saturating_add(9));
    let shreds = block(&world, slot, &[0, 32]);
    receive(&mut world, &shreds[..1]);
    let now = world.now.after(TICK);
    let repair_types = tick(&mut world, now);
    let window = |(_, repair_type): &&(u32, RepairType)| matches!(repair_type, RepairType::Window { .. });
    let (nonce, RepairType::Window { index, .. }) = *repair_types.iter().find(window).unwrap() else {
        panic!()
    };
    let before = world.nodes[NODE].turbine.metrics();
    let mut forged = shreds[index as usize].to_vec();
    forged[64] = 0;
    let mut answer = |from: [u8; 4], nonce| {
        let from = std::net::SocketAddr::from((from, 3_000));
        world.input(
            NODE,
            Input::RepairResponse {
                from,
                bytes: encode_shred_response(&forged, nonce),
            },
        );
    };
    for guess in 0..100 {
        answer([127, 0, 0, 1], nonce.wrapping_add(1 + guess * 0x0010_0000));
    }
    answer([127, 0, 0, 9], nonce);
    let metrics = world.nodes[NODE].turbine.metrics();
    assert_eq!(metrics.dropped[DropReason::UnknownNonce], 100);
    assert_eq!(metrics.dropped[DropReason::OtherAddress], 1);
    assert_eq!(
        (metrics.refused, metrics.verifications),
        (before.refused, before.verifications)
    );
}

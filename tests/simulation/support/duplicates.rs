//! A cluster that a duplicate block has split, with 30 % of the stake on the version that loses.

use super::{PATIENCE, byzantine, finalized, oracle, root, run_to_root};
use sundog_faults::Fault;
use sundog_sim::{World, WorldConfig};
use sundog_types::{Hash, Slot};

/// The seeds of a test: its own, or for a search those that `SUNDOG_LOST_SEEDS=FIRST+COUNT` gives. In some seeds enough
/// nodes hear of both versions before they vote, so that all skip the slot, which is right. The test then reports that
/// it has nothing to show.
pub(crate) fn seeds(own: &[u64]) -> Vec<u64> {
    let said = std::env::var("SUNDOG_LOST_SEEDS").ok();
    let parsed = said.as_deref().and_then(|said| {
        let (first, count) = said.split_once('+')?;
        Some((first.parse::<u64>().ok()?, count.parse::<u64>().ok()?))
    });
    parsed.map_or_else(|| own.to_vec(), |(first, count)| (first..first + count).collect())
}

/// Stakes: nodes with even numbers, 30 % together, get the losing version, the others the winning one.
const STAKES: [u64; 4] = [300, 900, 300, 500];
pub(crate) const LOSERS: [usize; 2] = [0, 2];
pub(crate) const WINNERS: [usize; 2] = [1, 3];
/// The leader that makes both versions. It executes the losing one.
const LIAR: usize = 2;

/// A world in which the leader made two versions, and neither part has heard of the other's version; and the slot.
/// `with` changes the world before it starts.
pub(crate) fn forked_with(seed: u64, with: fn(&mut World)) -> (World, Slot) {
    let mut world = World::new(WorldConfig {
        seed,
        stakes: STAKES.to_vec(),
        ..WorldConfig::default()
    });
    with(&mut world);
    run_to_root(&mut world, 4);
    let slot = run_to_lie(&mut world, Slot::new(24));
    (world, slot)
}

/// Runs until the leader makes two versions, separates the nodes by the version they got, and runs until all have
/// executed one.
pub(crate) fn run_to_lie(world: &mut World, from: Slot) -> Slot {
    let seed = world.config.seed;
    let slot = byzantine::one_block_with(world, LIAR, Fault::Equivocate { to: WINNERS.to_vec() }, from, |world| {
        for winner in WINNERS {
            world.cut_one_way(winner, LIAR);
            world.cut_one_way(winner, 0);
            world.cut_one_way(0, winner);
        }
    });
    let executed = world.run_until(PATIENCE, |world| {
        world.hosts.iter().all(|host| host.observed.blocks.contains_key(&slot))
    });
    assert!(executed, "seed {seed}: everybody executes a version of {slot}");
    let [ours, theirs] = [LOSERS, WINNERS].map(|part| part.map(|host| version(world, host, slot)));
    assert!(
        ours[0] == ours[1] && theirs[0] == theirs[1] && ours[0] != theirs[0],
        "seed {seed}: two versions"
    );
    slot
}

fn version(world: &World, host: usize, slot: Slot) -> Option<Hash> {
    world.hosts[host].observed.blocks.get(&slot).copied()
}

/// What the nodes have of a slot, for the message of a failed test.
pub(crate) fn standing(world: &World, slot: Slot) -> String {
    let host = |host: usize| {
        let (it, rooted) = (&world.hosts[host], root(world, host));
        let (here, chain) = (version(world, host, slot), it.rooted_chain(rooted).contains(&slot));
        let voted = it.observed.voted.last().copied().unwrap_or_default();
        format!(
            "node {host}: {here:?}, lost {:?}, voted {voted}, root {rooted}, on its chain: {chain}; ",
            it.observed.lost.get(&slot)
        )
    };
    (0..4).map(host).collect()
}

/// Asserts that all nodes have the winners' version of these slots, have rooted it, and go on.
pub(crate) fn all_go_on(world: &mut World, slots: &[Slot]) {
    let seed = world.config.seed;
    let last = slots.last().expect("a slot").get();
    let target = (0..4).map(|host| finalized(world, host)).max().expect("four").max(last) + 48;
    let done = world.run_until(PATIENCE, |world| world.rooted_everywhere() >= Slot::new(target));
    assert!(
        done,
        "seed {seed}: slot {target} was not rooted everywhere: {:?}",
        world.outcome()
    );
    let chain = world.hosts[WINNERS[0]].rooted_chain(root(world, WINNERS[0]));
    for slot in slots {
        assert!(
            chain.contains(slot),
            "seed {seed}: {slot} was left by all: {}",
            standing(world, *slot)
        );
    }
    for host in 0..4 {
        let chain = world.hosts[host].rooted_chain(root(world, host));
        for slot in slots {
            assert_eq!(
                version(world, host, *slot),
                version(world, WINNERS[0], *slot),
                "seed {seed}: node {host}"
            );
            assert!(chain.contains(slot), "seed {seed}: node {host} has {slot} on its chain");
        }
    }
    assert_eq!(world.outcome().conflict, None, "seed {seed}");
    oracle::lockouts_kept(world);
}

/// Kills the losers, and lets the winners root `slots` slots more.
pub(crate) fn gone_for(world: &mut World, slots: u64) {
    LOSERS.into_iter().for_each(|loser| world.kill(loser));
    world.heal();
    let target = finalized(world, WINNERS[0]) + slots;
    let limit = PATIENCE * 3;
    assert!(
        world.run_until(limit, |world| finalized(world, WINNERS[0]) >= target),
        "70 % go on"
    );
}

/// Like [`gone_for`], and then starts the losers again.
pub(crate) fn away_for(world: &mut World, slots: u64) {
    gone_for(world, slots);
    LOSERS.into_iter().for_each(|loser| world.start(loser));
}

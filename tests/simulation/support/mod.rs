//! What several simulation tests share: the usual cluster, ways to run it, and the checks that end a test.

pub(crate) mod byzantine;
pub(crate) mod duplicates;
pub(crate) mod gossip;
pub(crate) mod oracle;
pub(crate) mod proofs;
pub(crate) mod turbine;

use std::time::Duration;
use sundog_sim::{World, WorldConfig};
use sundog_types::{Pubkey, Slot};

/// The longest virtual time that a test waits for anything.
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);

/// The first `count` of a test's seeds or cases. `.ci/full slow` runs them all.
pub(crate) fn sample<T>(count: usize, all: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    all.into_iter()
        .take(if cfg!(feature = "full") { usize::MAX } else { count })
}

/// The usual three validators.
pub(crate) fn three(seed: u64) -> World {
    sundog_shell::log_to_stderr("off");
    World::new(WorldConfig {
        seed,
        ..WorldConfig::default()
    })
}

/// Runs until every running node has rooted `slot`.
pub(crate) fn run_to_root(world: &mut World, slot: u64) {
    let done = world.run_until(PATIENCE, |world| world.rooted_everywhere() >= Slot::new(slot));
    assert!(done, "slot {slot} was not rooted everywhere: {:?}", world.outcome());
}

/// Runs for this much virtual time.
pub(crate) fn run_for(world: &mut World, time: Duration) {
    world.run_until(time, |_| false);
}

/// The highest slot that a node reports as finalized.
pub(crate) fn finalized(world: &World, host: usize) -> u64 {
    world.hosts[host].observed.finalized.get()
}

/// The root that a node reported last.
pub(crate) fn root(world: &World, host: usize) -> Slot {
    world.hosts[host].observed.rooted.last().copied().unwrap_or_default()
}

/// The identity of a node.
pub(crate) fn identity(world: &World, host: usize) -> Pubkey {
    solana_signer::Signer::pubkey(&*world.hosts[host].identity)
}

/// Asserts what must hold in every world at any time.
pub(crate) fn holds(world: &World) {
    is_safe(world);
    oracle::lockouts_kept(world);
}

/// The same under either protocol. Only Tower BFT has lockouts.
pub(crate) fn holds_under(setup: sundog_sim::Setup, world: &World) {
    if setup.alpenglow.is_some() {
        is_safe(world)
    } else {
        holds(world)
    }
}

/// Asserts that no roots conflict, no invariant is broken and no block is duplicated.
pub(crate) fn is_safe(world: &World) {
    assert_eq!(world.outcome().conflict, None, "seed {}", world.config.seed);
    assert_eq!(world.violation(), None, "seed {}", world.config.seed);
    assert!(
        world.signed_twice().is_empty(),
        "two versions of {:?} were signed",
        world.signed_twice()
    );
    for (number, host) in world.hosts.iter().enumerate() {
        assert!(
            host.observed.refrozen.is_empty(),
            "node {number} froze two versions of {:?}",
            host.observed.refrozen
        );
    }
}

/// The current slot, by the clock of the node that is furthest ahead.
pub(crate) fn clock(world: &World) -> u64 {
    world.clock_slot().get()
}

/// Asserts recovery after a fault: every running node roots something new within the longest lockout that keeps nodes
/// apart and 64 slots more, and no roots conflict.
#[track_caller]
pub(crate) fn agrees_after(world: &mut World) {
    let recovery = world.recover();
    assert!(
        recovery.in_time(),
        "seed {}: {recovery:?}: {:?}",
        world.config.seed,
        world.outcome()
    );
    holds(world);
}

/// A small generator, so that the seed determines the moments of faults.
pub(crate) struct Dice(pub u64);

impl Dice {
    pub(crate) fn roll(&mut self, below: u64) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % below
    }
}

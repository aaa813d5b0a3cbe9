//! Whole clusters in one thread and in virtual time, observed from outside.
//!
//! Every test names its seed, so that a failure can be replayed, also with `sundog sim --seed`.

mod activation;
mod agreement;
mod alpenglow;
mod bundles;
mod busy;
mod byzantine;
mod catching_up;
mod chaos;
mod cheats;
mod clocks;
mod crashes;
mod diagnosis;
mod epochs;
mod failover;
mod films;
mod first_slot;
mod found_out;
mod gaps;
mod gossip;
mod hard_fork;
mod hearsay;
mod hostile;
mod instant;
mod leaders;
mod leading;
mod liars;
mod liveness;
mod lost;
mod lost_towers;
mod moving_peers;
mod network;
mod oracle;
mod outages;
mod partitions;
mod promises;
mod proofs;
mod readiness;
mod rejoining;
mod released_faults;
mod restart;
mod scenarios;
mod slow_cpu;
mod slow_leaders;
mod storms;
mod stress;
mod timelines;
mod transfers;
mod trees;
mod verdicts;
mod whole;
mod windows;

use std::time::Duration;
use sundog_alloc as _;
use sundog_types::{Pubkey, Slot};
use sundog_validator::sim::{World, WorldConfig};

/// The longest virtual time that a test waits for anything.
const PATIENCE: Duration = Duration::from_secs(120);

/// The first `count` of a test's seeds or cases. `.ci/full slow` runs them all.
fn sample<T>(count: usize, all: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    all.into_iter().take(if cfg!(feature = "full") { usize::MAX } else { count })
}

/// The usual three validators.
fn three(seed: u64) -> World {
    sundog_shell::log_to_stderr("off");
    World::new(WorldConfig { seed, ..WorldConfig::default() })
}

/// Runs until every running node has rooted `slot`.
fn run_to_root(world: &mut World, slot: u64) {
    let done = world.run_until(PATIENCE, |world| world.rooted_everywhere() >= Slot::new(slot));
    assert!(done, "slot {slot} was not rooted everywhere: {:?}", world.outcome());
}

/// Runs for this much virtual time.
fn run_for(world: &mut World, time: Duration) {
    world.run_until(time, |_| false);
}

/// The highest slot that a node reports as finalized.
fn finalized(world: &World, host: usize) -> u64 {
    world.hosts[host].finalized.get()
}

/// The root that a node reported last.
fn root(world: &World, host: usize) -> Slot {
    world.hosts[host].rooted.last().copied().unwrap_or_default()
}

/// The identity of a node.
fn identity(world: &World, host: usize) -> Pubkey {
    solana_signer::Signer::pubkey(&*world.hosts[host].identity)
}

/// Asserts what must hold in every world at any time.
fn holds(world: &World) {
    is_safe(world);
    oracle::lockouts_kept(world);
}

/// The same under either protocol. Only Tower BFT has lockouts.
fn holds_under(setup: sundog_validator::sim::Setup, world: &World) {
    if setup.alpenglow.is_some() { is_safe(world) } else { holds(world) }
}

fn is_safe(world: &World) {
    assert_eq!(world.outcome().conflict, None, "seed {}", world.config.seed);
    assert_eq!(world.violation(), None, "seed {}", world.config.seed);
    assert!(world.signed_twice().is_empty(), "two versions of {:?} were signed", world.signed_twice());
    for (number, host) in world.hosts.iter().enumerate() {
        assert!(host.refrozen.is_empty(), "node {number} froze two versions of {:?}", host.refrozen);
    }
}

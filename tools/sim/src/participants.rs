//! The nodes of a world of machines: their keys, how the others know them, and when virtual time starts.

use super::Port;
use rand::RngCore as _;
use rand_chacha::ChaCha8Rng;
use solana_keypair::Keypair;
use sundog_types::{
    Now, Pubkey, Slot,
    peer::{Peer, Version},
};

/// When virtual time starts.
pub(super) const START: Now = Now {
    mono_us: 1_000_000,
    unix_ms: 1_700_000_000_000,
};
/// The shred version of the chain that all nodes are on.
pub const SHRED_VERSION: u16 = 7;
/// When a node on a given list was last seen: it always was just now.
const ALWAYS: Now = Now {
    mono_us: u64::MAX,
    unix_ms: u64::MAX,
};

/// Draws keys for this many nodes.
///
/// # Panics
/// If there are fewer than two nodes, or more than there are addresses.
pub(super) fn keypairs(nodes: usize, rng: &mut ChaCha8Rng) -> Vec<Keypair> {
    assert!((2..65_000).contains(&nodes), "{nodes} nodes");
    let draw = |_| {
        let mut secret = [0; 32];
        rng.fill_bytes(&mut secret);
        Keypair::new_from_array(secret)
    };
    (0..nodes).map(draw).collect()
}

/// What the others know of the node with this number.
pub(super) fn peer(node: usize, identity: Pubkey, stake: u64) -> Peer {
    Peer {
        identity,
        addresses: Port::advertised(node),
        stake,
        last_seen: ALWAYS,
        shred_version: SHRED_VERSION,
        version: Version::default(),
        outset_us: 0,
        lowest_slot: Slot::ZERO,
    }
}

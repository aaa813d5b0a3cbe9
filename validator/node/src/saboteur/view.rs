//! What the saboteur may read of the node.

use crate::{config::Config, replay::slots::Slots, roots::schedules::Schedules};
use sundog_types::{Now, Pubkey, Slot, peer::Peer};

pub(crate) struct NodeView<'a> {
    pub(crate) config: &'a Config,
    pub(crate) forks: &'a Slots,
    pub(crate) schedules: &'a Schedules,
    /// All nodes in gossip, including this one.
    pub(crate) peers: &'a [Peer],
}

/// Where consensus stands. Only floods need this, so it is not computed for every input.
#[derive(Clone, Copy)]
pub(crate) struct Moment {
    pub(crate) now: Now,
    /// The block that the node would build on.
    pub(crate) tip: Slot,
    /// The slot whose leader should be producing.
    pub(crate) clock_slot: Slot,
}

impl NodeView<'_> {
    /// The other nodes with these identities that run on this machine. A fault must never target a remote host.
    pub(super) fn local_peers(&self, identities: &[Pubkey]) -> Vec<&Peer> {
        let me = self.config.identity;
        let ip_of = |peer: &Peer| peer.addresses.gossip.map(|address| address.ip());
        let our_ip = self.peers.iter().find(|peer| peer.identity == me).and_then(ip_of);

        let named = self.peers.iter().filter(|peer| peer.identity != me && identities.contains(&peer.identity));
        named.filter(|peer| ip_of(peer).is_some_and(|ip| ip.is_loopback() || Some(ip) == our_ip)).collect()
    }
}

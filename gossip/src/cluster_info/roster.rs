//! A fixed peer list for very large simulations. A real node never has one.
//!
//! If 10,000 simulated nodes discovered each other, their tables would hold 100 million contact infos. With a roster,
//! they share one peer list instead, and treat its addresses as verified. Only a few *tracked* nodes publish values,
//! which are pushed, pruned and pulled as usual.

use std::{collections::BTreeSet, net::SocketAddr, sync::Arc};
use sundog_types::{Pubkey, peer::Peer};

/// The members of a simulated cluster.
#[derive(Clone, Debug)]
pub struct Roster {
    /// Every node, including this one, sorted by identity.
    pub peers: Arc<Vec<Peer>>,
    /// The nodes whose values are gossiped.
    pub tracked: Arc<BTreeSet<Pubkey>>,
}

impl Roster {
    /// Whether this node's values are gossiped.
    #[must_use]
    pub fn tracks(&self, node: &Pubkey) -> bool {
        self.tracked.contains(node)
    }

    /// A member's gossip address.
    #[must_use]
    pub(crate) fn gossip_of(&self, node: &Pubkey) -> Option<SocketAddr> {
        let index = self.peers.binary_search_by_key(node, |peer| peer.identity).ok()?;
        self.peers[index].addresses.gossip
    }
}

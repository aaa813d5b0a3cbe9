//! Released methods of the state machine.

use crate::Gossip;
use sundog_types::Pubkey;

#[doc(hidden)]
impl Gossip {
    /// The stake bucket and identity of each active peer.
    pub fn pushes_to(&self) -> impl Iterator<Item = (usize, Pubkey)> {
        self.pushed_to().map(|(bucket, peer, _)| (bucket, peer))
    }
}

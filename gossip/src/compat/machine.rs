//! Released methods of the state machine.

use crate::{Gossip, GossipConfig, config::ConfigError};
use std::sync::Arc;
use sundog_types::{Now, Pubkey, sign::Sign};

impl Gossip {
    /// Publishes, prunes and pulls as often as the releases that made recordings of version 7 and earlier.
    pub const fn replay_v7_recording(&mut self) {
        self.cluster.publisher.defers_voted_slots = false;
        self.push.prunes_early = false;
        self.pull.pace.may_rest = false;
    }
}

#[doc(hidden)]
impl Gossip {
    /// Like [`Self::new`], for a node whose vote port takes Alpenglow's messages.
    ///
    /// # Errors
    /// As for [`Self::new`].
    pub fn for_alpenglow(
        config: GossipConfig,
        signer: Arc<dyn Sign>,
        seed: [u8; 32],
        now: Now,
    ) -> Result<Self, ConfigError> {
        let mut gossip = Self::new(config, signer, seed, now)?;
        gossip.set_direct_votes(true);
        Ok(gossip)
    }

    /// The stake bucket and identity of each active peer.
    pub fn pushes_to(&self) -> impl Iterator<Item = (usize, Pubkey)> {
        self.pushed_to().map(|(bucket, peer, _)| (bucket, peer))
    }
}

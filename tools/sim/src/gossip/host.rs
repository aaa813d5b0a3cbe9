//! One node of the world.

use super::tally::Traffic;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::sync::Arc;
use sundog_gossip::Gossip;
use sundog_types::{Now, Pubkey};

/// One node of the world.
pub struct GossipHost {
    /// Its gossip machine, or `None` while it is not running.
    pub gossip: Option<Gossip>,
    /// Its stake, in lamports.
    pub stake: u64,
    /// When it last started.
    pub since: Now,
    /// When it was found that a newer instance of the node is running, which made this one stop.
    pub superseded: Option<Now>,
    /// What it sent and received.
    pub traffic: Traffic,
    pub(super) keypair: Arc<Keypair>,
    /// The slots of its latest votes, for its next vote.
    pub(super) voted: Vec<u64>,
}

impl GossipHost {
    /// A node that does not run yet.
    pub(super) fn new(keypair: Arc<Keypair>, stake: u64, since: Now) -> Self {
        let (superseded, traffic, voted) = (None, Traffic::default(), Vec::new());
        Self {
            gossip: None,
            stake,
            since,
            superseded,
            traffic,
            keypair,
            voted,
        }
    }

    /// Its identity.
    #[must_use]
    pub fn key(&self) -> Pubkey {
        self.keypair.pubkey()
    }

    /// Whether it is running. Messages to a node that is not are lost.
    #[must_use]
    pub const fn runs(&self) -> bool {
        self.gossip.is_some()
    }
}

//! The peers in gossip, and whether enough of their stake is online for the chain to run.

use crate::{begun_blocks::BegunBlocks, config::Config, ports::Event, waiting::Wait};
use std::{sync::Arc, time::Duration};
use sundog_types::{Now, Pubkey, Slot, health::Leaderless, peer::Peer, stakes::EpochStakes};

/// Nodes that start within this time of each other were started together.
const JOINT_START_WINDOW: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct Cluster {
    /// Sorted by identity.
    pub(crate) peers: Arc<Vec<Peer>>,
    /// The highest slot for which a shred has arrived.
    pub(crate) highest_shred: Slot,
    pub(crate) begun_blocks: BegunBlocks,
    /// Whether more than two thirds of the stake have been online at once since this node started.
    pub(crate) saw_supermajority: bool,
    /// Set after a hard fork, while too little of the stake is online.
    pub(crate) wait: Option<Wait>,
    /// Set while the leader schedule has run out.
    pub(crate) leaderless: Option<Leaderless>,
    /// The block height from which all validators have restarted together. It is 0 on a new chain.
    pub(crate) resumed_at: Option<u64>,
}

impl Cluster {
    pub(crate) fn is_in_gossip(&self, node: &Pubkey) -> bool {
        self.peers.binary_search_by_key(node, |peer| peer.identity).is_ok()
    }

    /// Replaces the peers. Returns true the first time that they make a supermajority.
    pub(crate) fn set_peers(&mut self, peers: Arc<Vec<Peer>>, me: Pubkey, stakes: &EpochStakes) -> bool {
        for peer in peers.iter() {
            if peer.identity != me && !self.is_in_gossip(&peer.identity) {
                let address = peer.addresses.gossip.map(tracing::field::display);
                tracing::info!(peer = %peer.identity, address, stake = peer.stake, "gossip found a new peer");
            }
        }
        self.peers = peers;
        if self.saw_supermajority {
            return false;
        }

        let mut online = 0;
        for (node, stake) in stakes.by_node() {
            if node == me || self.is_in_gossip(&node) {
                online += u128::from(stake);
            }
        }
        self.saw_supermajority = online * 3 > u128::from(stakes.total()) * 2;
        self.saw_supermajority
    }

    /// Whether this node and every staked peer have only just started, and together are a supermajority.
    pub(crate) fn has_just_started(&self, now: Now, config: &Config) -> bool {
        if now.since(config.started) >= JOINT_START_WINDOW || !self.saw_supermajority || self.wait.is_some() {
            return false;
        }
        let is_new = |peer: &Peer| {
            Duration::from_millis(config.started.unix_ms.abs_diff(peer.outset_us / 1_000)) < JOINT_START_WINDOW
        };
        self.peers.iter().filter(|peer| peer.stake > 0).all(is_new)
    }

    /// Ends the wait after a hard fork if enough of the stake is online, and otherwise reports on it now and then.
    pub(crate) fn check_wait(&mut self, now: Now, me: Pubkey, stakes: &EpochStakes) -> Option<Event> {
        let wait = self.wait.as_mut()?;
        let is_report_due = wait.refresh(now, me, &stakes.by_node(), &self.peers);
        let online_stake = Box::new(wait.online_stake.clone());
        if online_stake.suffices() {
            self.wait = None;
            return Some(Event::ClusterResumed(online_stake));
        }
        if is_report_due {
            Some(Event::Waiting(online_stake))
        } else {
            None
        }
    }
}

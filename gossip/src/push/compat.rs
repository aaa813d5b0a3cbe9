//! Released methods that Sundog itself no longer uses. They are here because they need private fields.

use super::active::{ActiveSet, Candidates, stake_bucket};
use super::received::{Due, Received};
use crate::{push::Push, table::Table};
use rand_chacha::ChaCha8Rng;
use std::net::SocketAddr;
use sundog_types::{Now, Pubkey, peer::Peer};

#[doc(hidden)]
impl Push {
    /// Sets our stake. [`Self::rotate`] finds the largest stake among the peers that it is given.
    pub fn set_stakes(&mut self, own: u64, _largest: u64) {
        self.active_set.set_own_stake(own);
    }

    /// Adds a peer to the active set, if there is room.
    pub fn welcome(&mut self, peer: Pubkey, address: SocketAddr) -> bool {
        self.active_set.welcome(peer, address)
    }

    /// Rotates the active set, choosing among the eligible `peers`. `caller` is the time and our own identity.
    pub fn rotate(
        &mut self,
        caller: (Now, Pubkey),
        peers: &[Peer],
        is_eligible: &mut dyn FnMut(&Peer) -> bool,
        rng: &mut ChaCha8Rng,
    ) {
        let (now, me) = caller;
        let largest = peers.iter().map(|peer| peer.stake).fold(self.active_set.own_stake, u64::max);
        self.active_set.rotate(&Candidates { now, me, peers, top: stake_bucket(largest) }, is_eligible, rng);
    }

    /// Scores a relayer that delivered a value after `earlier_copies` others. `route` is the origin and the relayer.
    pub fn received(&mut self, now: Now, route: (&Pubkey, &Pubkey), earlier_copies: u8, table: &Table) {
        let (origin, relayer) = route;
        if self.received.note(now, origin, relayer, earlier_copies) {
            self.queue_prunes(origin, table);
        }
    }

    /// Takes the next prune to send: a relayer and its origins.
    pub fn take_due(&mut self) -> Option<(Pubkey, Vec<Pubkey>)> {
        self.due_prunes.take()
    }
}

#[doc(hidden)]
impl ActiveSet {
    /// An empty set.
    pub fn new() -> Self {
        Self::default()
    }

    /// How many origins are pruned, over all stake buckets.
    pub fn pruned_len(&self) -> usize {
        self.entries.iter().map(|entry| entry.pruned.len()).sum()
    }
}

#[doc(hidden)]
impl Due {
    /// How many prunes wait to be sent.
    pub const fn len(&self) -> usize {
        self.origins
    }

    /// Whether no prune waits.
    pub const fn is_empty(&self) -> bool {
        self.origins == 0
    }
}

#[doc(hidden)]
impl Received {
    /// The earlier name of `select_prunes`.
    pub fn judge(&mut self, origin: &Pubkey, own_stake: u64, stake: impl Fn(&Pubkey) -> u64) -> Vec<Pubkey> {
        self.select_prunes(origin, own_stake, stake)
    }

    /// How many origins are tracked.
    pub fn len(&self) -> usize {
        self.origins.len()
    }

    /// Whether no origin is tracked.
    pub fn is_empty(&self) -> bool {
        self.origins.is_empty()
    }

    /// How many relayers of an origin are tracked.
    pub fn relayers_len(&self, origin: &Pubkey) -> usize {
        self.origins.get(origin).map_or(0, |(_, watched)| watched.relayers.len())
    }
}

//! The peers that may have connections with this node.
//!
//! Such a peer is a *member*. Each of its connections holds a [`Lease`], which is its permission to stay open. Removing
//! the member revokes all of its leases, and dropping the last lease ends the membership, so neither side has to find
//! the other.

use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};
use sundog_types::{Now, Pubkey};
use tokio::sync::watch;

/// How long a peer that we chose may take to connect: the wait for the next dial, and a handshake.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// A peer is idle once no shred has passed in either direction for this long.
pub(super) const IDLE_AFTER: Duration = Duration::from_secs(30);

/// How much we want a peer. Any entrypoint outranks any stake.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rank {
    pub is_entrypoint: bool,
    pub stake: u64,
}

/// A connection's permission to stay open. The default one is never revoked.
#[derive(Default)]
pub(crate) struct Lease(Option<watch::Receiver<()>>);

impl Lease {
    /// Completes when the connection must be closed.
    pub(crate) async fn revoked(self) {
        let Some(mut membership) = self.0 else {
            return std::future::pending().await;
        };
        // Nothing is ever sent, so this returns only when the member is dropped.
        let _ = membership.changed().await;
    }
}

struct Member {
    /// Has a receiver for each open Turbine connection.
    connections: watch::Sender<()>,
    /// Has a receiver for each TPU connection. Those end with the membership, but do not keep it alive.
    tpu_connections: watch::Sender<()>,
    /// How long the peer stays a member while we dial it. `None` once it has had a connection.
    reserved_until: Option<Now>,
    used_at: Now,
    /// Whether it was used since the last sweep. A flag spares each shred a look at the clock.
    is_used: bool,
}

impl Member {
    fn new(now: Now) -> Self {
        Self {
            connections: watch::Sender::new(()),
            tpu_connections: watch::Sender::new(()),
            reserved_until: Some(now.after(CONNECT_TIMEOUT)),
            used_at: now,
            is_used: false,
        }
    }

    fn is_connected(&self) -> bool {
        self.connections.receiver_count() > 0
    }
}

/// The admitted peers. When it is full, the caller evicts a member or refuses the new peer.
pub(super) struct Admission {
    members: HashMap<Pubkey, Member>,
    capacity: usize,
}

impl Admission {
    pub(crate) fn new(capacity: usize) -> Self {
        Self {
            members: HashMap::new(),
            capacity,
        }
    }

    pub(crate) fn has_room(&self) -> bool {
        self.members.len() < self.capacity
    }

    pub(crate) fn contains(&self, identity: &Pubkey) -> bool {
        self.members.contains_key(identity)
    }

    pub(crate) fn is_connected(&self, identity: &Pubkey) -> bool {
        self.members.get(identity).is_some_and(Member::is_connected)
    }

    pub(crate) fn connected(&self) -> HashSet<Pubkey> {
        self.members
            .iter()
            .filter(|(_, member)| member.is_connected())
            .map(|(identity, _)| *identity)
            .collect()
    }

    /// Admits a peer that we are about to dial.
    pub(crate) fn reserve(&mut self, now: Now, identity: Pubkey) {
        self.member(now, identity);
    }

    /// Adds a connection, and admits its peer if that is new.
    pub(crate) fn connect(&mut self, now: Now, identity: Pubkey) -> Lease {
        let member = self.member(now, identity);
        member.reserved_until = None;
        Lease(Some(member.connections.subscribe()))
    }

    /// A lease that ends with a peer's membership, or never if the peer is not a member.
    pub(crate) fn tpu_lease(&self, identity: &Pubkey) -> Lease {
        Lease(
            self.members
                .get(identity)
                .map(|member| member.tpu_connections.subscribe()),
        )
    }

    /// Keeps a peer from becoming idle. Returns whether it is a member.
    pub(crate) fn mark_used(&mut self, identity: &Pubkey) -> bool {
        let Some(member) = self.members.get_mut(identity) else {
            return false;
        };
        member.is_used = true;
        true
    }

    /// Revokes a member's leases.
    pub(crate) fn remove(&mut self, identity: &Pubkey) {
        self.members.remove(identity);
    }

    /// Timestamps the recent uses, and returns the members that have lost their connections or never got one.
    pub(crate) fn sweep(&mut self, now: Now) -> Vec<Pubkey> {
        let mut lost = Vec::new();
        for (identity, member) in &mut self.members {
            if std::mem::take(&mut member.is_used) {
                member.used_at = now;
            }
            if !member.is_connected() && member.reserved_until.is_none_or(|until| now.reached(until)) {
                lost.push(*identity);
            }
        }
        lost
    }

    /// The member that has been idle for longest, if any is idle.
    pub(crate) fn idlest(&self, now: Now) -> Option<Pubkey> {
        let (identity, member) = self.members.iter().min_by_key(|(_, member)| member.used_at.mono_us)?;
        if now.since(member.used_at) < IDLE_AFTER {
            return None;
        }
        Some(*identity)
    }

    /// The lowest ranked member, if `newcomer` outranks it. A tie keeps the member, so equals do not evict each other.
    pub(crate) fn lowest_below(&self, newcomer: Rank, rank: &dyn Fn(&Pubkey) -> Rank) -> Option<Pubkey> {
        let (lowest, identity) = self.members.keys().map(|identity| (rank(identity), *identity)).min()?;
        if lowest < newcomer { Some(identity) } else { None }
    }

    fn member(&mut self, now: Now, identity: Pubkey) -> &mut Member {
        assert!(
            self.has_room() || self.contains(&identity),
            "the caller makes room first"
        );
        self.members.entry(identity).or_insert_with(|| Member::new(now))
    }
}

//! Limits incoming connections: in total, per IP address, per identity, and for all unstaked peers together.
//!
//! A connection passes two checks. [`ConnectionTable::reserve`] runs before the handshake, when only the address is
//! known, and [`ConnectionTable::admit`] after it. At a limit, the table evicts the eligible connection that has been
//! idle longest, and refuses the new one if there is none. Only staked connections are evicted by stake instead. The
//! table does no I/O: the acceptor closes what it evicts.

use super::{QuicLimits, peer_key::PeerKey};
use crate::traffic::Refused;
use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    net::IpAddr,
    sync::{Arc, Mutex},
};
use sundog_types::rate::Bucket;

/// The incoming connections and handshakes of a port. `C` is quinn's connection, except in tests.
pub(super) struct ConnectionTable<C> {
    limits: QuicLimits,
    identity_policy: IdentityPolicy,
    entries: HashMap<EntryId, Entry<C>>,
    /// The idle connections, in the order in which they became idle.
    idle: BTreeMap<u64, EntryId>,
    /// The number of entries from each address.
    addresses: HashMap<IpAddr, usize>,
    identities: HashMap<PeerKey, IdentityEntry>,
    /// The number of admitted connections from unstaked peers.
    unstaked: usize,
    staked: usize,
    /// The counter that issues entry ids and the keys of `idle`.
    sequence: u64,
}

/// Identifies a connection from its first packet to its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct EntryId(u64);

/// What happens when an identity that is at its limit opens another connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum IdentityPolicy {
    /// Its oldest connection is evicted. After a peer's restart, only its newest connection is alive.
    EvictOldest,
    /// Its longest-idle connection is evicted. If all are busy, the new one is refused.
    EvictIdle,
    /// The new one is refused.
    Refuse,
}

/// Whether a peer had stake when it connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PeerType {
    /// In lamports.
    Staked(u64),
    Unstaked,
}

/// What a connection is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Activity {
    /// A stream is being read.
    Busy,
    /// It has finished receiving something, and its idle time starts now.
    Idle,
}

/// The token bucket that all connections of one identity share.
pub(super) type SharedBucket = Arc<Mutex<Bucket>>;

/// A handshake that may start.
pub(super) struct Reserved<C> {
    pub id: EntryId,
    pub evicted: Option<Evicted<C>>,
}

/// A connection that may stay open.
pub(super) struct Admitted<C> {
    pub bucket: SharedBucket,
    pub evicted: Option<Evicted<C>>,
}

/// A connection that the caller must close, and the limit that evicted it.
pub(super) struct Evicted<C> {
    pub connection: C,
    pub why: Refused,
}

struct Entry<C> {
    address: IpAddr,
    /// `None` during the handshake. A handshake is never evicted, since it times out soon anyway.
    session: Option<Session<C>>,
}

/// An admitted connection.
struct Session<C> {
    identity: PeerKey,
    peer_type: PeerType,
    connection: C,
    /// Its key in [`ConnectionTable::idle`], or `None` while it is busy.
    idle_key: Option<u64>,
}

#[derive(Default)]
struct IdentityEntry {
    /// Oldest first.
    connections: VecDeque<EntryId>,
    bucket: SharedBucket,
}

/// The connections that a limit may evict.
#[derive(Clone, Copy)]
enum Eligible {
    Unstaked,
    UnstakedFrom(IpAddr),
    Identity(PeerKey),
}

impl<C> ConnectionTable<C> {
    pub(crate) fn new(limits: QuicLimits, identity_policy: IdentityPolicy) -> Self {
        Self {
            limits,
            identity_policy,
            entries: HashMap::new(),
            idle: BTreeMap::new(),
            addresses: HashMap::new(),
            identities: HashMap::new(),
            unstaked: 0,
            staked: 0,
            sequence: 0,
        }
    }

    /// Reserves an entry for a handshake. The caller must [`Self::remove`] it when the handshake or connection ends.
    ///
    /// The new peer has not proved its identity yet, so it can evict only an unstaked one.
    pub(crate) fn reserve(&mut self, address: IpAddr) -> Result<Reserved<C>, Refused> {
        let is_address_full = self
            .addresses
            .get(&address)
            .is_some_and(|count| *count >= self.limits.per_address_max);
        let evicted = if is_address_full {
            Some(self.evict_idle(Eligible::UnstakedFrom(address), Refused::ConnectionOfAddress)?)
        } else if self.entries.len() >= self.limits.connections_max {
            Some(self.evict_idle(Eligible::Unstaked, Refused::Connection)?)
        } else {
            None
        };

        let id = EntryId(self.next_sequence());
        self.entries.insert(id, Entry { address, session: None });
        *self.addresses.entry(address).or_insert(0) += 1;
        Ok(Reserved { id, evicted })
    }

    /// Admits a connection whose handshake has proved its identity. It starts out idle.
    pub(crate) fn admit(
        &mut self,
        id: EntryId,
        identity: PeerKey,
        mut peer_type: PeerType,
        connection: C,
    ) -> Result<Admitted<C>, Refused> {
        let oldest_at_limit = self.oldest_if_at_limit(&identity, peer_type);

        // Once the staked connections are used up, a peer evicts one with less stake, or competes for the others.
        let mut outranked = None;
        if let (Some(capacity), PeerType::Staked(stake)) = (self.limits.capacity, peer_type)
            && self.staked >= capacity.staked_connections
        {
            outranked = self.least_staked_below(stake);
            if outranked.is_none() {
                peer_type = PeerType::Unstaked;
            }
        }

        let is_unstaked = peer_type == PeerType::Unstaked;
        let evicted = if let Some(oldest) = oldest_at_limit {
            let why = Refused::ConnectionOfIdentity;
            match self.identity_policy {
                IdentityPolicy::EvictOldest => self.remove(oldest).map(|connection| Evicted { connection, why }),
                IdentityPolicy::EvictIdle => Some(self.evict_idle(Eligible::Identity(identity), why)?),
                IdentityPolicy::Refuse => return Err(why),
            }
        } else if let Some(outranked) = outranked {
            let why = Refused::Connection;
            self.remove(outranked).map(|connection| Evicted { connection, why })
        } else if is_unstaked && self.unstaked >= self.limits.unstaked_connections_max {
            Some(self.evict_idle(Eligible::Unstaked, Refused::Connection)?)
        } else {
            None
        };

        let idle_key = self.next_sequence();
        if let Some(entry) = self.entries.get_mut(&id) {
            entry.session = Some(Session {
                identity,
                peer_type,
                connection,
                idle_key: Some(idle_key),
            });
            self.idle.insert(idle_key, id);
            self.unstaked += usize::from(is_unstaked);
            self.staked += usize::from(!is_unstaked);
        }

        let identity_entry = self.identities.entry(identity).or_default();
        identity_entry.connections.push_back(id);
        Ok(Admitted {
            bucket: Arc::clone(&identity_entry.bucket),
            evicted,
        })
    }

    /// Records what an admitted connection is doing.
    pub(crate) fn set_activity(&mut self, id: EntryId, activity: Activity) {
        let idle_key = self.next_sequence();
        let Some(session) = self.entries.get_mut(&id).and_then(|entry| entry.session.as_mut()) else {
            return;
        };

        if let Some(old_key) = session.idle_key.take() {
            self.idle.remove(&old_key);
        }
        if activity == Activity::Idle {
            session.idle_key = Some(idle_key);
            self.idle.insert(idle_key, id);
        }
    }

    /// Removes an entry, unless it has been evicted already. Returns its connection, if it was admitted.
    pub(crate) fn remove(&mut self, id: EntryId) -> Option<C> {
        let Entry { address, session } = self.entries.remove(&id)?;
        if let Some(count) = self.addresses.get_mut(&address) {
            *count -= 1;
            if *count == 0 {
                self.addresses.remove(&address);
            }
        }

        let session = session?;
        if let Some(old_key) = session.idle_key {
            self.idle.remove(&old_key);
        }
        self.unstaked -= usize::from(session.peer_type == PeerType::Unstaked);
        self.staked -= usize::from(session.peer_type != PeerType::Unstaked);

        if let Some(identity_entry) = self.identities.get_mut(&session.identity) {
            identity_entry.connections.retain(|other| *other != id);
            if identity_entry.connections.is_empty() {
                self.identities.remove(&session.identity);
            }
        }
        Some(session.connection)
    }

    /// An identity's oldest connection, if it has as many as it may.
    fn oldest_if_at_limit(&self, identity: &PeerKey, peer_type: PeerType) -> Option<EntryId> {
        let limit = match self.limits.capacity {
            Some(capacity) if peer_type != PeerType::Unstaked => capacity.connections_per_staked_peer,
            _ => self.limits.per_identity_max,
        };
        let connections = &self.identities.get(identity)?.connections;
        if connections.len() < limit {
            return None;
        }
        connections.front().copied()
    }

    /// The oldest connection with the least stake, if that is below this one. Agave picks the lesser of two at random.
    fn least_staked_below(&self, stake: u64) -> Option<EntryId> {
        let mut least = (stake, 0);
        for (id, entry) in &self.entries {
            if let Some(PeerType::Staked(other)) = entry.session.as_ref().map(|session| session.peer_type) {
                least = least.min((other, id.0));
            }
        }
        (least.0 < stake).then_some(EntryId(least.1))
    }

    /// Evicts the eligible connection that has been idle longest. Fails with `why` if there is none.
    fn evict_idle(&mut self, eligible: Eligible, why: Refused) -> Result<Evicted<C>, Refused> {
        let is_eligible = |id: &EntryId| self.entries.get(id).is_some_and(|entry| entry.is_among(eligible));
        let victim = self.idle.values().copied().find(is_eligible).ok_or(why)?;
        let connection = self.remove(victim).ok_or(why)?;
        Ok(Evicted { connection, why })
    }

    fn next_sequence(&mut self) -> u64 {
        self.sequence += 1;
        self.sequence
    }
}

impl<C> Entry<C> {
    fn is_among(&self, eligible: Eligible) -> bool {
        let Some(session) = &self.session else { return false };
        let is_unstaked = session.peer_type == PeerType::Unstaked;
        match eligible {
            Eligible::Unstaked => is_unstaked,
            Eligible::UnstakedFrom(address) => is_unstaked && self.address == address,
            Eligible::Identity(identity) => session.identity == identity,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{
        Activity::{Busy, Idle},
        IdentityPolicy::{EvictIdle, EvictOldest, Refuse},
        PeerType::{Staked, Unstaked},
        *,
    };

    const STAKED: PeerType = Staked(1);
    const LIMITS: QuicLimits = QuicLimits {
        connections_max: 20,
        unstaked_connections_max: 5,
        per_address_max: 3,
        per_identity_max: 2,
        ..QuicLimits::DEFAULT
    };

    /// Each connection is the number of its entry.
    type Table = ConnectionTable<u64>;

    #[derive(Debug, PartialEq)]
    struct Connected {
        id: EntryId,
        evicted: Vec<u64>,
    }

    fn identity(number: u8) -> PeerKey {
        PeerKey::Identity([number; 32].into())
    }

    fn address(number: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, number])
    }

    /// Takes a connection through both checks, as the acceptor does.
    fn connect(table: &mut Table, from: u8, peer: u8, peer_type: PeerType) -> Result<Connected, Refused> {
        let Reserved { id, evicted } = table.reserve(address(from))?;
        let admitted = table.admit(id, identity(peer), peer_type, id.0).inspect_err(|_| {
            table.remove(id);
        })?;
        let evicted = evicted
            .into_iter()
            .chain(admitted.evicted)
            .map(|evicted| evicted.connection)
            .collect();
        Ok(Connected { id, evicted })
    }

    #[test]
    fn a_full_address_evicts_its_longest_idle_connection_and_never_a_busy_one() {
        let mut table = Table::new(LIMITS, EvictIdle);
        let connected = [1, 2, 3].map(|peer| connect(&mut table, 1, peer, Unstaked));
        assert_eq!(
            connected,
            [1, 3, 5].map(|id| Ok(Connected {
                id: EntryId(id),
                evicted: vec![]
            }))
        );

        table.set_activity(EntryId(1), Busy);
        assert_eq!(connect(&mut table, 1, 4, Unstaked).expect("one is idle").evicted, [3]);
        assert!(
            connect(&mut table, 2, 9, Unstaked)
                .expect("another address")
                .evicted
                .is_empty()
        );

        table.set_activity(EntryId(1), Idle);
        assert_eq!(
            connect(&mut table, 1, 5, Unstaked).expect("one is idle").evicted,
            [5],
            "1 became idle later"
        );

        let idle: Vec<EntryId> = table.idle.values().copied().collect();
        for id in idle {
            table.set_activity(id, Busy);
        }
        assert_eq!(connect(&mut table, 1, 6, Unstaked), Err(Refused::ConnectionOfAddress));

        table.remove(EntryId(1));
        assert!(
            connect(&mut table, 1, 6, Unstaked)
                .expect("an entry is free")
                .evicted
                .is_empty()
        );
    }

    #[test]
    fn a_new_handshake_evicts_neither_handshakes_nor_staked_peers() {
        let mut table = Table::new(LIMITS, EvictIdle);
        connect(&mut table, 1, 1, STAKED).expect("below the limit");
        connect(&mut table, 1, 2, STAKED).expect("below the limit");
        table.reserve(address(1)).expect("below the limit");
        assert_eq!(
            table.reserve(address(1)).map(|reserved| reserved.id),
            Err(Refused::ConnectionOfAddress)
        );
    }

    #[test]
    fn the_per_identity_limit_evicts_according_to_its_policy() {
        for (policy, activity, expected) in [
            (EvictIdle, Busy, Err(Refused::ConnectionOfIdentity)),
            (EvictIdle, Idle, Ok(vec![1])),
            (EvictOldest, Busy, Ok(vec![1])),
        ] {
            let mut table = Table::new(LIMITS, policy);
            for from in 1..=2 {
                let id = connect(&mut table, from, 1, STAKED).expect("below the limit").id;
                table.set_activity(id, activity);
            }

            let third = connect(&mut table, 3, 1, STAKED).map(|connected| connected.evicted);
            assert_eq!(third, expected);
            assert_eq!(table.identities[&identity(1)].connections.len(), 2);
        }
    }

    #[test]
    fn unstaked_peers_leave_capacity_for_staked_ones_and_no_entry_leaks() {
        let mut table = Table::new(LIMITS, EvictOldest);
        let mut evicted = 0;
        for peer in 0..100 {
            evicted += connect(&mut table, peer, peer, Unstaked)
                .expect("the oldest is evicted")
                .evicted
                .len();
        }
        assert_eq!((evicted, table.unstaked, table.entries.len()), (95, 5, 5));

        let staked = connect(&mut table, 200, 200, STAKED).expect("capacity is reserved for staked peers");
        assert!(staked.evicted.is_empty());

        table.remove(staked.id);
        let remaining: Vec<EntryId> = table.entries.keys().copied().collect();
        for id in remaining {
            table.remove(id);
        }
        assert!(table.identities.is_empty() && table.addresses.is_empty() && table.idle.is_empty());
        assert_eq!(table.unstaked, 0);
    }

    #[test]
    fn agaves_rules_allow_a_peer_8_connections_or_16_with_stake() {
        let mut table = Table::new(QuicLimits::agave_tpu(crate::quic::TpuCapacity::DEFAULT), Refuse);
        let mut admitted = |peer, peer_type| {
            (0..20)
                .filter(|_| connect(&mut table, 1, peer, peer_type).is_ok())
                .count()
        };
        assert_eq!([admitted(1, Unstaked), admitted(2, STAKED)], [8, 16]);
    }

    #[test]
    fn under_agaves_rules_staked_peers_overflow_into_the_unstaked_connections() {
        let capacity = crate::quic::TpuCapacity {
            staked_connections: 2,
            unstaked_connections: 3,
            ..crate::quic::TpuCapacity::DEFAULT
        };
        let mut table = Table::new(QuicLimits::agave_tpu(capacity), Refuse);
        let evicted: Vec<usize> = (0..7)
            .map(|peer| connect(&mut table, 1, peer, STAKED).unwrap().evicted.len())
            .collect();
        assert_eq!(evicted, [0, 0, 0, 0, 0, 1, 1]);
        assert_eq!([table.staked, table.unstaked], [2, 3]);
    }

    #[test]
    fn a_larger_stake_evicts_the_smallest_even_if_that_is_busy_and_unstaked_peers_are_refused() {
        let capacity = crate::quic::TpuCapacity {
            staked_connections: 2,
            unstaked_connections: 0,
            ..crate::quic::TpuCapacity::DEFAULT
        };
        let mut table = Table::new(QuicLimits::agave_tpu(capacity), Refuse);
        connect(&mut table, 1, 1, Staked(30)).expect("below the limit");
        let smallest = connect(&mut table, 2, 2, Staked(10)).expect("below the limit").id;
        table.set_activity(smallest, Busy);

        assert_eq!(connect(&mut table, 3, 3, Staked(10)), Err(Refused::Connection));
        assert_eq!(
            connect(&mut table, 4, 4, Staked(20)).expect("it has more").evicted,
            [smallest.0]
        );
        assert_eq!([table.staked, table.unstaked], [2, 0]);
    }
}

//! Who is connected to this node, who may still connect, and who gives way: the peer that has been idle for longest.

use super::QuicLimits;
use crate::traffic::Refused;
use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    net::IpAddr,
    sync::{Arc, Mutex},
};
use sundog_types::{Pubkey, rate::Bucket};

/// How much of its rate one identity has used, over all its connections.
pub(super) type SharedBucket = Arc<Mutex<Bucket>>;

/// One identity's connections by number, the oldest first.
#[derive(Default)]
struct Identity {
    visits: VecDeque<u64>,
    bucket: SharedBucket,
}

/// What happens when an identity that has as many connections as it may have opens another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OverLimit {
    /// The oldest one is closed: if the node was restarted, its live connection is the newest.
    Replace,
    /// The one that has been idle for longest is closed; if none is idle, the new one is.
    Refuse,
}

/// A connection, or a handshake.
struct Visit<C> {
    address: IpAddr,
    /// None during the handshake, which ends soon in any case.
    guest: Option<Guest<C>>,
}

struct Guest<C> {
    identity: Pubkey,
    staked: bool,
    connection: C,
    /// None while it is sending something.
    idle_since: Option<u64>,
}

/// A connection that has to go, and the limit that required it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Evicted<C> {
    pub connection: C,
    pub why: Refused,
}

/// All peers that are connected.
pub(super) struct ConnectionTable<C> {
    limits: QuicLimits,
    over_limit: OverLimit,
    visits: HashMap<u64, Visit<C>>,
    /// Guests by when they became idle.
    idle: BTreeMap<u64, u64>,
    addresses: HashMap<IpAddr, usize>,
    identities: HashMap<Pubkey, Identity>,
    unstaked: usize,
    /// The last number given to a visit, or to a moment at which a guest became idle.
    next: u64,
}

impl<C> ConnectionTable<C> {
    pub fn new(limits: QuicLimits, over_limit: OverLimit) -> Self {
        Self {
            limits,
            over_limit,
            visits: HashMap::new(),
            idle: BTreeMap::new(),
            addresses: HashMap::new(),
            identities: HashMap::new(),
            unstaked: 0,
            next: 0,
        }
    }

    fn number(&mut self) -> u64 {
        self.next += 1;
        self.next
    }

    /// Lets a handshake from an address begin, and gives it a number. Each must end with [`Self::leave`].
    ///
    /// If there is no place, a guest without stake gives way. A newcomer has not shown yet who it is, so no guest with
    /// stake gives way to it.
    pub fn greet(&mut self, address: IpAddr) -> Result<(u64, Option<Evicted<C>>), Refused> {
        let leaves = if self.addresses.get(&address).is_some_and(|count| *count >= self.limits.per_address_max) {
            let same = |visit: &Visit<C>, guest: &Guest<C>| !guest.staked && visit.address == address;
            Some(self.dismiss(Refused::ConnectionOfAddress, same)?)
        } else if self.visits.len() >= self.limits.connections_max {
            Some(self.dismiss(Refused::Connection, |_, guest| !guest.staked)?)
        } else {
            None
        };
        let number = self.number();
        self.visits.insert(number, Visit { address, guest: None });
        *self.addresses.entry(address).or_insert(0) += 1;
        Ok((number, leaves))
    }

    /// Admits an identity's connection, and returns the identity's bucket.
    pub fn enter(
        &mut self,
        number: u64,
        identity: Pubkey,
        staked: bool,
        connection: C,
    ) -> Result<(SharedBucket, Option<Evicted<C>>), Refused> {
        let own = self.identities.get(&identity).filter(|own| own.visits.len() >= self.limits.per_identity_max);
        let oldest = own.and_then(|own| own.visits.front().copied());
        let leaves = match (oldest, self.over_limit) {
            (Some(oldest), OverLimit::Replace) => {
                let connection = self.remove(oldest).map(|guest| guest.connection);
                connection.map(|connection| Evicted { connection, why: Refused::ConnectionOfIdentity })
            }
            (Some(_), OverLimit::Refuse) => {
                Some(self.dismiss(Refused::ConnectionOfIdentity, |_, guest| guest.identity == identity)?)
            }
            (None, _) if !staked && self.unstaked >= self.limits.unstaked_connections_max => {
                Some(self.dismiss(Refused::Connection, |_, guest| !guest.staked)?)
            }
            (None, _) => None,
        };
        let since = self.number();
        if let Some(visit) = self.visits.get_mut(&number) {
            visit.guest = Some(Guest { identity, staked, connection, idle_since: Some(since) });
            self.idle.insert(since, number);
            self.unstaked += usize::from(!staked);
        }
        let own = self.identities.entry(identity).or_default();
        own.visits.push_back(number);
        Ok((Arc::clone(&own.bucket), leaves))
    }

    /// A guest begins to send something, or has finished sending it.
    pub fn sends(&mut self, number: u64, busy: bool) {
        let since = self.number();
        let Some(guest) = self.visits.get_mut(&number).and_then(|visit| visit.guest.as_mut()) else { return };
        if let Some(since) = guest.idle_since.take() {
            self.idle.remove(&since);
        }
        if !busy {
            guest.idle_since = Some(since);
            self.idle.insert(since, number);
        }
    }

    /// A handshake or connection ended.
    pub fn leave(&mut self, number: u64) {
        self.remove(number);
    }

    /// Removes the guest that has been idle for longest among those that may go.
    fn dismiss(&mut self, why: Refused, may_go: impl Fn(&Visit<C>, &Guest<C>) -> bool) -> Result<Evicted<C>, Refused> {
        let goes = |number: &&u64| {
            let visit = self.visits.get(number);
            visit
                .and_then(|visit| Some((visit, visit.guest.as_ref()?)))
                .is_some_and(|(visit, guest)| may_go(visit, guest))
        };
        let number = self.idle.values().find(goes).copied().ok_or(why)?;
        let guest = self.remove(number).ok_or(why)?;
        Ok(Evicted { connection: guest.connection, why })
    }

    fn remove(&mut self, number: u64) -> Option<Guest<C>> {
        let Visit { address, guest } = self.visits.remove(&number)?;
        if let Some(count) = self.addresses.get_mut(&address) {
            *count -= 1;
            if *count == 0 {
                self.addresses.remove(&address);
            }
        }
        let guest = guest?;
        if let Some(since) = guest.idle_since {
            self.idle.remove(&since);
        }
        self.unstaked -= usize::from(!guest.staked);
        if let Some(own) = self.identities.get_mut(&guest.identity) {
            own.visits.retain(|other| *other != number);
            if own.visits.is_empty() {
                self.identities.remove(&guest.identity);
            }
        }
        Some(guest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: QuicLimits = QuicLimits {
        connections_max: 20,
        unstaked_connections_max: 5,
        per_address_max: 3,
        per_identity_max: 2,
        ..QuicLimits::DEFAULT
    };

    fn identity(number: u8) -> Pubkey {
        Pubkey::from([number; 32])
    }

    fn address(number: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, number])
    }

    /// Connects, and says which connections had to go, by number.
    fn connect(
        table: &mut ConnectionTable<u64>,
        from: u8,
        (identity_of, staked): (u8, bool),
    ) -> Result<(u64, Vec<u64>), Refused> {
        let (number, first) = table.greet(address(from))?;
        let entered = table.enter(number, identity(identity_of), staked, number);
        let (_, second) = entered.inspect_err(|_| table.leave(number))?;
        Ok((number, first.into_iter().chain(second).map(|leaves| leaves.connection).collect()))
    }

    #[test]
    fn a_full_address_evicts_its_longest_idle_connection_and_never_a_busy_one() {
        let mut table = ConnectionTable::new(LIMITS, OverLimit::Refuse);
        let mut come = |number| connect(&mut table, 1, (number, false));
        assert_eq!([come(1), come(2), come(3)], [Ok((1, vec![])), Ok((3, vec![])), Ok((5, vec![]))]);
        table.sends(1, true);
        assert_eq!(connect(&mut table, 1, (4, false)).expect("there is an idle one").1, [3]);
        assert!(connect(&mut table, 2, (9, false)).expect("another address").1.is_empty());
        table.sends(1, false);
        assert_eq!(connect(&mut table, 1, (5, false)).expect("there is an idle one").1, [5], "1 was idle for less");
        let all: Vec<u64> = table.idle.values().copied().collect();
        all.into_iter().for_each(|number| table.sends(number, true));
        assert_eq!(connect(&mut table, 1, (6, false)), Err(Refused::ConnectionOfAddress));
        table.leave(1);
        assert!(connect(&mut table, 1, (6, false)).expect("a place came back").1.is_empty());
    }

    #[test]
    fn a_new_handshake_evicts_neither_handshakes_nor_staked_peers() {
        let mut table = ConnectionTable::new(LIMITS, OverLimit::Refuse);
        connect(&mut table, 1, (1, true)).expect("there is room");
        connect(&mut table, 1, (2, true)).expect("there is room");
        table.greet(address(1)).expect("there is room");
        assert_eq!(table.greet(address(1)).map(|greeted| greeted.0), Err(Refused::ConnectionOfAddress));
    }

    #[test]
    fn the_per_identity_limit_evicts_according_to_its_policy() {
        for (over_limit, busy, expected) in [
            (OverLimit::Refuse, true, Err(Refused::ConnectionOfIdentity)),
            (OverLimit::Refuse, false, Ok(vec![1])),
            (OverLimit::Replace, true, Ok(vec![1])),
        ] {
            let mut table = ConnectionTable::new(LIMITS, over_limit);
            for from in 1..=2 {
                let (number, _) = connect(&mut table, from, (1, true)).expect("there is room");
                table.sends(number, busy);
            }
            let third = connect(&mut table, 3, (1, true)).map(|(_, left)| left);
            assert_eq!(third, expected);
            assert_eq!(table.identities[&identity(1)].visits.len(), 2);
        }
    }

    #[test]
    fn unstaked_peers_leave_capacity_for_staked_ones_and_no_entry_leaks() {
        let mut table = ConnectionTable::new(LIMITS, OverLimit::Replace);
        let strangers = (0..100).map(|number| connect(&mut table, number, (number, false)).expect("the oldest goes"));
        let left: usize = strangers.map(|(_, left)| left.len()).sum();
        assert_eq!((left, table.unstaked, table.visits.len()), (95, 5, 5));
        let (staked, left) = connect(&mut table, 200, (200, true)).expect("there is room for stake");
        assert!(left.is_empty());
        table.leave(staked);
        let all: Vec<u64> = table.visits.keys().copied().collect();
        all.into_iter().for_each(|number| table.leave(number));
        assert!(table.identities.is_empty() && table.addresses.is_empty() && table.idle.is_empty());
        assert_eq!(table.unstaked, 0);
    }
}

//! Pushes new values to a few peers at a time, who pass them on (protocol/gossip.md#push).
//!
//! ```text
//!  table's history --cursor--> fresh? may be pushed? --bucket--> active set --> up to nine peers
//!                                                                   ^ rotated, without peers that pruned the origin
//!  pushed copies ---> who was in time? --> after twenty: the best stay, the others are sent a prune
//! ```

pub mod active;
pub mod gate;
pub mod received;

use crate::{
    ping::Pings,
    registry::AddressSpace,
    roster::Roster,
    table::Table,
    wire::{contact::ContactInfo, value::CrdsValue},
};
use active::ActiveSet;
use bytes::Bytes;
pub use gate::StakeGate;
use received::{Due, Received};
use std::net::SocketAddr;
use sundog_types::{Now, Pubkey, ping::Place};

#[doc(hidden)]
pub use crate::table::{FRESH_FOR, is_fresh};

/// How many peers one value is pushed to.
pub const FANOUT: usize = 9;

/// Values pushed in one round. The rest goes out in the next round.
pub const VALUES_PER_ROUND: usize = 4_096;

/// Tracks which peers we push to, how much of the table's history is pushed, and who pushes to us.
pub struct Push {
    /// The peers that we push to.
    pub(crate) active: ActiveSet,
    /// Who pushes which origins' values to us.
    pub(crate) received: Received,
    /// The prunes that wait to be sent.
    pub(crate) due: Due,
    cursor: u64,
    fanout: usize,
}

/// Values, and all addresses that are sent exactly these.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Parcel {
    pub to: Vec<SocketAddr>,
    /// The encoded values.
    pub values: Vec<Bytes>,
}

/// What pushes depend on, besides the active set.
pub struct View<'a> {
    pub now: Now,
    pub table: &'a Table,
    /// Which nodes have proven where they listen.
    pub pings: &'a Pings,
    /// Which nodes may publish which kinds.
    pub gate: &'a StakeGate,
    /// The members, if they are given.
    pub roster: Option<&'a Roster>,
}

impl View<'_> {
    fn is_pushed(&self, value: &CrdsValue) -> bool {
        is_fresh(value.wallclock(), self.now.unix_ms) && self.gate.may_push(value.data())
    }

    /// Where `peer` listens, if that is proven.
    pub(crate) fn address(&self, peer: &Pubkey) -> Option<SocketAddr> {
        let address = match self.roster {
            Some(roster) => roster.gossip_of(peer)?,
            None => self.table.contact(peer)?.gossip()?,
        };
        self.pings.is_proven(self.now, &(*peer, address)).then_some(address)
    }
}

impl Push {
    /// Has no peers to push to yet. Each value will go to `fanout` peers.
    #[must_use]
    pub fn new(fanout: usize) -> Self {
        let (active, received, due) = Default::default();
        Self { active, received, due, cursor: 0, fanout }
    }

    /// Whether everything in the table's history has been pushed.
    #[must_use]
    pub const fn is_done(&self, table: &Table) -> bool {
        self.cursor == table.next_order()
    }

    pub(crate) fn check_invariants(&self, table: &Table) {
        assert!(self.cursor <= table.next_order(), "gossip: the push cursor must not pass the newest value");
    }

    /// The values that are new in the table since the last call, with their receivers; at most [`VALUES_PER_ROUND`].
    pub fn collect(&mut self, view: &View<'_>) -> Vec<Parcel> {
        let (mut values, mut chosen) = (Vec::new(), Vec::new());
        let first = self.cursor;
        self.cursor = view.table.next_order();
        for (taken, (order, value)) in view.table.since(first).enumerate() {
            if taken == VALUES_PER_ROUND {
                self.cursor = order;
                break;
            }
            if !view.is_pushed(value) {
                continue;
            }
            let origin = value.origin();
            let bucket = self.active.bucket(view.table.stake(&origin));
            self.active.look_up(view.now, bucket, |peer| view.address(peer));
            let before = chosen.len();
            self.active.receivers(bucket, &origin, self.fanout, |address| chosen.push((address, values.len())));
            if chosen.len() > before {
                values.push(value.bytes().clone());
            }
        }
        parcels(chosen, &values)
    }

    /// Queues a prune for each redundant relayer of an origin.
    pub(crate) fn queue_prunes(&mut self, origin: &Pubkey, table: &Table) {
        for late in self.received.select_prunes(origin, self.active.own_stake, |node| table.stake(node)) {
            self.due.note(late, *origin);
        }
    }

    /// Bytes held, at most.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.active.held_bytes() + self.received.held_bytes() + self.due.held_bytes()
    }
}

/// What [`Push::held_bytes`] never exceeds.
pub const PUSH_BYTES_MAX: usize = active::ACTIVE_BYTES_MAX + received::RECEIVED_BYTES_MAX + received::DUE_BYTES_MAX;

fn numbers(run: &[(SocketAddr, usize)]) -> impl Iterator<Item = usize> {
    run.iter().map(|(_, number)| *number)
}

/// Groups receivers that get the same values, so that these are packed once.
fn parcels(mut chosen: Vec<(SocketAddr, usize)>, values: &[Bytes]) -> Vec<Parcel> {
    chosen.sort_unstable();
    let mut runs: Vec<&[(SocketAddr, usize)]> = chosen.chunk_by(|a, b| a.0 == b.0).collect();
    runs.sort_by(|a, b| numbers(a).cmp(numbers(b)));
    let alike = runs.chunk_by(|a, b| numbers(a).eq(numbers(b)));
    let parcel = |runs: &[&[(SocketAddr, usize)]]| Parcel {
        to: runs.iter().map(|run| run[0].0).collect(),
        values: numbers(runs[0]).map(|number| values[number].clone()).collect(),
    };
    alike.map(parcel).collect()
}

/// The node and gossip address of `contact`, if we may talk to that address.
#[must_use]
pub fn gossip_place(contact: &ContactInfo, space: AddressSpace) -> Option<Place> {
    let address = contact.gossip().filter(|address| space.allows(address))?;
    Some((contact.from, address))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::contact::ContactInfo;
    use crate::{
        CrdsData,
        table::{Limits, Stakes},
        wire::slots::EpochSlots,
    };
    use solana_keypair::Keypair;
    use std::sync::Arc;
    use sundog_types::{
        peer::Addresses,
        ping::{Ping, Pong},
        sign::{Identity, Sign as _},
    };

    const NOW: Now = Now { mono_us: 1_000_000, unix_ms: 1_760_000_000_000 };

    fn signer(number: u8) -> Identity {
        Identity::new(Keypair::new_from_array([number; 32]))
    }

    fn listens(number: u8) -> SocketAddr {
        SocketAddr::new([10, 0, 0, number].into(), 8_000)
    }

    fn contact(number: u8) -> CrdsValue {
        let signer = signer(number);
        let addresses = Addresses { gossip: Some(listens(number)), ..Addresses::default() };
        let mut info = ContactInfo::new(signer.identity(), 1, 7, &addresses);
        info.wallclock = NOW.unix_ms;
        CrdsValue::sign(CrdsData::ContactInfo(Box::new(info)), &signer)
    }

    fn slots(number: u8, index: u8, wallclock: u64) -> CrdsValue {
        let signer = signer(number);
        let data = EpochSlots { from: signer.identity(), parts: Vec::new(), wallclock };
        CrdsValue::sign(CrdsData::EpochSlots(index, data), &signer)
    }

    fn prove(pings: &mut Pings, number: u8) {
        let place = (signer(number).identity(), listens(number));
        let Ping { token, .. } = pings.ping_if_due(NOW, place).expect("first meeting");
        assert!(pings.pong(NOW, place.1, &Pong::answer(&token, &signer(number)), false).is_ok());
    }

    #[test]
    fn stale_values_stay_and_a_round_pushes_so_many_values_and_the_next_the_rest() {
        let me = Arc::new(signer(0));
        let mut pings = Pings::new(me.clone(), [1; 32]);
        let mut table = Table::new(me.identity(), Limits::default());
        let gate = StakeGate::new(Stakes::default());
        let mut push = Push::new(FANOUT);
        for number in 1..=40 {
            table.offer(NOW, contact(number));
            push.active.welcome(signer(number).identity(), listens(number));
        }
        for number in 1..=5 {
            prove(&mut pings, number);
        }
        let mut left = 5_000;
        'fill: for number in 1..=40 {
            for index in 0..200 {
                if left == 0 {
                    break 'fill;
                }
                left -= 1;
                table.offer(NOW, slots(number, index, NOW.unix_ms));
            }
        }
        table.offer(NOW, slots(39, 0, NOW.unix_ms - 15_001));
        let held = table.len();
        let view = View { now: NOW, table: &table, pings: &pings, gate: &gate, roster: None };
        let mut pushed = Vec::new();
        while !push.is_done(&table) {
            let parcels = push.collect(&view);
            let mut values: Vec<&Bytes> = parcels.iter().flat_map(|parcel| &parcel.values).collect();
            values.sort();
            values.dedup();
            pushed.push(values.len());
            for parcel in &parcels {
                assert!(
                    parcel.to.iter().all(|to| (1..=5).map(listens).any(|proven| proven == *to)),
                    "only proven ones"
                );
            }
        }
        assert_eq!(pushed, [VALUES_PER_ROUND, held - VALUES_PER_ROUND - 1]);
        assert!(push.collect(&view).is_empty());
    }
}

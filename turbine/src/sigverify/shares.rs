//! Divides the verification queue between senders, so that a flood from one leaves room for the others.

use crate::{ArrivalPath, Sender};
use std::{collections::BTreeMap, net::IpAddr};
use sundog_types::{Pubkey, rate::Host};

/// The account that a queued shred is charged to. Senders that cost nothing to invent have to share one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Share {
    /// A staked peer, authenticated by QUIC.
    Staked(Pubkey),
    /// The host of a staked peer. UDP does not authenticate the sender, so the address is all that we have.
    Host(Host),
    /// All unstaked QUIC peers.
    Unstaked,
    /// All other UDP senders.
    Udp,
    /// All responses to our repair requests.
    Repair,
}

impl Share {
    /// The share for a shred from `source`.
    pub(crate) fn of(
        source: ArrivalPath,
        is_staked: impl Fn(&Pubkey) -> bool,
        is_staked_ip: impl Fn(&IpAddr) -> bool,
    ) -> Self {
        let ArrivalPath::Turbine { from, .. } = source else {
            return Self::Repair;
        };
        match from {
            Sender::Peer(peer) if is_staked(&peer) => Self::Staked(peer),
            Sender::Peer(_) => Self::Unstaked,
            Sender::Address(from) if is_staked_ip(&from.ip().to_canonical()) => Self::Host(Host::of(&from)),
            Sender::Address(_) => Self::Udp,
        }
    }
}

/// Tracks how much of a fixed capacity each share uses.
#[derive(Debug)]
pub(crate) struct Shares {
    capacity: usize,
    used: usize,
    used_by: BTreeMap<Share, usize>,
}

impl Shares {
    pub(crate) fn new(capacity: usize) -> Self {
        Self {
            capacity,
            used: 0,
            used_by: BTreeMap::new(),
        }
    }

    pub(crate) fn used(&self) -> usize {
        self.used
    }

    /// Whether a share may take one more entry.
    ///
    /// A share with no entries may take any free one, and an eighth of the capacity is reserved for such shares. Any
    /// other may grow to half of the free space outside that reserve. A lone sender therefore gets nearly a third of
    /// the capacity, and several greedy ones converge on equal parts.
    pub(crate) fn has_room(&self, share: Share) -> bool {
        let used = self.used_by.get(&share).copied().unwrap_or(0);
        let free = self.capacity.saturating_sub(self.used);
        if used == 0 {
            free > 0
        } else {
            used.saturating_mul(2) < free.saturating_sub(self.capacity / 8)
        }
    }

    pub(crate) fn check_invariants(&self) {
        assert!(
            self.used <= self.capacity,
            "turbine: senders' shares must stay within their capacity"
        );
        assert!(
            self.used_by.len() <= self.used,
            "turbine: a share that holds nothing must be removed"
        );
        assert_eq!(
            self.used_by.is_empty(),
            self.used == 0,
            "turbine: each waiting item must count against a share"
        );
    }

    pub(crate) fn take(&mut self, share: Share) {
        self.used += 1;
        *self.used_by.entry(share).or_default() += 1;
    }

    pub(crate) fn release(&mut self, share: Share) {
        let Some(used) = self.used_by.get_mut(&share) else {
            return;
        };
        *used -= 1;
        self.used -= 1;
        if *used == 0 {
            self.used_by.remove(&share);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fill(shares: &mut Shares, share: Share) -> usize {
        let mut taken = 0;
        while shares.has_room(share) {
            shares.take(share);
            taken += 1;
        }
        taken
    }

    #[test]
    fn each_sender_gets_nearly_a_third_of_the_free_capacity() {
        let mut shares = Shares::new(800);
        assert_eq!(fill(&mut shares, Share::Udp), 234);
        assert_eq!(fill(&mut shares, Share::Unstaked), 156);
        assert_eq!(shares.used(), 390);
        for _ in 0..234 {
            shares.release(Share::Udp);
        }
        assert_eq!(shares.used(), 156);
        shares.release(Share::Udp);
        assert_eq!(shares.used(), 156, "nothing to give back");
    }

    #[test]
    fn over_udp_each_host_of_a_staked_node_has_its_own_share() {
        let home = IpAddr::from([10, 0, 0, 1]);
        let share = |ip: [u8; 4], port| {
            let source = ArrivalPath::Turbine {
                layer: 0,
                from: Sender::Address((ip, port).into()),
            };
            Share::of(source, |_| false, |host| *host == home || host.is_loopback())
        };
        assert_eq!(share([10, 0, 0, 1], 1), share([10, 0, 0, 1], 2), "ports cost nothing");
        assert_ne!(share([10, 0, 0, 1], 1), Share::Udp);
        assert_eq!(share([10, 0, 0, 2], 1), Share::Udp);
        assert_ne!(
            share([127, 0, 0, 1], 1),
            share([127, 0, 0, 1], 2),
            "two nodes of a localnet"
        );
    }

    #[test]
    fn many_greedy_senders_leave_room_for_an_honest_one() {
        let mut shares = Shares::new(1_024);
        let greedy: Vec<_> = (0..100)
            .map(|number| Share::Staked(Pubkey::new_from_array([number; 32])))
            .collect();
        let honest = Share::Staked(Pubkey::new_from_array([200; 32]));
        for round in 0..200 {
            for share in &greedy {
                fill(&mut shares, *share);
                assert!(shares.has_room(honest), "round {round}");
            }
            assert!(shares.used() <= 1_024);
            // An eighth of what waits is finished.
            for share in &greedy {
                for _ in 0..shares.used_by.get(share).copied().unwrap_or(0).div_ceil(8) {
                    shares.release(*share);
                }
            }
        }
    }
}

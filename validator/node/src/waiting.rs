//! Waiting, after a coordinated restart, until enough of the stake is online.

use std::{collections::BTreeMap, fmt, net::SocketAddr, time::Duration};
use sundog_types::{
    Now, Pubkey, Slot,
    compact::{CompactCollect, CompactSort},
    peer::Peer,
};

/// The cluster goes on once this much of the stake is online, in percent (protocol/tower.md#levels): more than the two
/// thirds that it needs, as some of it will not come back at once.
pub(crate) const SUPERMAJORITY_PERCENT: u128 = sundog_faults::hard_fork::SUPERMAJORITY_PERCENT as u128;
/// A node that was not heard of for longer than this counts as offline: contact infos are renewed twice in that time.
const SEEN_WITHIN: Duration = Duration::from_secs(15);
/// How often the log says who is online.
const REPORT_EVERY: Duration = Duration::from_secs(10);
/// The most addresses on another shred version that are remembered. Further ones are ignored.
const ELSEWHERE_MAX: usize = 64;
/// The most missing nodes, and the most addresses, that a log line names.
const LISTED_MAX: usize = 8;

/// A node that waits at the slot of a restart. It neither votes nor makes blocks until enough of the stake is online.
#[derive(Clone, Debug)]
pub(super) struct Wait {
    last_report: Option<Now>,
    /// The online stake at the last check.
    pub(super) online_stake: OnlineStake,
}

/// How much of the stake is online, and which nodes are missing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OnlineStake {
    /// The slot waited at.
    pub slot: Slot,
    /// Stake of the nodes that are in gossip with this node's shred version, its own included, in lamports.
    pub present: u128,
    /// Stake of all, in lamports.
    pub total: u128,
    /// Staked nodes that are not in gossip, with their stake, the largest first.
    pub missing: Vec<(Pubkey, u64)>,
    /// Addresses of staked nodes that are on another shred version, and on which.
    pub elsewhere: BTreeMap<SocketAddr, u16>,
}

impl Wait {
    /// A wait at the slot of a restart.
    pub(super) fn at(slot: Slot) -> Self {
        Self {
            last_report: None,
            online_stake: OnlineStake {
                slot,
                ..OnlineStake::default()
            },
        }
    }

    /// Notes a node that is on another shred version.
    pub(super) fn note_other_shred_version(&mut self, address: SocketAddr, version: u16) {
        let elsewhere = &mut self.online_stake.elsewhere;
        if elsewhere.len() < ELSEWHERE_MAX || elsewhere.contains_key(&address) {
            elsewhere.insert(address, version);
        }
    }

    /// Counts the online stake again, and returns whether a report is due. `stakes` are by node as of the restart slot,
    /// and `peers` have this node's shred version.
    pub(super) fn refresh(&mut self, now: Now, me: Pubkey, stakes: &BTreeMap<Pubkey, u64>, peers: &[Peer]) -> bool {
        let seen = peers
            .iter()
            .filter(|peer| now.since(peer.last_seen) <= SEEN_WITHIN)
            .map(|peer| peer.identity);
        let online = seen.chain([me]).collect_set();
        let staked = stakes
            .iter()
            .filter(|(_, stake)| **stake > 0)
            .map(|(node, stake)| (*node, *stake));
        let (present, mut missing): (Vec<_>, Vec<_>) = staked.partition(|(node, _)| online.contains(node));
        missing.compact_sort_by_key(|(node, stake)| (std::cmp::Reverse(*stake), *node));

        let sum = |nodes: &[(Pubkey, u64)]| nodes.iter().map(|(_, stake)| u128::from(*stake)).sum::<u128>();
        self.online_stake.present = sum(&present);
        self.online_stake.total = sum(&present) + sum(&missing);
        self.online_stake.missing = missing;

        let due = self
            .last_report
            .is_none_or(|last_report| now.since(last_report) >= REPORT_EVERY);
        if due {
            self.last_report = Some(now);
        }
        due
    }
}

impl OnlineStake {
    /// Whether enough of the stake is online.
    #[must_use]
    pub(crate) const fn suffices(&self) -> bool {
        self.total > 0 && self.present * 100 >= self.total * SUPERMAJORITY_PERCENT
    }

    /// The share of the stake that is online, in whole percent.
    #[must_use]
    pub fn percent(&self) -> u64 {
        u64::try_from(self.present * 100 / self.total.max(1)).unwrap_or_default()
    }
}

impl fmt::Display for OnlineStake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let percent = self.percent();
        let slot = self.slot;
        write!(
            f,
            "{percent}% of the stake is in gossip at slot {slot}, {SUPERMAJORITY_PERCENT}% is needed"
        )?;

        for (index, (node, stake)) in self.missing.iter().take(LISTED_MAX).enumerate() {
            let separator = if index == 0 { "; missing: " } else { ", " };
            let tenths = u128::from(*stake) * 1_000 / self.total.max(1);
            write!(f, "{separator}{node} ({}.{}%)", tenths / 10, tenths % 10)?;
        }
        if self.missing.len() > LISTED_MAX {
            write!(f, " and {} more", self.missing.len() - LISTED_MAX)?;
        }

        if !self.suffices() && !self.missing.is_empty() {
            f.write_str(" (if they are gone for good, see `sundog ledger destake --help`)")?;
        }

        for (index, (address, version)) in self.elsewhere.iter().take(LISTED_MAX).enumerate() {
            let separator = if index == 0 {
                "; on a different shred version: "
            } else {
                ", "
            };
            write!(f, "{separator}{address} ({version})")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::peer::{Addresses, Version};

    const START: Now = Now {
        mono_us: 60_000_000,
        unix_ms: 0,
    };

    fn node(number: u8) -> Pubkey {
        Pubkey::new_from_array([number; 32])
    }

    fn peer(number: u8, last_seen: Now) -> Peer {
        Peer {
            identity: node(number),
            addresses: Addresses::default(),
            stake: 100,
            last_seen,
            shred_version: 7,
            version: Version::default(),
            outset_us: 0,
            lowest_slot: Slot::ZERO,
        }
    }

    fn five_equal_stakes() -> BTreeMap<Pubkey, u64> {
        (1..=5).map(|number| (node(number), 100)).collect()
    }

    /// Lets node 1 of five see these others. Returns whether enough stake is online, and whether a report is due.
    fn refresh(wait: &mut Wait, now: Now, others: &[u8]) -> (bool, bool) {
        let peers: Vec<Peer> = others.iter().map(|number| peer(*number, START)).collect();
        let due = wait.refresh(now, node(1), &five_equal_stakes(), &peers);
        (wait.online_stake.suffices(), due)
    }

    #[test]
    fn the_wait_ends_with_four_fifths_of_the_stake_online_but_not_three() {
        let mut wait = Wait::at(Slot::new(40));
        assert_eq!(refresh(&mut wait, START, &[2, 3]), (false, true));
        assert_eq!(wait.online_stake.percent(), 60);
        assert!(refresh(&mut wait, START, &[2, 3, 4]).0);
    }

    #[test]
    fn the_wait_reports_the_missing_nodes_every_ten_seconds() {
        let mut wait = Wait::at(Slot::new(40));
        wait.note_other_shred_version(([127, 0, 0, 1], 8_010).into(), 99);
        assert_eq!(refresh(&mut wait, START, &[2]), (false, true));
        assert_eq!(
            refresh(&mut wait, START.after(Duration::from_secs(9)), &[2]),
            (false, false)
        );
        assert_eq!(
            refresh(&mut wait, START.after(Duration::from_secs(10)), &[2]),
            (false, true)
        );
        let report = wait.online_stake.to_string();
        let three = node(3);
        let five = node(5);
        assert!(
            report.starts_with("40% of the stake is in gossip at slot 40, 80% is needed"),
            "{report}"
        );
        assert!(
            report.contains(&format!("missing: {three} (20.0%)")) && report.contains(&five.to_string()),
            "{report}"
        );
        assert!(
            report.ends_with("on a different shred version: 127.0.0.1:8010 (99)"),
            "{report}"
        );
    }

    #[test]
    fn a_silent_peer_counts_as_offline() {
        let mut wait = Wait::at(Slot::new(40));
        assert_eq!(
            refresh(&mut wait, START.after(Duration::from_secs(16)), &[2, 3, 4, 5]),
            (false, true)
        );
        assert_eq!(wait.online_stake.percent(), 20, "only itself");
    }

    #[test]
    fn a_cluster_without_stake_has_no_supermajority() {
        let mut wait = Wait::at(Slot::new(40));
        assert!(wait.refresh(START, node(1), &BTreeMap::new(), &[]) && !wait.online_stake.suffices());
    }

    #[test]
    fn nodes_on_another_shred_version_are_remembered_up_to_a_limit() {
        let mut wait = Wait::at(Slot::new(40));
        for port in 0..1_000 {
            wait.note_other_shred_version(([127, 0, 0, 1], port).into(), 99);
        }
        wait.note_other_shred_version(([127, 0, 0, 1], 3).into(), 98);
        refresh(&mut wait, START, &[]);
        assert_eq!(wait.online_stake.elsewhere.len(), ELSEWHERE_MAX);
        assert_eq!(wait.online_stake.elsewhere[&([127, 0, 0, 1], 3).into()], 98);
    }
}

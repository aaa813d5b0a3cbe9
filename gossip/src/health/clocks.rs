//! Detects that our clock is wrong, by comparing it with the clocks of our peers.
//!
//! Nodes drop pushed values whose wallclock is too far from their own, so a wrong clock silently isolates a node.
//!
//! Each contact info that comes straight from its origin is a sample of that peer's clock. The *skew* is our time minus
//! its wallclock. A contact info may have been signed seconds ago, which inflates the skew, so the smallest recent
//! sample is the most accurate one.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};
use sundog_types::{Now, Pubkey, bounded::held_by, compact::CompactSort, ping::NodeAddress};

/// How many peers we sample. Further ones are ignored until an entry expires, so that a flood of new identities cannot
/// evict established peers.
pub(crate) const CLOCKS_MAX: usize = 64;

/// The largest skew at which two nodes still accept each other's values, in milliseconds.
pub(crate) const SKEW_MAX_MS: i64 = 15_000;

/// How long we remember a peer that sends no more samples.
const PEER_TIMEOUT: Duration = Duration::from_secs(60);

/// Only the samples of the last two windows count, so that we notice when a clock changes.
const WINDOW: Duration = Duration::from_secs(15);

/// The skew between our clock and each sampled peer's.
#[derive(Default)]
pub(crate) struct Clocks {
    peers: BTreeMap<Pubkey, PeerClock>,
}

/// The evidence that our clock is wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockOff {
    /// The median skew of the agreeing peers, in milliseconds. It is positive if our clock is ahead.
    pub by_ms: i64,
    /// How many peers agree that our clock is wrong.
    pub agreeing: usize,
    /// How many peers we have sampled.
    pub known: usize,
}

struct PeerClock {
    address: SocketAddr,
    /// The smallest skew in the current window.
    min_ms: i64,
    /// The smallest skew in the window before it.
    previous_ms: Option<i64>,
    window_start: Now,
    sampled_at: Now,
}

impl PeerClock {
    fn skew_ms(&self) -> i64 {
        self.previous_ms
            .map_or(self.min_ms, |previous| previous.min(self.min_ms))
    }
}

impl Clocks {
    /// Records a sample of a peer's wallclock, in milliseconds since the Unix epoch.
    pub(crate) fn note(&mut self, now: Now, (identity, address): NodeAddress, wallclock: u64) {
        if self.peers.len() >= CLOCKS_MAX && !self.peers.contains_key(&identity) {
            return;
        }

        let skew = skew_ms(now, wallclock);
        let new_window = || PeerClock {
            address,
            min_ms: skew,
            previous_ms: None,
            window_start: now,
            sampled_at: now,
        };
        let clock = self.peers.entry(identity).or_insert_with(new_window);
        if now.since(clock.window_start) >= WINDOW {
            *clock = PeerClock {
                previous_ms: Some(clock.min_ms),
                ..new_window()
            };
        }

        clock.min_ms = clock.min_ms.min(skew);
        clock.address = address;
        clock.sampled_at = now;
    }

    /// Reports our clock as wrong if most peers find it too far off in the same direction.
    #[must_use]
    pub(crate) fn off(&self, is_trusted: impl Fn(&Pubkey) -> bool) -> Option<ClockOff> {
        // A lone peer is as likely to be wrong as we are, unless the caller has a reason to trust it.
        if self.peers.len() == 1 && !self.peers.keys().all(is_trusted) {
            return None;
        }

        let skews = self.peers.values().map(PeerClock::skew_ms);
        let we_are_ahead: Vec<i64> = skews.clone().filter(|skew| *skew > SKEW_MAX_MS).collect();
        let we_are_behind: Vec<i64> = skews.filter(|skew| *skew < -SKEW_MAX_MS).collect();

        let mut majority = [we_are_ahead, we_are_behind]
            .into_iter()
            .find(|side| side.len() * 2 > self.peers.len())?;
        majority.compact_sort();
        Some(ClockOff {
            by_ms: majority[majority.len() / 2],
            agreeing: majority.len(),
            known: self.peers.len(),
        })
    }

    /// The peers whose clocks are too far behind ours.
    pub(crate) fn behind_ours(&self) -> impl Iterator<Item = NodeAddress> {
        let behind = self.peers.iter().filter(|(_, clock)| clock.skew_ms() > SKEW_MAX_MS);
        behind.map(|(identity, clock)| (*identity, clock.address))
    }

    /// Forgets the peers that have gone silent.
    pub(crate) fn forget_old(&mut self, now: Now) {
        self.peers.retain(|_, clock| now.since(clock.sampled_at) < PEER_TIMEOUT);
    }

    /// Forgets all samples.
    pub(crate) fn forget(&mut self) {
        self.peers.clear();
    }

    /// An upper bound on the memory in use, in bytes.
    #[must_use]
    pub(crate) fn held_bytes(&self) -> usize {
        held_by::<Pubkey, PeerClock>(self.peers.len())
    }
}

/// The maximum of [`Clocks::held_bytes`].
pub(crate) const CLOCKS_BYTES_MAX: usize = held_by::<Pubkey, PeerClock>(CLOCKS_MAX);

/// Our time minus a peer's wallclock, in milliseconds. It saturates, because the peer can claim any time.
#[must_use]
pub(crate) fn skew_ms(now: Now, wallclock: u64) -> i64 {
    let skew = i128::from(now.unix_ms) - i128::from(wallclock);
    i64::try_from(skew).unwrap_or(if skew < 0 { i64::MIN } else { i64::MAX })
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Now = Now {
        mono_us: 0,
        unix_ms: 1_760_000_000_000,
    };

    fn node(number: u8) -> NodeAddress {
        (Pubkey::new_from_array([number; 32]), ([127, 0, 0, number], 1).into())
    }

    /// Takes how many seconds each peer's clock is behind ours. `expect` is the skew in seconds, the number of agreeing
    /// peers and the number of sampled peers.
    fn check(behind: &[i64], expect: Option<(i64, usize, usize)>) {
        let mut clocks = Clocks::default();
        for (number, seconds) in (0..).zip(behind) {
            clocks.note(
                START,
                node(number),
                START.unix_ms.saturating_add_signed(-seconds * 1_000),
            );
        }
        let off = clocks
            .off(|_| false)
            .map(|off| (off.by_ms / 1_000, off.agreeing, off.known));
        assert_eq!(off, expect, "{behind:?}");
    }

    #[test]
    fn our_clock_is_wrong_only_if_a_majority_agrees_on_the_direction() {
        check(&[], None);
        check(&[0, 1, 2], None);
        check(&[21, 22, 20, 0], Some((21, 3, 4)));
        check(&[-21, -22, -20], Some((-21, 3, 3)));
        check(&[21, -21, 0], None);
        check(&[21, 21, -21, -21], None);
    }

    #[test]
    fn a_single_skewed_peer_is_ignored_unless_it_is_trusted() {
        check(&[100], None);
        check(&[100, 0], None);
        check(&[i64::MAX / 2_000, 0, 0], None);
        let mut clocks = Clocks::default();
        clocks.note(START, node(1), START.unix_ms + 100_000);
        assert_eq!(
            clocks.off(|alone| *alone == node(1).0).map(|off| off.by_ms),
            Some(-100_000),
            "a lone entrypoint is trusted"
        );
    }

    #[test]
    fn the_smallest_recent_sample_counts_and_old_samples_expire() {
        let mut clocks = Clocks::default();
        let at = |seconds: u64| START.after(Duration::from_secs(seconds));
        let sample = |clocks: &mut Clocks, now: Now, age: u64| clocks.note(now, node(1), now.unix_ms - age * 1_000);
        let by = |clocks: &Clocks| clocks.off(|_| true).map(|off| off.by_ms / 1_000);
        sample(&mut clocks, at(0), 22);
        sample(&mut clocks, at(1), 16);
        sample(&mut clocks, at(2), 23);
        assert_eq!(by(&clocks), Some(16));
        sample(&mut clocks, at(16), 40);
        assert_eq!(by(&clocks), Some(16), "the previous window counts");
        sample(&mut clocks, at(32), 41);
        assert_eq!(by(&clocks), Some(40));
        clocks.forget_old(at(92));
        assert_eq!(by(&clocks), None);
    }

    #[test]
    fn a_flood_of_new_peers_cannot_outvote_established_ones() {
        let mut clocks = Clocks::default();
        for number in 0..CLOCKS_MAX {
            clocks.note(START, node(u8::try_from(number).expect("few")), START.unix_ms);
        }
        for number in CLOCKS_MAX..250 {
            clocks.note(START, node(u8::try_from(number).expect("few")), 0);
        }
        assert_eq!(
            (clocks.peers.len(), clocks.held_bytes()),
            (CLOCKS_MAX, CLOCKS_BYTES_MAX)
        );
        assert_eq!(clocks.off(|_| true), None);
    }
}

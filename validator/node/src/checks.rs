//! Limits how much data from gossip may wait for verification in the worker pool.

use crate::job::{Done, Job};
use std::collections::BTreeMap;
use sundog_types::rate::Host;

/// The most datagrams, votes and proofs from gossip that the pool checks at a time, a fraction of a second's work. Any
/// more are dropped and counted, and gossip delivers them again.
const CHECKS_MAX: usize = 1_024;

/// How many of these are reserved for votes and proofs, which come out of datagrams that were checked.
const RESERVED: usize = 256;

/// The most datagrams of one host that are checked at a time: a quarter of all datagrams, so that a host that floods
/// within its rate, with data that is expensive to verify, does not fill the pool.
const PER_HOST_MAX: usize = (CHECKS_MAX - RESERVED) / 4;

/// How many checks are under way, and how many of them are datagrams of each host.
#[derive(Default)]
pub(super) struct Checks {
    pending: usize,
    per_host: BTreeMap<Host, usize>,
}

impl Checks {
    /// Whether this check may begin; counts it if so.
    pub(super) fn begin(&mut self, job: &Job) -> bool {
        if let Job::CheckGossip { from, .. } = job {
            let host = Host::of(from);
            let per_host = self.per_host.get(&host).copied().unwrap_or(0);
            if self.pending + RESERVED >= CHECKS_MAX || per_host >= PER_HOST_MAX {
                return false;
            }
            self.per_host.insert(host, per_host + 1);
        } else if self.pending >= CHECKS_MAX {
            return false;
        }
        self.pending += 1;
        true
    }

    /// Takes a result from the pool. Results of other jobs do not count.
    pub(super) fn end(&mut self, done: &Done) {
        match done {
            Done::Gossip { from, .. } => {
                let host = Host::of(from);
                if let Some(count) = self.per_host.remove(&host)
                    && count > 1
                {
                    self.per_host.insert(host, count - 1);
                }
            }
            Done::Vote(_) | Done::Proof { .. } => {}
            _ => return,
        }
        self.pending -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use std::net::SocketAddr;
    use sundog_gossip::DropReason;

    fn address(host: usize) -> SocketAddr {
        let host = u8::try_from(host).expect("small");
        SocketAddr::from(([10, 0, 0, host], 8_000))
    }

    fn datagram(host: usize) -> Job {
        Job::CheckGossip {
            from: address(host),
            bytes: Bytes::new(),
        }
    }

    fn vote() -> Job {
        Job::CheckVote(Box::default())
    }

    #[test]
    fn pending_checks_are_limited_per_host_and_leave_room_for_votes() {
        let mut checks = Checks::default();
        for host in 0..5 {
            let begun = (0..CHECKS_MAX).filter(|_| checks.begin(&datagram(host))).count();
            assert_eq!(begun, if host < 4 { PER_HOST_MAX } else { 0 }, "host {host}");
        }
        assert_eq!((0..CHECKS_MAX).filter(|_| checks.begin(&vote())).count(), RESERVED);

        for _ in 0..RESERVED {
            checks.end(&Done::Vote(None));
        }
        checks.end(&Done::Gossip {
            from: address(2),
            packet: Err(DropReason::Undecodable),
        });
        assert!(!checks.begin(&datagram(1)), "it still has its share");
        assert!(checks.begin(&datagram(2)) && !checks.begin(&datagram(2)));
        for host in (0..4).flat_map(|host| [host; PER_HOST_MAX]) {
            checks.end(&Done::Gossip {
                from: address(host),
                packet: Err(DropReason::Undecodable),
            });
        }
        assert_eq!((checks.pending, checks.per_host.len()), (0, 0));
    }
}

//! Groups the shreds of one round by peer.
//!
//! Turbine emits each shred for all of its children before the next shred. Sent in that order, a peer's datagrams would
//! reach its connection one at a time, and each would cost a system call on both sides and an acknowledgment.

use std::cmp::Reverse;
use sundog_net::udp::OutgoingShred;

/// Up to this many shreds for one peer are sent longest first, because one system call can carry only packets that do
/// not grow. Longer runs keep their data shreds in front, which spares the peer an erasure recovery.
const LONGEST_FIRST_MAX: usize = 4;

/// The shreds that one round sends. It is emptied after every round, so the limit on a round's inputs bounds it.
#[derive(Default)]
pub(super) struct OutgoingShreds(Vec<OutgoingShred>);

impl OutgoingShreds {
    pub(crate) fn push(&mut self, shred: OutgoingShred) {
        self.0.push(shred);
    }

    /// Takes all shreds, with those for one peer next to each other.
    pub(crate) fn drain(&mut self) -> impl Iterator<Item = OutgoingShred> {
        self.0.sort_by_key(|shred| shred.to);
        for peer_shreds in self.0.chunk_by_mut(|one, next| one.to == next.to) {
            if peer_shreds.len() <= LONGEST_FIRST_MAX {
                peer_shreds.sort_by_key(|shred| Reverse(shred.bytes.len()));
            }
        }
        self.0.drain(..)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_turbine::{Route, backlog::Priority};

    #[test]
    fn shreds_are_grouped_by_peer_and_only_short_runs_are_sorted_by_length() {
        let mut shreds = OutgoingShreds::default();
        for (peer, length) in [(2, 3), (1, 3), (2, 4), (1, 4), (2, 5), (2, 6), (2, 7)] {
            let route = Route {
                tvu: None,
                tvu_quic: None,
            };
            shreds.push(OutgoingShred {
                to: [peer; 32].into(),
                route,
                bytes: vec![0; length].into(),
                priority: Priority::Normal,
            });
        }

        let sent: Vec<_> = shreds
            .drain()
            .map(|shred| (shred.to.as_array()[0], shred.bytes.len()))
            .collect();
        assert_eq!(sent, [(1, 4), (1, 3), (2, 3), (2, 4), (2, 5), (2, 6), (2, 7)]);
        assert_eq!(shreds.drain().count(), 0);
    }
}

//! Receives shreds and Alpenglow's votes, one in each datagram, at a rate that depends on the sender's stake.

use super::{
    Protocol,
    connection_table::{Activity, SharedBucket},
    inbound::Inbound,
};
use crate::{
    inbox::PeerStake,
    traffic::{Refused, TrafficKind},
};
use bytes::Bytes;
use futures_util::FutureExt as _;
use std::{iter, time::Duration};
use sundog_os::clock::Clock;
use sundog_types::lock;

/// The most datagrams of one peer that are delivered together: two FEC sets.
const BATCH_MAX: usize = 128;
/// How often a connection looks up its peer's stake again, and reports that it is in use.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// Delivers datagrams to the node until the connection ends. Those over the peer's rate are dropped.
pub(super) async fn receive(inbound: &Inbound<'_>, bucket: &SharedBucket, clock: &Clock) {
    let Inbound { connection, port, .. } = *inbound;
    let kind = if port.protocol == Protocol::Votes {
        TrafficKind::AlpenglowQuicIn
    } else {
        TrafficKind::TurbineQuicIn
    };
    let mut stake = inbound.stake();
    let mut rate = port.limits.rate(stake);
    let mut refreshed = clock.now();
    let mut batch = Vec::new();

    while let Ok(first) = connection.read_datagram().await {
        let now = clock.now();
        let is_refresh_due = now.since(refreshed) >= REFRESH_INTERVAL;
        // A validator often connects before gossip has told us who it is, and must not lose its first blocks.
        if is_refresh_due || stake.stake == 0 {
            stake = inbound.stake();
            rate = port.limits.rate(stake);
        }
        if is_refresh_due {
            refreshed = now;
            report_use(inbound);
        }

        // Batch the datagrams that have already arrived, so that the node wakes up only once.
        let arrived = iter::from_fn(|| connection.read_datagram().now_or_never()?.ok());
        for datagram in iter::once(first).chain(arrived).take(BATCH_MAX) {
            port.traffic.count(kind, datagram.len());
            if lock(bucket).take(now, rate) {
                // The datagram is a slice of a receive buffer fifty times its size. A copy lets that buffer be freed.
                batch.push(Bytes::copy_from_slice(&datagram));
            } else {
                port.traffic.refuse(Refused::DatagramRate);
            }
        }

        deliver(inbound, stake, &mut batch);
    }
}

/// Restarts the idle time of the connection and of its peer, so that neither is the next to be evicted.
fn report_use(inbound: &Inbound<'_>) {
    inbound.set_activity(Activity::Idle);
    if let Some(registry) = inbound.port.turbine_registry() {
        registry.mark_heard(registry.now(), &inbound.peer);
    }
}

/// Moves a batch into the node's inbox.
fn deliver(inbound: &Inbound<'_>, stake: PeerStake, batch: &mut Vec<Bytes>) {
    let Inbound { peer, port, inbox, .. } = *inbound;
    if port.protocol == Protocol::Votes {
        for vote in batch.drain(..) {
            inbox.vote(peer, vote);
        }
    } else if stake.stake == 0 {
        // Anyone can send these, so they must pass the node's cheap checks before they are hashed.
        for shred in batch.drain(..) {
            inbox.shred(peer, shred);
        }
    } else {
        inbox.shreds(peer, std::mem::take(batch));
    }
}

//! Sends transactions to other leaders: Agave's `ForwardingStage`.
//!
//! It owns the leaders' addresses, the outgoing batches and the relay budget. Without that budget, any client could use
//! our staked connections to flood a leader.

use crate::{CHECK_BATCH_MAX, DropReason, Effect, Port, TpuPeers, UNKNOWN_PEER};
use bytes::Bytes;
use std::{collections::BTreeMap, net::SocketAddr, time::Duration};
use sundog_types::compact::CompactCollect;
use sundog_types::peer::{Addresses, Peer};
use sundog_types::{Effects, Now, Pubkey};

/// The packets on their way to other leaders.
pub(crate) struct Forwarding {
    addresses: BTreeMap<Pubkey, Addresses>,
    budget: Budget,
    /// Filled while one input is handled, and flushed at its end.
    outbox: BTreeMap<(Pubkey, Port), (SocketAddr, Vec<Bytes>)>,
    pub(crate) tpu_peers: TpuPeers,
    /// The same as `outbox`, for all of those peers.
    for_tpu_peers: Vec<Bytes>,
}

impl Forwarding {
    pub(crate) fn new(relays_per_second: u64) -> Self {
        let budget = Budget {
            per_second: relays_per_second,
            remaining: 0,
            refilled_at: None,
        };
        Self {
            addresses: BTreeMap::new(),
            budget,
            outbox: BTreeMap::new(),
            tpu_peers: TpuPeers::default(),
            for_tpu_peers: Vec::new(),
        }
    }

    pub(crate) fn set_peers(&mut self, peers: &[Peer]) {
        self.addresses = peers.iter().map(|peer| (peer.identity, peer.addresses)).collect_map();
    }

    /// Forwards a packet within the budget. It is charged once, however many leaders get it.
    pub(crate) fn relay(
        &mut self,
        now: Now,
        leaders: impl IntoIterator<Item = Pubkey>,
        packet: &Bytes,
    ) -> Result<(), DropReason> {
        self.budget.refill(now);
        if self.budget.remaining == 0 {
            return Err(DropReason::RelayBudget);
        }

        self.send(leaders, Port::TpuForwards, packet)?;
        self.budget.remaining -= 1;
        Ok(())
    }

    /// Queues a transaction from RPC for the TPU peers, or else for these leaders. Returns whether anybody gets it.
    pub(crate) fn send_submitted(&mut self, leaders: impl IntoIterator<Item = Pubkey>, packet: &Bytes) -> bool {
        let has_peers = !self.tpu_peers.addresses.is_empty();
        if has_peers {
            self.for_tpu_peers.push(packet.clone());
        }
        let is_for_leaders = !has_peers || self.tpu_peers.also_leaders;
        (is_for_leaders && self.send(leaders, Port::Tpu, packet).is_ok()) || has_peers
    }

    /// Queues a packet for each of these leaders whose address we know. Fails if there is none.
    pub(crate) fn send(
        &mut self,
        leaders: impl IntoIterator<Item = Pubkey>,
        port: Port,
        packet: &Bytes,
    ) -> Result<(), DropReason> {
        let mut result = Err(DropReason::NoLeader);
        for leader in leaders {
            let Some(address) = self.address_of(&leader, port) else {
                continue;
            };

            let (_, packets) = self.outbox.entry((leader, port)).or_insert((address, Vec::new()));
            packets.push(packet.clone());
            result = Ok(());
        }
        result
    }

    fn address_of(&self, leader: &Pubkey, port: Port) -> Option<SocketAddr> {
        let addresses = self.addresses.get(leader)?;
        match port {
            Port::Tpu => addresses.tpu_quic,
            Port::TpuForwards => addresses.tpu_forwards_quic.or(addresses.tpu_quic),
        }
    }

    /// Emits the queued packets, in batches of the size that a leader verifies at once.
    pub(crate) fn flush(&mut self, out: &mut Effects<Effect>) {
        for ((to, _), (addr, packets)) in std::mem::take(&mut self.outbox) {
            for batch in packets.chunks(CHECK_BATCH_MAX) {
                out.push(Effect::Forward {
                    to,
                    addr,
                    transactions: batch.to_vec(),
                });
            }
        }

        for batch in std::mem::take(&mut self.for_tpu_peers).chunks(CHECK_BATCH_MAX) {
            for addr in &self.tpu_peers.addresses {
                let mut known = self.addresses.iter();
                let peer = known.find(|(_, addresses)| addresses.tpu_quic == Some(*addr));
                out.push(Effect::Forward {
                    to: peer.map_or(UNKNOWN_PEER, |(identity, _)| *identity),
                    addr: *addr,
                    transactions: batch.to_vec(),
                });
            }
        }
    }

    pub(crate) fn check_invariants(&self) {
        assert!(self.outbox.is_empty(), "no forwarded packet waits for the next input");
    }
}

/// Agave's `DataBudget`, counted in transactions. Unused budget does not carry over, which limits bursts.
struct Budget {
    per_second: u64,
    remaining: u64,
    refilled_at: Option<Now>,
}

impl Budget {
    fn refill(&mut self, now: Now) {
        let is_due = self
            .refilled_at
            .is_none_or(|at| now.since(at) >= Duration::from_secs(1));
        if is_due {
            self.refilled_at = Some(now);
            self.remaining = self.per_second;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_submitted_transaction_goes_to_the_tpu_peers_and_to_the_leaders_only_if_that_is_asked_for() {
        let at = |port| SocketAddr::from(([127, 0, 0, 1], port));
        let [leader, partner] = [2, 3].map(|byte| Pubkey::from([byte; 32]));
        let recipients = |ports: &[u16], also_leaders| {
            let mut forwarding = Forwarding::new(0);
            for (identity, port) in [(leader, 2), (partner, 3)] {
                let tpu_quic = Some(at(port));
                forwarding.addresses.insert(
                    identity,
                    Addresses {
                        tpu_quic,
                        ..Addresses::default()
                    },
                );
            }
            forwarding.tpu_peers = TpuPeers {
                addresses: ports.iter().map(|port| at(*port)).collect(),
                also_leaders,
            };
            assert!(forwarding.send_submitted([leader], &Bytes::new()));

            let mut out = Vec::new();
            forwarding.flush(&mut out);
            Vec::from_iter(out.into_iter().map(|effect| match effect {
                Effect::Forward { to, addr, .. } => (to, addr.port()),
                other => panic!("{other:?}"),
            }))
        };

        assert_eq!(recipients(&[], false), [(leader, 2)]);
        assert_eq!(recipients(&[3, 9], false), [(partner, 3), (UNKNOWN_PEER, 9)]);
        assert_eq!(recipients(&[3], true), [(leader, 2), (partner, 3)]);
    }

    #[test]
    fn only_relayed_packets_that_have_a_leader_use_the_budget() {
        let now = Now::default();
        let packet = Bytes::new();
        let leader = Pubkey::from([2; 32]);
        let mut forwarding = Forwarding::new(1);
        assert_eq!(forwarding.relay(now, [leader], &packet), Err(DropReason::NoLeader));

        let tpu_quic = Some(SocketAddr::from(([127, 0, 0, 1], 8)));
        forwarding.addresses.insert(
            leader,
            Addresses {
                tpu_quic,
                ..Addresses::default()
            },
        );
        assert_eq!(forwarding.relay(now, [leader], &packet), Ok(()));
        assert_eq!(forwarding.relay(now, [leader], &packet), Err(DropReason::RelayBudget));
        assert_eq!(forwarding.send([leader], Port::Tpu, &packet), Ok(()));
        assert_eq!(
            forwarding.relay(now.after(Duration::from_secs(1)), [leader], &packet),
            Ok(())
        );
    }
}

//! Chooses the peers that a fault may send to. A flood must never reach a host outside the cluster.

use std::{collections::BTreeMap, net::IpAddr};
use sundog_faults::{NodeFaults, Target};
use sundog_types::{
    Pubkey,
    peer::{Addresses, Peer},
};

/// The cluster's nodes, as the fault rules name them.
#[derive(Default)]
pub(super) struct Targets {
    /// By node number. An entry that names nobody has the default key.
    pub(super) members: Vec<Pubkey>,
    hosts: BTreeMap<Pubkey, IpAddr>,
}

impl Targets {
    pub(super) fn of(node_faults: &NodeFaults) -> Self {
        let mut targets = Self::default();
        for text in &node_faults.identities {
            let target: Target = text.parse().unwrap_or_default();
            let identity = target.identity.parse().unwrap_or_default();
            targets.members.push(identity);
            if let Some(host) = target.host {
                targets.hosts.insert(identity, host);
            }
        }
        targets
    }

    /// The other `peers` with these identities that are on this machine, or on the host that the rules give for them.
    pub(super) fn among<'a>(&self, peers: &'a [Peer], me: Pubkey, identities: &[Pubkey]) -> Vec<&'a Peer> {
        let ip_of = |peer: &Peer| peer.addresses.gossip.map(|address| address.ip());
        let our_ip = peers.iter().find(|peer| peer.identity == me).and_then(ip_of);
        let is_allowed = |peer: &&Peer| match self.hosts.get(&peer.identity) {
            Some(host) => is_only_on(&peer.addresses, *host),
            None => ip_of(peer).is_some_and(|ip| ip.is_loopback() || Some(ip) == our_ip),
        };

        let named = peers
            .iter()
            .filter(|peer| peer.identity != me && identities.contains(&peer.identity));
        named.filter(is_allowed).collect()
    }
}

/// A node chooses its own addresses, so each one that a fault uses could name another host.
fn is_only_on(addresses: &Addresses, host: IpAddr) -> bool {
    let Addresses {
        gossip,
        tvu,
        tvu_quic,
        tpu,
        tpu_quic,
        tpu_vote,
        serve_repair,
        ..
    } = *addresses;
    [gossip, tvu, tvu_quic, tpu, tpu_quic, tpu_vote, serve_repair]
        .iter()
        .flatten()
        .all(|address| address.ip() == host)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(number: u8) -> Pubkey {
        Pubkey::new_from_array([number; 32])
    }

    fn peer(number: u8, gossip: &str, tpu_vote: &str) -> Peer {
        let at = |ip: &str| Some((ip.parse::<IpAddr>().unwrap(), 8_000).into());
        Peer {
            identity: key(number),
            addresses: Addresses {
                gossip: at(gossip),
                tpu_vote: at(tpu_vote),
                ..Addresses::default()
            },
            stake: 0,
            last_seen: Default::default(),
            shred_version: 1,
            version: Default::default(),
            outset_us: 0,
            lowest_slot: Default::default(),
        }
    }

    #[test]
    fn a_remote_peer_is_a_target_only_on_the_host_that_the_rules_give_for_it() {
        let peers = [
            peer(1, "10.0.0.1", "10.0.0.1"),
            peer(2, "10.0.0.2", "10.0.0.2"),
            peer(3, "10.0.0.3", "10.0.0.3"),
            peer(4, "10.9.9.9", "10.9.9.9"),
            peer(5, "10.0.0.5", "10.9.9.9"),
            peer(6, "10.0.0.6", "10.0.0.6"),
            peer(7, "10.0.0.1", "10.0.0.1"),
        ];
        let on_own_host = |number| format!("{}@10.0.0.{number}", key(number));
        let mut identities = Vec::from([1, 2, 4, 5, 8].map(on_own_host));
        identities.extend([key(3).to_string(), key(7).to_string(), String::new()]);

        let targets = Targets::of(&NodeFaults {
            faults: Vec::new(),
            identities,
        });
        let chosen = targets.among(&peers, key(1), &targets.members);
        let identities: Vec<Pubkey> = chosen.iter().map(|peer| peer.identity).collect();
        assert_eq!(identities, [key(2), key(7)]);
    }
}

//! Fault rules, indexed for a fast lookup on every packet.

use super::{Delivery, Verdict, link::FaultyLink};
use std::{collections::HashMap, net::SocketAddr, time::Instant};
use sundog_faults::{Flow, Rules, RulesError};
use sundog_types::Pubkey;

const FLOWS: usize = Flow::ALL.len();

/// Rules by address and by identity.
pub(crate) struct Table {
    /// The sequence number of the rules.
    order: u64,
    by_address: HashMap<SocketAddr, usize>,
    by_identity: HashMap<Pubkey, usize>,
    /// Both maps hold indices into this.
    peers: Vec<Peer>,
    /// The link to the receivers of the shred feed.
    pub(super) feed: Option<FaultyLink>,
}

struct Peer {
    is_inbound_blocked: [bool; FLOWS],
    outbound: [Option<FaultyLink>; FLOWS],
}

impl Peer {
    /// TCP needs both directions, so a block in either one cuts a connection.
    fn is_cut(&self, flow: Flow) -> bool {
        self.is_inbound_blocked[flow as usize]
            || self.outbound[flow as usize]
                .as_ref()
                .is_some_and(|link| link.faults.block)
    }
}

/// Makes an IPv4-mapped address match the rules for its IPv4 address.
fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

impl Table {
    /// The table of these rules. If two of them name the same address, the later one applies.
    pub(crate) fn new(rules: &Rules) -> Result<Self, RulesError> {
        rules.validate()?;

        let mut by_address = HashMap::new();
        let mut by_identity = HashMap::new();
        let mut peers = Vec::new();
        for (index, peer) in rules.peers.iter().enumerate() {
            let identity: Pubkey = peer
                .identity
                .parse()
                .map_err(|_| RulesError::Identity(peer.identity.clone()))?;
            by_identity.insert(identity, index);
            by_address.extend(peer.addresses.iter().map(|address| (canonical(*address), index)));
            peers.push(Peer {
                is_inbound_blocked: Flow::ALL.map(|flow| peer.unheard.contains(&flow)),
                outbound: Flow::ALL.map(|flow| peer.outbound.get(&flow).copied().map(FaultyLink::new)),
            });
        }

        Ok(Self {
            order: rules.order,
            by_address,
            by_identity,
            peers,
            feed: rules.feed.map(FaultyLink::new),
        })
    }

    pub(crate) fn order(&self) -> u64 {
        self.order
    }

    pub(crate) fn has_link_faults(&self) -> bool {
        !self.peers.is_empty() || self.feed.is_some()
    }

    fn peer_at(&self, address: SocketAddr) -> Option<&Peer> {
        self.peers.get(*self.by_address.get(&canonical(address))?)
    }

    pub(crate) fn allows_inbound(&self, flow: Flow, from: SocketAddr) -> bool {
        self.peer_at(from)
            .is_none_or(|peer| !peer.is_inbound_blocked[flow as usize])
    }

    pub(crate) fn blocks_address(&self, flow: Flow, peer: SocketAddr) -> bool {
        self.peer_at(peer).is_some_and(|peer| peer.is_cut(flow))
    }

    pub(crate) fn blocks_identity(&self, flow: Flow, peer: &Pubkey) -> bool {
        self.by_identity
            .get(peer)
            .is_some_and(|index| self.peers[*index].is_cut(flow))
    }

    /// Decides the delivery of an outgoing packet, and returns it with the counters to increment.
    pub(crate) fn delivery(&self, flow: Flow, to: SocketAddr, bytes: usize, now: Instant) -> Verdict {
        match self.peer_at(to).and_then(|peer| peer.outbound[flow as usize].as_ref()) {
            Some(link) => link.delivery(bytes, now),
            None => (Delivery::Now, [None; 2]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{collections::BTreeMap, time::Duration};
    use sundog_faults::{LinkFaults, PeerRules};

    fn to(port: u16) -> SocketAddr {
        ([127, 0, 0, 1], port).into()
    }

    fn table(unheard: &[Flow], outbound: &[(Flow, LinkFaults)]) -> Table {
        let peer = PeerRules {
            identity: Pubkey::from([7; 32]).to_string(),
            addresses: vec![to(1), to(2)],
            unheard: unheard.iter().copied().collect(),
            outbound: outbound.iter().copied().collect::<BTreeMap<_, _>>(),
        };
        Table::new(&Rules {
            order: 1,
            peers: vec![peer],
            ..Rules::default()
        })
        .expect("good rules")
    }

    fn delivery(table: &Table, flow: Flow, port: u16) -> Delivery {
        table.delivery(flow, to(port), 1_000, Instant::now()).0
    }

    #[test]
    fn a_block_applies_only_to_its_addresses_protocol_and_direction() {
        let table = table(
            &[Flow::Gossip],
            &[(
                Flow::Turbine,
                LinkFaults {
                    block: true,
                    ..LinkFaults::default()
                },
            )],
        );
        assert!(!table.allows_inbound(Flow::Gossip, to(1)) && !table.allows_inbound(Flow::Gossip, to(2)));
        assert!(table.allows_inbound(Flow::Gossip, to(3)) && table.allows_inbound(Flow::Turbine, to(1)));
        assert_eq!(delivery(&table, Flow::Turbine, 2), Delivery::Never);
        assert_eq!(
            (delivery(&table, Flow::Turbine, 3), delivery(&table, Flow::Gossip, 1)),
            (Delivery::Now, Delivery::Now)
        );
    }

    #[test]
    fn an_ipv4_mapped_address_matches_its_ipv4_rule() {
        let table = table(&[Flow::Gossip], &[]);
        let mapped = SocketAddr::new(std::net::Ipv4Addr::LOCALHOST.to_ipv6_mapped().into(), 1);
        assert!(!table.allows_inbound(Flow::Gossip, mapped));
    }

    #[test]
    fn a_block_in_either_direction_cuts_tcp_connections() {
        let block = LinkFaults {
            block: true,
            ..LinkFaults::default()
        };
        let peer = Pubkey::from([7; 32]);
        for table in [table(&[Flow::Sync], &[]), table(&[], &[(Flow::Sync, block)])] {
            assert!(table.blocks_identity(Flow::Sync, &peer) && table.blocks_address(Flow::Sync, to(1)));
            assert!(
                !table.blocks_identity(Flow::Gossip, &peer) && !table.blocks_identity(Flow::Sync, &Pubkey::default())
            );
        }
        let slow = table(
            &[],
            &[(
                Flow::Sync,
                LinkFaults {
                    delay_ms: 5,
                    ..LinkFaults::default()
                },
            )],
        );
        assert!(!slow.blocks_identity(Flow::Sync, &peer));
    }

    #[test]
    fn loss_and_duplication_match_their_configured_percentages() {
        let share = |faults, is: fn(&Delivery) -> bool| {
            let table = table(&[], &[(Flow::Votes, faults)]);
            (0..10_000).filter(|_| is(&delivery(&table, Flow::Votes, 1))).count()
        };
        let lost = share(
            LinkFaults {
                loss_percent: 30.0,
                ..LinkFaults::default()
            },
            |delivery| *delivery == Delivery::Never,
        );
        let twice = share(
            LinkFaults {
                duplicate_percent: 30.0,
                ..LinkFaults::default()
            },
            |delivery| *delivery == Delivery::Later(Duration::ZERO, Some(Duration::ZERO)),
        );
        // The standard deviation is 46, so these bounds never fail by chance.
        for count in [lost, twice] {
            assert!((2_500..3_500).contains(&count), "{count} of 10000");
        }
        assert_eq!(
            share(
                LinkFaults {
                    loss_percent: 100.0,
                    ..LinkFaults::default()
                },
                |delivery| *delivery == Delivery::Never
            ),
            10_000
        );
    }

    #[test]
    fn a_delay_lies_between_its_bounds_and_varies() {
        let faults = LinkFaults {
            delay_ms: 50,
            jitter_ms: 20,
            ..LinkFaults::default()
        };
        let table = table(&[], &[(Flow::Repair, faults)]);
        let mut seen = std::collections::BTreeSet::new();
        for _ in 0..100 {
            let Delivery::Later(after, None) = delivery(&table, Flow::Repair, 1) else {
                panic!("it is delayed")
            };
            assert!(
                (Duration::from_millis(50)..=Duration::from_millis(70)).contains(&after),
                "{after:?}"
            );
            seen.insert(after);
        }
        assert!(seen.len() > 50);
    }

    #[test]
    fn a_rate_limited_link_delays_packets_and_drops_a_long_backlog() {
        let table = table(
            &[],
            &[(
                Flow::Turbine,
                LinkFaults {
                    rate_kbit: Some(80),
                    ..LinkFaults::default()
                },
            )],
        );
        let now = Instant::now();
        // 80 kilobits a second are ten packets of 1,000 bytes.
        let deliveries: Vec<Delivery> = (0..20)
            .map(|_| table.delivery(Flow::Turbine, to(1), 1_000, now).0)
            .collect();
        assert_eq!(deliveries[0], Delivery::Later(Duration::from_millis(100), None));
        assert_eq!(deliveries[9], Delivery::Later(Duration::from_secs(1), None));
        assert_eq!(deliveries[11..], [Delivery::Never; 9]);
        let later = now + Duration::from_secs(10);
        assert_eq!(
            table.delivery(Flow::Turbine, to(1), 1_000, later).0,
            Delivery::Later(Duration::from_millis(100), None)
        );
    }
}

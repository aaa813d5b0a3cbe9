//! The faults set on purpose in a cluster, and the rules that each node must follow for them.

use crate::{
    Act, Direction, FEED, Fault, FaultCommand, File, Flow, Link, LinkFaults, NodeFault, NodeFaults, OuterLink,
    PeerRules, Refusal, Region, Rules, refuse, status,
};
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;

/// The faults set on purpose. By default there are none.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Network {
    /// Groups that cannot reach each other. Nodes that are in none of them form one more group together.
    pub groups: Vec<Vec<usize>>,
    /// Links on which traffic is treated.
    pub links: Vec<Link>,
    /// Links of clients and of the shred feed on which traffic is treated.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub outer_links: Vec<OuterLink>,
    /// Nodes whose processes are halted.
    pub paused: Vec<usize>,
    /// What single nodes do wrong: at most one fault of a kind for each.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<NodeFault>,
}

/// A node as others see it.
pub struct Endpoint {
    /// Base58.
    pub identity: String,
    /// Every address that it sends packets from; none before its first start.
    pub addresses: Vec<SocketAddr>,
    /// Where it is, if the cluster has regions. Distance is not a fault: `heal` leaves it, and faults add to it.
    pub region: Option<Region>,
}

impl Network {
    /// Whether there are no faults.
    pub fn is_whole(&self) -> bool {
        *self == Self::default()
    }

    /// Takes what a command leaves behind among so many nodes.
    ///
    /// # Errors
    /// If the command does not fit these nodes. Nothing is changed then.
    pub fn apply(&mut self, verb: &FaultCommand, nodes: usize) -> Result<(), Refusal> {
        if let Some(node) = verb.nodes().into_iter().find(|node| *node >= nodes) {
            refuse!("there is no node {node}; nodes are 0 to {}", nodes.saturating_sub(1));
        }
        match verb {
            FaultCommand::Partition(groups) => self.partition(groups, nodes)?,
            FaultCommand::Heal => self.heal(),
            FaultCommand::Link(order) => {
                order.check()?;
                order.links(nodes).for_each(|link| self.treat(link));
            }
            FaultCommand::OuterLink(order) => {
                order.check()?;
                for link in order.links(nodes) {
                    self.outer_links
                        .retain(|old| !old.is_on(&link.name, link.node, link.direction));
                    if link.treatment != LinkFaults::default() {
                        self.outer_links.push(link);
                    }
                }
            }
            FaultCommand::Fault(new) => {
                new.check(nodes)?;
                self.faults.retain(|old| !new.replaces(old));
                self.faults.push(new.clone());
            }
            FaultCommand::Act(node, Act::Lose { what: File::Ledger }) => self.undo(&Fault::Corrupt.of(*node), nodes),
            FaultCommand::Act(..) | FaultCommand::Add(_) | FaultCommand::HardFork(_) => {}
        }
        Ok(())
    }

    /// Removes what a command has left behind, unless a later one has replaced it.
    pub fn undo(&mut self, verb: &FaultCommand, nodes: usize) {
        match verb {
            FaultCommand::Partition(groups) if *groups == self.groups => self.groups.clear(),
            FaultCommand::Link(order) => {
                for mut link in order.links(nodes) {
                    let lasts = |flow: &Flow| {
                        link.carries(*flow) && self.treatment(link.from, link.to, *flow) == Some(link.treatment)
                    };
                    link.protocols = Flow::ALL.into_iter().filter(lasts).collect();
                    if !link.protocols.is_empty() {
                        self.treat(Link {
                            treatment: LinkFaults::default(),
                            ..link
                        });
                    }
                }
            }
            FaultCommand::OuterLink(order) => {
                let ended = order.links(nodes);
                self.outer_links.retain(|link| !ended.contains(link));
            }
            FaultCommand::Fault(fault) => self.faults.retain(|other| other != fault),
            _ => {}
        }
    }

    /// What is done to one protocol on one direction of a link, apart from a partition.
    #[must_use]
    pub fn treatment(&self, from: usize, to: usize, flow: Flow) -> Option<LinkFaults> {
        self.links
            .iter()
            .find(|link| (link.from, link.to) == (from, to) && link.carries(flow))
            .map(|link| link.treatment)
    }

    /// What is done to one direction of the link between a node and a client or the feed.
    #[must_use]
    pub fn outer_treatment(&self, name: &str, node: usize, direction: Direction) -> Option<LinkFaults> {
        let link = self.outer_links.iter().find(|link| link.is_on(name, node, direction))?;
        Some(link.treatment)
    }

    /// Whether a node has this fault.
    #[must_use]
    pub fn has(&self, node: usize, fault: Fault) -> bool {
        self.faults.contains(&NodeFault { node, fault })
    }

    /// What a node does wrong among the nodes with these identities.
    #[must_use]
    pub fn conduct(&self, node: usize, identities: impl Iterator<Item = String>) -> NodeFaults {
        let faults: Vec<_> = self
            .faults
            .iter()
            .filter(|fault| fault.node == node)
            .map(|own| own.fault.clone())
            .collect();
        NodeFaults {
            identities: identities.filter(|_| !faults.is_empty()).collect(),
            faults,
        }
    }

    /// Splits `nodes` nodes into groups, which replace the previous ones.
    pub fn partition(&mut self, groups: &[Vec<usize>], nodes: usize) -> Result<(), Refusal> {
        let mut grouped = vec![false; nodes];
        for node in groups.iter().flatten() {
            match grouped.get_mut(*node) {
                None => refuse!("there is no node {node}; nodes are 0 to {}", nodes.saturating_sub(1)),
                Some(grouped) if *grouped => refuse!("node-{node} is listed twice; a node can only be in one group"),
                Some(grouped) => *grouped = true,
            }
        }
        let rest = usize::from(grouped.contains(&false));
        if groups.iter().filter(|group| !group.is_empty()).count() + rest < 2 {
            refuse!("all nodes are in one group, so nothing is partitioned; specify two groups, or `heal` the network");
        }
        self.groups = groups.to_vec();
        Ok(())
    }

    /// Sets the treatment of one direction of a link. It replaces everything set there before for the same protocols:
    /// only the newest treatment of a protocol counts. One that does nothing only removes the old ones.
    fn treat(&mut self, link: Link) {
        let named = |link: &Link| {
            if link.protocols.is_empty() {
                Flow::ALL.to_vec()
            } else {
                link.protocols.clone()
            }
        };
        let new = named(&link);
        for old in self
            .links
            .iter_mut()
            .filter(|old| (old.from, old.to) == (link.from, link.to))
        {
            let rest: Vec<Flow> = named(old).into_iter().filter(|flow| !new.contains(flow)).collect();
            // An empty list means all protocols, so an old treatment with none left must be removed.
            old.treatment = if rest.is_empty() {
                LinkFaults::default()
            } else {
                old.treatment
            };
            old.protocols = rest;
        }
        self.links.retain(|old| old.treatment != LinkFaults::default());
        if link.treatment != LinkFaults::default() {
            self.links.push(link);
        }
    }

    /// Removes all faults. Halted nodes stay halted.
    fn heal(&mut self) {
        self.groups.clear();
        self.links.clear();
        self.outer_links.clear();
        self.faults.clear();
    }

    /// The group that a node is in, counted from 0; `None` without a partition.
    pub fn group_of(&self, node: usize) -> Option<usize> {
        let named = self.groups.iter().position(|group| group.contains(&node));
        (!self.groups.is_empty()).then(|| named.unwrap_or(self.groups.len()))
    }

    /// The rules that a node has to follow. Both sides of a block enforce it, so that it holds as soon as either knows
    /// it.
    pub fn rules(&self, node: usize, order: u64, endpoints: &[Endpoint]) -> Rules {
        let mut peers = Vec::new();
        for (other, place) in endpoints.iter().enumerate().filter(|(other, _)| *other != node) {
            let mut peer = PeerRules {
                identity: place.identity.clone(),
                addresses: place.addresses.clone(),
                ..PeerRules::default()
            };
            for link in &self.links {
                let protocols = if link.protocols.is_empty() {
                    &Flow::ALL[..]
                } else {
                    &link.protocols
                };
                if (link.from, link.to) == (node, other) {
                    peer.outbound
                        .extend(protocols.iter().map(|flow| (*flow, link.treatment)));
                } else if (link.from, link.to) == (other, node) {
                    for flow in protocols {
                        if link.treatment.block {
                            peer.unheard.insert(*flow);
                        } else {
                            peer.unheard.remove(flow);
                        }
                    }
                }
            }
            if let Some((from, to)) = endpoints[node].region.zip(place.region) {
                // Packet faults cannot reach bulk sync, which runs over TCP.
                for flow in Flow::ALL.into_iter().filter(|flow| *flow != Flow::Sync) {
                    let faults = peer.outbound.entry(flow).or_default();
                    *faults = faults.between(from, to);
                }
            }
            if self.group_of(node) != self.group_of(other) {
                let block = LinkFaults {
                    block: true,
                    ..LinkFaults::default()
                };
                peer.outbound.extend(Flow::ALL.map(|flow| (flow, block)));
                peer.unheard.extend(Flow::ALL);
            }
            if !peer.outbound.is_empty() || !peer.unheard.is_empty() {
                peers.push(peer);
            }
        }
        Rules {
            order,
            peers,
            feed: self.outer_treatment(FEED, node, Direction::FromNode),
            conduct: self.conduct(node, endpoints.iter().map(|place| place.identity.clone())),
        }
    }

    /// As the page shows it among this many nodes, of which some are down.
    pub fn shown(&self, nodes: usize, down: Vec<usize>) -> status::Network {
        let link = |link: &Link| status::Link {
            from: link.from,
            to: link.to,
            blocked: link.treatment.block && link.protocols.is_empty(),
            fault: link.to_string().split_once(": ").unwrap_or_default().1.to_owned(),
        };
        let groups = (0..nodes).filter_map(|node| self.group_of(node)).collect();
        let outer_links = self.outer_links.iter().map(|link| format!("link {link}"));
        status::Network {
            groups,
            links: self.links.iter().map(link).collect(),
            paused: self.paused.clone(),
            down,
            faults: self.faults.iter().map(NodeFault::sentence).chain(outer_links).collect(),
            locations: Vec::new(),
        }
    }

    /// The groups of this many nodes, as text for people; `None` without a partition.
    pub fn partitioned(&self, nodes: usize) -> Option<String> {
        let rest: Vec<usize> = (0..nodes)
            .filter(|node| self.group_of(*node) == Some(self.groups.len()))
            .collect();
        let groups = self.groups.iter().chain([&rest]).filter(|group| !group.is_empty());
        let text = |group: &Vec<usize>| group.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        (!self.groups.is_empty()).then(|| groups.map(text).collect::<Vec<_>>().join(" | "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BLOCK: LinkFaults = LinkFaults {
        block: true,
        loss_percent: 0.0,
        delay_ms: 0,
        jitter_ms: 0,
        duplicate_percent: 0.0,
        rate_kbit: None,
    };

    fn endpoints(nodes: u16) -> Vec<Endpoint> {
        let address = |node| SocketAddr::from(([127, 0, 0, 1], 8_000 + node));
        (0..nodes)
            .map(|node| Endpoint {
                identity: node.to_string(),
                addresses: vec![address(node)],
                region: None,
            })
            .collect()
    }

    /// Which of these nodes can reach each other, as `from>to`.
    fn heard(network: &Network, nodes: u16) -> String {
        let endpoints = endpoints(nodes);
        let mut text = Vec::new();
        for from in 0..usize::from(nodes) {
            for to in (0..usize::from(nodes)).filter(|to| *to != from) {
                let about = |rules: Rules, who: usize| {
                    rules
                        .peers
                        .into_iter()
                        .find(|peer| peer.identity == who.to_string())
                        .unwrap_or_default()
                };
                let sends = about(network.rules(from, 1, &endpoints), to);
                let hears = about(network.rules(to, 1, &endpoints), from);
                let blocked = sends
                    .outbound
                    .get(&Flow::Gossip)
                    .is_some_and(|treatment| treatment.block);
                assert_eq!(
                    blocked,
                    hears.unheard.contains(&Flow::Gossip),
                    "both sides enforce a block"
                );
                if !blocked {
                    text.push(format!("{from}>{to}"));
                }
            }
        }
        text.join(" ")
    }

    fn partitioned(groups: &[&[usize]], nodes: usize) -> Result<Network, Refusal> {
        let mut network = Network::default();
        network.partition(&groups.iter().map(|group| group.to_vec()).collect::<Vec<_>>(), nodes)?;
        Ok(network)
    }

    #[test]
    fn groups_hear_themselves_and_nobody_else() {
        assert_eq!(
            heard(&partitioned(&[&[0, 1], &[2]], 3).expect("two groups"), 3),
            "0>1 1>0"
        );
        assert_eq!(
            heard(&partitioned(&[&[0], &[1], &[2]], 3).expect("three groups"), 3),
            ""
        );
    }

    #[test]
    fn nodes_that_are_not_named_form_one_group_and_so_do_those_that_come_later() {
        let network = partitioned(&[&[1]], 3).expect("one against the rest");
        assert_eq!(heard(&network, 3), "0>2 2>0");
        assert_eq!(heard(&network, 4), "0>2 0>3 2>0 2>3 3>0 3>2");
        assert_eq!(network.partitioned(4).as_deref(), Some("1 | 0,2,3"));
    }

    #[test]
    fn groups_that_part_nobody_or_name_a_node_twice_or_none_that_is_there_are_refused() {
        let refused = |groups: &[&[usize]], partition: &str| {
            let error = partitioned(groups, 3).expect_err("refused").to_string();
            assert!(error.contains(partition), "{error}");
        };
        refused(&[&[0, 1, 2]], "one group");
        refused(&[], "one group");
        refused(&[&[0, 1], &[1, 2]], "node-1 is listed twice");
        refused(&[&[0], &[3]], "there is no node 3; nodes are 0 to 2");
    }

    #[test]
    fn a_block_of_one_way_leaves_the_other_and_a_partition_beats_what_a_link_does() {
        let mut network = Network::default();
        network.treat(Link {
            from: 0,
            to: 1,
            protocols: Vec::new(),
            treatment: BLOCK,
        });
        assert_eq!(heard(&network, 2), "1>0");
        let slow = LinkFaults {
            delay_ms: 9,
            ..LinkFaults::default()
        };
        network.treat(Link {
            from: 0,
            to: 1,
            protocols: Vec::new(),
            treatment: slow,
        });
        assert_eq!((heard(&network, 2).as_str(), network.links.len()), ("0>1 1>0", 1));
        network.partition(&[vec![0], vec![1]], 2).expect("two groups");
        assert_eq!(heard(&network, 2), "");
        network.heal();
        assert!(network.is_whole());
    }

    #[test]
    fn a_link_is_treated_in_the_named_protocols_until_it_is_treated_otherwise() {
        let mut network = Network::default();
        let slow = LinkFaults {
            delay_ms: 9,
            loss_percent: 2.5,
            ..LinkFaults::default()
        };
        network.treat(Link {
            from: 1,
            to: 0,
            protocols: vec![Flow::Turbine],
            treatment: slow,
        });
        let rules = network.rules(1, 7, &endpoints(2));
        assert_eq!(
            (rules.order, rules.peers[0].outbound.get(&Flow::Turbine)),
            (7, Some(&slow))
        );
        assert_eq!(rules.peers[0].outbound.len(), 1);
        assert_eq!(network.links[0].to_string(), "1 to 0: loses 2.5 %, 9 ms late (turbine)");
        network.treat(Link {
            from: 1,
            to: 0,
            protocols: Vec::new(),
            treatment: LinkFaults::default(),
        });
        assert!(network.is_whole());
    }

    #[test]
    fn of_two_treatments_the_newest_counts_in_each_protocol_and_the_other_in_the_rest() {
        let mut network = Network::default();
        let lay = |network: &mut Network, protocols: &[Flow], loss_percent: f64, delay_ms: u32| {
            let treatment = LinkFaults {
                loss_percent,
                delay_ms,
                ..LinkFaults::default()
            };
            network.treat(Link {
                from: 0,
                to: 1,
                protocols: protocols.to_vec(),
                treatment,
            });
        };
        let does = |network: &Network, flow: Flow| {
            let rules = network.rules(0, 1, &endpoints(2));
            let treatment = rules
                .peers
                .first()
                .and_then(|peer| peer.outbound.get(&flow))
                .copied()
                .unwrap_or_default();
            (treatment.loss_percent, treatment.delay_ms)
        };
        lay(&mut network, &[], 10.0, 0);
        lay(&mut network, &[Flow::Gossip, Flow::Repair], 0.0, 5);
        assert_eq!(
            [Flow::Gossip, Flow::Repair, Flow::Turbine].map(|flow| does(&network, flow)),
            [(0.0, 5), (0.0, 5), (10.0, 0)]
        );
        lay(&mut network, &[Flow::Gossip], 0.0, 0);
        assert_eq!(
            [Flow::Gossip, Flow::Repair].map(|flow| does(&network, flow)),
            [(0.0, 0), (0.0, 5)],
            "as it should be again"
        );
        lay(&mut network, &[], 7.0, 0);
        assert_eq!((does(&network, Flow::Repair), network.links.len()), ((7.0, 0), 1));
        lay(&mut network, &[], 0.0, 0);
        assert!(network.is_whole());
    }

    #[test]
    fn the_end_of_a_fault_leaves_the_one_that_replaced_it() {
        let pairs = [
            ("partition 0", "partition 1"),
            ("lag 1 5", "lag 1 9"),
            ("withhold 1 votes", "withhold 1 shreds"),
            ("link all all --loss 5", "link 0 1 --delay 5 --protocol gossip"),
        ];
        for lines in pairs {
            let [first, second] = [lines.0, lines.1].map(|line| line.parse::<crate::Order>().unwrap().verb);
            let [mut both, mut alone] = <[Network; 2]>::default();
            both.apply(&first, 3)
                .and(both.apply(&second, 3))
                .and(alone.apply(&second, 3))
                .unwrap();
            both.undo(&first, 3);
            assert_eq!(both, alone);
            assert_eq!(
                serde_json::from_value::<Network>(serde_json::json!(both)).unwrap(),
                both
            );
            both.undo(&second, 3);
            assert!(both.is_whole(), "{both:?}");
        }
    }

    #[test]
    fn faults_add_to_the_distance_between_regions_and_heal_leaves_it() {
        let located = |region| Endpoint {
            identity: String::new(),
            addresses: Vec::new(),
            region: Some(region),
        };
        let endpoints = [located(Region::London), located(Region::Tokyo)];
        let delay = |network: &Network, flow| network.rules(0, 1, &endpoints).peers[0].outbound[&flow].delay_ms;

        let mut network = Network::default();
        let mut apply = |line: &str| {
            network.apply(&line.parse::<crate::Order>().unwrap().verb, 2).unwrap();
            network.rules(0, 1, &endpoints).validate().unwrap();
            [Flow::Turbine, Flow::Gossip].map(|flow| delay(&network, flow))
        };
        assert_eq!(apply("link 0 1 --delay 50 --protocol turbine"), [164, 114]);
        assert_eq!(apply("link 0 1 --delay 59990"), [60_000, 60_000]);
        assert_eq!(apply("heal"), [114, 114]);
    }
}

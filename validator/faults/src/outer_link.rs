//! Faults of the links that leave the cluster: those of a client, and those of the shred feed.

use crate::{End, FEED, LinkFaults, Refusal, refuse};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Which way the packets of an outer link go.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Direction {
    ToNode,
    FromNode,
}

/// One direction of the link between a node and a client or the feed, and what happens there.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OuterLink {
    /// The client's name, or [`FEED`].
    pub name: String,
    pub node: usize,
    pub direction: Direction,
    pub treatment: LinkFaults,
}

impl OuterLink {
    pub(crate) fn is_on(&self, name: &str, node: usize, direction: Direction) -> bool {
        self.name == name && self.node == node && self.direction == direction
    }
}

impl fmt::Display for OuterLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, node, .. } = self;
        let faults = self.treatment.in_words();
        match self.direction {
            Direction::ToNode => write!(f, "{name} to {node}: {faults}"),
            Direction::FromNode => write!(f, "{node} to {name}: {faults}"),
        }
    }
}

/// What should happen on the links of a client or of the feed.
#[derive(Clone, Debug, PartialEq)]
pub struct OuterLinkOrder {
    /// The client's name, or [`FEED`].
    pub name: String,
    pub nodes: End,
    /// `None` for both directions.
    pub direction: Option<Direction>,
    pub treatment: LinkFaults,
}

impl OuterLinkOrder {
    /// The client that it is about. `None` if it is about the feed.
    #[must_use]
    pub fn client(&self) -> Option<&str> {
        if self.name == FEED { None } else { Some(&self.name) }
    }

    /// The links that it names among so many nodes.
    pub(crate) fn links(&self, nodes: usize) -> Vec<OuterLink> {
        let directions = match self.direction {
            Some(direction) => vec![direction],
            None if self.name == FEED => vec![Direction::FromNode],
            None => vec![Direction::ToNode, Direction::FromNode],
        };

        let mut links = Vec::new();
        for node in (0..nodes).filter(|node| self.nodes.0.is_none_or(|named| named == *node)) {
            links.extend(directions.iter().map(|direction| OuterLink {
                name: self.name.clone(),
                node,
                direction: *direction,
                treatment: self.treatment,
            }));
        }
        links
    }

    pub(crate) fn check(&self) -> Result<(), Refusal> {
        if self.name == FEED && self.direction == Some(Direction::ToNode) {
            refuse!("the feed only receives shreds; omit --one-way");
        }
        self.treatment.validate().map_err(|error| Refusal(error.to_string()))
    }
}

impl fmt::Display for OuterLinkOrder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, nodes, .. } = self;
        match self.direction {
            None => write!(f, "link {name} {nodes}")?,
            Some(Direction::ToNode) => write!(f, "link {name} {nodes} --one-way")?,
            Some(Direction::FromNode) => write!(f, "link {nodes} {name} --one-way")?,
        }
        self.treatment.write_flags(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Endpoint, Network, Order};

    fn after(lines: &[&str]) -> Result<Network, Refusal> {
        let mut network = Network::default();
        for line in lines {
            network.apply(&line.parse::<Order>()?.verb, 3)?;
        }
        Ok(network)
    }

    fn links(network: &Network) -> Vec<String> {
        network.outer_links.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn an_order_reads_back_as_it_is_printed() {
        for line in [
            "link bot all --delay=80",
            "link bot 1 --one-way --block",
            "link 1 bot --one-way --loss=2.5 --for 3 s",
            "link feed 0 --duplicate=10",
        ] {
            assert_eq!(line.parse::<Order>().unwrap().to_string(), line);
        }
    }

    #[test]
    fn the_latest_order_for_a_link_counts_and_heal_ends_them_all() {
        let lines = [
            "link bot 1 --delay 80",
            "link 1 Bot --one-way --loss 5",
            "link bot 2 --block",
            "link bot 2",
        ];
        assert_eq!(
            links(&after(&lines).unwrap()),
            ["bot to 1: 80 ms late", "1 to bot: loses 5 %"]
        );
        assert!(
            after(&["link bot all --delay 80", "link feed all --loss 9", "heal"])
                .unwrap()
                .is_whole()
        );
        assert_eq!(links(&after(&["link all all --delay 80"]).unwrap()), [""; 0]);
    }

    #[test]
    fn undoing_an_order_keeps_one_that_has_replaced_it() {
        let mut network = after(&["link feed all --loss 9", "link feed 2 --loss 50"]).unwrap();
        network.undo(&"link feed all --loss 9".parse::<Order>().unwrap().verb, 3);
        assert_eq!(links(&network), ["2 to feed: loses 50 %"]);
    }

    #[test]
    fn only_the_named_node_gets_the_faults_of_the_feed() {
        let network = after(&["link feed 1 --loss 9", "link bot 0 --block"]).unwrap();
        let endpoint = |_| Endpoint {
            identity: String::new(),
            addresses: Vec::new(),
            region: None,
        };
        let loss = |node| Some(network.rules(node, 1, &[0, 1, 2].map(endpoint)).feed?.loss_percent);
        assert_eq!([loss(0), loss(1)], [None, Some(9.0)]);
    }

    #[test]
    fn an_order_that_cannot_work_is_refused() {
        for (line, cause) in [
            ("link bot feed --block", "one end of a link must be a node"),
            ("link bot 3 --block", "there is no node 3"),
            ("link feed 0 --one-way --block", "only receives"),
            ("link bot 0 --protocol votes --block", "--protocol"),
            ("link bot 0 --loss 101", "out of range"),
            ("link node-x 0", "is not a node"),
        ] {
            let Refusal(why) = after(&[line]).unwrap_err();
            assert!(why.contains(cause), "{line}: {why}");
        }
    }
}

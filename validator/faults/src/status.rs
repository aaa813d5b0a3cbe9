//! A cluster's active faults, as the dashboard and the terminal show them. Nodes are named by their index, as in commands.

use serde::{Deserialize, Serialize};

/// The most nodes of a group that a sentence lists.
const LISTED_MAX: usize = 8;

/// A cluster's active faults.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Network {
    /// The group of each node. Only nodes of the same group reach each other. Empty without a partition.
    pub groups: Vec<usize>,
    pub links: Vec<Link>,
    pub paused: Vec<usize>,
    pub down: Vec<usize>,
    /// What single nodes do wrong, a sentence for each fault.
    #[serde(default)]
    pub faults: Vec<String>,
    /// Where each node is. Empty if the cluster has no regions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub locations: Vec<Location>,
}

/// A node's region.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Location {
    pub region: String,
    /// The round trip to each node, without any faults.
    pub round_trips_ms: Vec<u32>,
}

/// One direction of a link with a fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    pub from: usize,
    pub to: usize,
    /// Whether nothing at all gets through.
    pub blocked: bool,
    /// The fault in words.
    pub fault: String,
}

impl Network {
    /// The groups as `0,1 | 2`. `None` if all nodes are in one.
    #[must_use]
    pub fn partition(&self) -> Option<String> {
        let mut groups = std::collections::BTreeMap::<usize, Vec<String>>::new();
        self.groups
            .iter()
            .enumerate()
            .for_each(|(node, group)| groups.entry(*group).or_default().push(node.to_string()));
        let listed = |nodes: &Vec<String>| match nodes.len() {
            ..=LISTED_MAX => nodes.join(","),
            many => format!("{many} nodes"),
        };
        (groups.len() > 1).then(|| groups.values().map(listed).collect::<Vec<_>>().join(" | "))
    }

    /// What has changed, in words.
    #[must_use]
    pub fn changes(&self, before: &Self) -> Vec<String> {
        let mut changes = Vec::new();
        match (before.partition(), self.partition()) {
            (_, Some(groups)) if self.groups != before.groups => {
                changes.push(format!("the network is partitioned: {groups}"))
            }
            (Some(_), None) => changes.push("the partition is healed".to_owned()),
            _ => {}
        }
        let link = |link: &Link, words: &str| format!("the link from node-{} to node-{}: {words}", link.from, link.to);
        let is_mended = |old: &&Link| self.links.iter().all(|new| (new.from, new.to) != (old.from, old.to));
        changes.extend(before.links.iter().filter(is_mended).map(|old| link(old, "healed")));
        changes.extend(
            self.links
                .iter()
                .filter(|new| !before.links.contains(new))
                .map(|new| link(new, &new.fault)),
        );
        changes.extend(
            before
                .faults
                .iter()
                .filter(|old| !self.faults.contains(old))
                .map(|old| format!("healed: {old}")),
        );
        changes.extend(self.faults.iter().filter(|new| !before.faults.contains(new)).cloned());
        let mut entered = |these: &[usize], but: &[usize], words: &str| {
            changes.extend(
                these
                    .iter()
                    .filter(|node| !but.contains(node))
                    .map(|node| format!("node-{node} {words}")),
            );
        };
        entered(&self.down, &before.down, "is down");
        entered(&before.down, &self.down, "has started");
        entered(&self.paused, &before.paused, "is paused");
        entered(&before.paused, &[&self.paused[..], &self.down].concat(), "has resumed");
        changes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_change_is_told_once() {
        let links = vec![Link {
            from: 0,
            to: 1,
            blocked: false,
            fault: "50 ms late".into(),
        }];
        let broken = Network {
            groups: vec![0, 0, 1],
            links,
            paused: vec![1, 2],
            down: vec![0],
            ..Network::default()
        };
        assert_eq!(
            broken.changes(&Network::default()).join("; "),
            "the network is partitioned: 0,1 | 2; the link from node-0 to node-1: 50 ms late; node-0 is down; node-1 is paused; node-2 is paused"
        );
        assert_eq!(broken.changes(&broken), [""; 0]);
        assert_eq!(
            Network {
                down: vec![2],
                ..Network::default()
            }
            .changes(&broken)
            .join("; "),
            "the partition is healed; the link from node-0 to node-1: healed; node-2 is down; node-0 has started; node-1 has resumed"
        );
    }
}

//! `console` in `cluster.json`: what is known about nodes that run on other hosts.

use serde::{Deserialize, Serialize};
use sundog_faults::{FaultCommand, notation::listed};
use sundog_types::ConsensusKind;

/// Only `sundog console` writes this, so it also tells that an engine owns the processes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsoleInfo {
    pub consensus: ConsensusKind,
    pub slots_per_epoch: u64,
    /// By node number.
    pub hosts: Vec<Host>,
}

/// Where a node runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Host {
    /// The name of its machine, container or pod. Empty if the node has not reported it.
    pub name: String,
    /// When its process started, by its own clock. It changes at each restart. `None` if it has made no report.
    pub started_unix_ms: Option<u64>,
    /// Whether it has faults that this console did not set.
    pub has_foreign_faults: bool,
    /// How far its clock is ahead of the console's.
    pub clock_offset_ms: i64,
    /// Why the console cannot give it faults, in words that follow its name.
    pub refuses_faults: Option<String>,
    /// Whether it has left the cluster, and is listed only so that the later nodes keep their numbers.
    #[serde(default)]
    pub has_left: bool,
}

impl ConsoleInfo {
    /// Why a fault would not take full effect, if a node that it involves takes no orders or has not reported its ports.
    pub fn obstacle(&self, verb: &FaultCommand, is_up: impl Fn(usize) -> bool) -> Option<String> {
        let count = self.hosts.len();
        let (enforcers, peers) = match verb {
            FaultCommand::Link(order) => order.links(count).map(|link| (link.from, link.to)).unzip(),
            FaultCommand::OuterLink(order) => match order.nodes.0 {
                Some(node) => (vec![node], Vec::new()),
                None => (Vec::from_iter(0..count), Vec::new()),
            },
            FaultCommand::Fault(fault) => (vec![fault.node], Vec::new()),
            // The nodes in the groups also shut out those that are in none.
            FaultCommand::Partition(_) => (verb.nodes(), Vec::from_iter(0..count)),
            // Healing needs only some node that takes orders.
            _ if self.hosts.iter().any(|host| host.refuses_faults.is_none()) => return None,
            _ => (Vec::from_iter(0..count), Vec::new()),
        };

        let has_unknown_ports =
            |node: &usize| is_up(*node) && self.hosts.get(*node).is_some_and(|host| host.started_unix_ms.is_none());
        let mut involved = enforcers.into_iter().chain(peers.into_iter().filter(has_unknown_ports));
        involved.find_map(|node| {
            Some(format!(
                "node-{node} {}",
                self.hosts.get(node)?.refuses_faults.as_ref()?
            ))
        })
    }

    /// The number of the node that runs on a host, or `None` if no node does.
    ///
    /// # Errors
    /// If several do. Nodes report their own host names, so guessing could pick an impostor.
    pub fn node_on(&self, host_name: &str) -> Result<Option<usize>, String> {
        let mut nodes = Vec::new();
        for (node, host) in self.hosts.iter().enumerate() {
            if !host.has_left && !host.name.is_empty() && host.name.eq_ignore_ascii_case(host_name) {
                nodes.push(node);
            }
        }
        if nodes.len() > 1 {
            return Err(format!(
                "the nodes {} all run on {host_name}; use a number",
                listed(nodes)
            ));
        }
        Ok(nodes.pop())
    }

    /// How far a node's clock is ahead of the console's.
    pub fn clock_offset_ms(&self, node: usize) -> i64 {
        self.hosts.get(node).map_or(0, |host| host.clock_offset_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_faults::Order;

    #[test]
    fn a_host_name_means_the_only_node_that_is_still_there() {
        let hosts = [
            ("tokyo", true),
            ("lab", false),
            ("lab", false),
            ("Tokyo", false),
            ("", false),
        ];
        let hosts = hosts.map(|(name, has_left)| Host {
            name: name.to_owned(),
            has_left,
            ..Host::default()
        });
        let console = ConsoleInfo {
            hosts: hosts.to_vec(),
            ..ConsoleInfo::default()
        };
        assert_eq!(
            ["tokyo", "paris", ""].map(|name| console.node_on(name)),
            [Ok(Some(3)), Ok(None), Ok(None)]
        );
        assert_eq!(
            console.node_on("lab"),
            Err("the nodes 1,2 all run on lab; use a number".to_owned())
        );
    }

    #[test]
    fn a_fault_is_refused_if_a_node_that_it_involves_could_not_be_affected() {
        let host = |refusal: Option<&str>, started_unix_ms| Host {
            refuses_faults: refusal.map(str::to_owned),
            started_unix_ms,
            ..Host::default()
        };
        let hosts = vec![
            host(None, Some(1)),
            host(None, Some(1)),
            host(Some("has another operator"), Some(1)),
            host(Some("runs Agave"), None),
        ];
        let console = ConsoleInfo {
            hosts,
            ..ConsoleInfo::default()
        };
        let obstacle = |line: &str, up: usize| console.obstacle(&line.parse::<Order>().unwrap().verb, |node| node < up);

        for line in ["link 0 2 --one-way --loss 5", "skip 1", "heal"] {
            assert_eq!(obstacle(line, 4), None, "{line}");
        }
        for line in ["partition 0 2", "link 0 2 --loss 5", "skip 2"] {
            assert_eq!(obstacle(line, 4).unwrap(), "node-2 has another operator", "{line}");
        }
        for line in ["partition 0", "link 0 3 --one-way --loss 5"] {
            assert_eq!(obstacle(line, 4).unwrap(), "node-3 runs Agave", "{line}");
        }

        assert_eq!(obstacle("partition 0", 3), None, "a node that is down needs no rules");
    }
}

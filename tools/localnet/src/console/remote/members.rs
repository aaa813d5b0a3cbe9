//! Numbers the nodes that the console has found, and lists them as `cluster.json` does.

use super::probe::Observation;
use crate::{ClusterNode, Layout, directory::hosts::Host, supervisor::agave};
use std::net::SocketAddr;
use sundog_net::{bound::Bound, node_report::NodeReport};
use sundog_types::{Pubkey, quote::printable};

/// A node of the cluster.
#[derive(Clone, Debug)]
pub(super) struct Member {
    pub identity: Pubkey,
    /// `None` for a validator that has not been in gossip.
    pub first_address: Option<SocketAddr>,
    pub observation: Option<Observation>,
    /// Why it counts as down.
    pub silence: Option<String>,
    pub vote_account: Option<String>,
    pub stake_sol: u64,
}

impl Member {
    pub(super) const fn is_up(&self) -> bool {
        self.observation.is_some() && self.silence.is_none()
    }

    pub(super) fn report(&self) -> Option<&NodeReport> {
        self.observation.as_ref()?.report.as_ref()
    }

    /// Its sockets, at the address that it advertises. It may have bound them to all interfaces.
    pub(super) fn bound(&self) -> Option<Bound> {
        Some(self.report()?.bound.at(self.observation.as_ref()?.contact.gossip.ip()))
    }

    /// Its operator port, or why it takes no faults from this console.
    pub(super) fn operator(&self) -> Result<SocketAddr, String> {
        let unknown = || Err("has never responded; see `sundog status`".to_owned());
        self.observation.as_ref().map_or_else(unknown, |observation| observation.operator.clone())
    }

    pub(super) fn listed(&self, number: usize) -> ClusterNode {
        let mut node = ClusterNode {
            name: Layout::node_name(number),
            identity: self.identity.to_string(),
            vote_account: self.vote_account.clone(),
            stake: self.stake_sol,
            ended: (!self.is_up()).then(|| self.silence.clone().unwrap_or_else(|| "it has not responded".to_owned())),
            ..ClusterNode::default()
        };
        if let Some(bound) = self.bound() {
            node.bound(&bound);
        } else if let Some(Observation { contact, metrics_port, .. }) = &self.observation {
            let metrics = metrics_port.map(|port| SocketAddr::new(contact.gossip.ip(), port));
            node.client = metrics.is_none().then(|| agave::CLIENT.to_owned());
            node.gossip = contact.gossip.to_string();
            node.rpc = contact.rpc.map(|address| format!("http://{address}")).unwrap_or_default();
            node.metrics = metrics.map(|address| format!("http://{address}/metrics")).unwrap_or_default();
        }
        node
    }

    /// `was_given_faults`: whether this console has set any on it lately.
    pub(super) fn host(&self, was_given_faults: bool) -> Host {
        Host {
            name: self.host_name(),
            started_unix_ms: self.report().map(|report| report.started_unix_ms),
            has_foreign_faults: self.is_up()
                && !was_given_faults
                && self.report().is_some_and(|report| report.has_faults),
            clock_offset_ms: self.observation.as_ref().map_or(0, |observation| observation.clock_offset_ms),
            refuses_faults: self.operator().err(),
        }
    }

    /// The node chose this text, and terminals show it.
    pub(super) fn host_name(&self) -> String {
        let name = self.report().map(|report| report.host.as_str()).unwrap_or_default();
        printable(name).trim().chars().take(64).collect()
    }

    /// Validators come first. Within each kind, `validator-2` comes before `validator-10`, and unknown hosts last.
    fn rank(&self) -> impl Ord + use<> {
        let is_validator = self.stake_sol > 0 || self.report().is_some_and(|report| report.is_validator);
        let host = self.host_name();
        let words = host.as_bytes().chunk_by(|one, next| one.is_ascii_digit() == next.is_ascii_digit());
        let words = words.map(|word| (if word[0].is_ascii_digit() { word.len() } else { 0 }, word.to_vec()));
        (!is_validator, host.is_empty(), Vec::from_iter(words), self.first_address, self.identity)
    }
}

/// The nodes by their numbers.
#[derive(Default)]
pub(super) struct Members(pub Vec<Member>);

impl Members {
    /// Takes a survey, and returns whether any node has another number now. Faults name nodes by number, so with
    /// `keeps_numbers` a new node goes to the end, and one that has left stays listed.
    pub(super) fn update(&mut self, mut found: Vec<Member>, keeps_numbers: bool, limit: usize) -> bool {
        found.sort_by_cached_key(Member::rank);
        if !keeps_numbers {
            let is_kept =
                self.0.len() <= found.len() && self.0.iter().zip(&found).all(|(old, new)| old.identity == new.identity);
            self.0 = found;
            return !is_kept;
        }

        for member in &mut self.0 {
            member.silence.get_or_insert_with(|| "it has left the cluster".to_owned());
        }
        for member in found {
            match self.0.iter().position(|known| known.identity == member.identity) {
                Some(number) => self.0[number] = member,
                None if self.0.len() < limit => self.0.push(member),
                None => {}
            }
        }
        false
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::{super::probe::Contact, *};
    use serde_json::json;

    /// A node on the host 10.0.0.`number` that accepts the console's faults.
    pub(crate) fn member(number: u8, host: &str, is_validator: bool) -> Member {
        let identity = Pubkey::new_from_array([number; 32]);
        let at = |port: u16| SocketAddr::from(([10, 0, 0, number], port));
        let names = "gossip tvu repair tpu_quic serve_repair tvu_quic tpu_vote tpu rpc websocket metrics".split(' ');
        let bound = serde_json::Map::from_iter(
            names.zip(8_000..).map(|(name, port)| (name.to_owned(), json!(format!("0.0.0.0:{port}")))),
        );
        let chain = json!({"genesis_hash": "", "consensus": "tower", "slot_ms": 400, "slots_per_epoch": 32, "is_instant": false, "has_cheatcodes": false});
        let report = json!({
            "identity": identity.to_string(), "host": host, "is_validator": is_validator, "started_unix_ms": 1, "unix_ms": 1,
            "bound": bound, "operator_port": 8_903, "fault_order": 0, "has_faults": false, "chain": chain,
        });
        let observation = Observation {
            contact: Contact { identity, gossip: at(8_000), rpc: None },
            metrics_port: Some(8_010),
            report: Some(serde_json::from_value(report).unwrap()),
            clock_offset_ms: 0,
            operator: Ok(at(8_903)),
        };
        Member {
            identity,
            first_address: Some(at(8_000)),
            observation: Some(observation),
            silence: None,
            vote_account: None,
            stake_sol: 0,
        }
    }

    fn hosts(members: &Members) -> String {
        let names =
            members.0.iter().map(|member| format!("{}{}", member.host_name(), if member.is_up() { "" } else { "!" }));
        Vec::from_iter(names).join(" ")
    }

    #[test]
    fn validators_come_first_in_the_natural_order_of_their_hosts() {
        let found =
            vec![member(1, "rpc-0", false), member(2, "v-10", true), member(3, "v-2\n", true), member(4, "v-0", true)];
        let mut members = Members::default();
        assert!(!members.update(found, false, 9));
        assert_eq!(hosts(&members), "v-0 v-2 v-10 rpc-0");

        let node = members.0[1].listed(1);
        assert_eq!((node.name.as_str(), node.rpc.as_str(), node.pid), ("node-1", "http://10.0.0.3:8008", None));
        assert!(node.is_running());
    }

    #[test]
    fn numbers_stay_while_faults_name_them() {
        let [a, b, c, d] = [(1, "a"), (2, "b"), (3, "c"), (4, "d")].map(|(number, host)| member(number, host, true));
        let mut members = Members::default();
        members.update(vec![b, c.clone()], false, 3);

        assert!(!members.update(vec![a.clone(), c.clone(), d], true, 3));
        assert_eq!(hosts(&members), "b! c a", "the list is full");
        assert!(members.update(vec![a, c], false, 3));
        assert_eq!(hosts(&members), "a c");
    }
}

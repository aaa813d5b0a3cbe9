//! Numbers the nodes that the console has found, and lists them as `cluster.json` does.

use super::probe::Observation;
use crate::{
    Layout,
    cluster::{AGAVE_CLIENT, ClusterNode, hosts::Host},
};
use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};
use sundog_client::node_report::NodeReport;
use sundog_net::bound::Bound;
use sundog_types::{Pubkey, quote::printable};

/// How long the first listing waits for validators that have not responded. Gossip brings all nodes within a few seconds.
const FIRST_LISTING_TIMEOUT: Duration = Duration::from_secs(10);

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
    /// Whether it is kept only for its number.
    pub has_left: bool,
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
        self.observation
            .as_ref()
            .map_or_else(unknown, |observation| observation.operator.clone())
    }

    pub(super) fn listed(&self, number: usize) -> ClusterNode {
        let mut node = ClusterNode {
            name: Layout::node_name(number),
            identity: self.identity.to_string(),
            vote_account: self.vote_account.clone(),
            stake: self.stake_sol,
            ended: (!self.is_up()).then(|| {
                self.silence
                    .clone()
                    .unwrap_or_else(|| "it has not responded".to_owned())
            }),
            ..ClusterNode::default()
        };
        if let Some(bound) = self.bound() {
            node.bound(&bound);
        } else if let Some(Observation {
            contact, metrics_port, ..
        }) = &self.observation
        {
            let metrics = metrics_port.map(|port| SocketAddr::new(contact.gossip.ip(), port));
            node.client = metrics.is_none().then(|| AGAVE_CLIENT.to_owned());
            node.gossip = contact.gossip.to_string();
            node.rpc = contact
                .trusted_rpc()
                .map(|address| format!("http://{address}"))
                .unwrap_or_default();
            node.metrics = metrics
                .map(|address| format!("http://{address}/metrics"))
                .unwrap_or_default();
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
            clock_offset_ms: self
                .observation
                .as_ref()
                .map_or(0, |observation| observation.clock_offset_ms),
            refuses_faults: self.operator().err(),
            has_left: self.has_left,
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
        let words = host
            .as_bytes()
            .chunk_by(|one, next| one.is_ascii_digit() == next.is_ascii_digit());
        let words = words.map(|word| (if word[0].is_ascii_digit() { word.len() } else { 0 }, word.to_vec()));
        (
            !is_validator,
            host.is_empty(),
            Vec::from_iter(words),
            self.first_address,
            self.identity,
        )
    }
}

/// The nodes by their numbers. A number stays with its node, because people type numbers that they have read earlier.
#[derive(Default)]
pub(super) struct Members {
    numbered: Vec<Member>,
    first_response: Option<Instant>,
}

impl Members {
    /// Nodes that have left are included only if a later number is in use.
    pub(super) fn listed(&self) -> &[Member] {
        let last = self.numbered.iter().rposition(|member| !member.has_left);
        &self.numbered[..last.map_or(0, |last| last + 1)]
    }

    /// Whether the first numbers can be given out. They follow the host names, so they wait for every validator's.
    pub(super) fn can_number(&mut self, found: &[Member], now: Instant) -> bool {
        if !self.numbered.is_empty() {
            return true;
        }
        if !found.iter().any(Member::is_up) {
            return false;
        }

        let knows_stakes = found.iter().any(|member| member.stake_sol > 0);
        let knows_hosts = found.iter().all(|member| member.observation.is_some());
        let waited = now.duration_since(*self.first_response.get_or_insert(now));
        (knows_stakes && knows_hosts) || waited >= FIRST_LISTING_TIMEOUT
    }

    /// Takes a survey, and returns whether a node has left. Faults name nodes by number, so a node that is gone only counts
    /// as down while the cluster `has_faults`.
    pub(super) fn update(&mut self, mut found: Vec<Member>, has_faults: bool, limit: usize) -> bool {
        let mut has_any_left = false;
        for member in &mut self.numbered {
            if member.has_left || found.iter().any(|other| other.identity == member.identity) {
                continue;
            }
            member.silence = Some("it has left the cluster".to_owned());
            member.stake_sol = 0;
            if !has_faults {
                member.has_left = true;
                has_any_left = true;
            }
        }

        found.sort_by_cached_key(Member::rank);
        let mut newcomers = Vec::new();
        for member in found {
            match self.numbered.iter_mut().find(|known| known.identity == member.identity) {
                Some(known) => *known = member,
                None => newcomers.push(member),
            }
        }
        for member in newcomers {
            if self.numbered.len() < limit {
                self.numbered.push(member);
            } else if !has_faults && let Some(vacant) = self.numbered.iter_mut().find(|known| known.has_left) {
                // Otherwise nodes that come and go would fill the list for good.
                *vacant = member;
            }
        }
        has_any_left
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
            names
                .zip(8_000..)
                .map(|(name, port)| (name.to_owned(), json!(format!("0.0.0.0:{port}")))),
        );
        let chain = json!({"genesis_hash": "", "consensus": "tower", "slot_ms": 400, "slots_per_epoch": 32, "is_instant": false, "has_cheatcodes": false});
        let report = json!({
            "identity": identity.to_string(), "host": host, "is_validator": is_validator, "started_unix_ms": 1, "unix_ms": 1,
            "bound": bound, "operator_port": 8_903, "fault_order": 0, "has_faults": false, "chain": chain,
        });
        let observation = Observation {
            contact: Contact {
                identity,
                gossip: at(8_000),
                rpc: None,
            },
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
            has_left: false,
        }
    }

    fn hosts(members: &Members) -> String {
        let names = members
            .listed()
            .iter()
            .map(|member| format!("{}{}", member.host_name(), if member.is_up() { "" } else { "!" }));
        Vec::from_iter(names).join(" ")
    }

    #[test]
    fn validators_come_first_in_the_natural_order_of_their_hosts() {
        let found = vec![
            member(1, "rpc-0", false),
            member(2, "v-10", true),
            member(3, "v-2\n", true),
            member(4, "v-0", true),
        ];
        let mut members = Members::default();
        assert!(!members.update(found, false, 9));
        assert_eq!(hosts(&members), "v-0 v-2 v-10 rpc-0");

        let node = members.listed()[1].listed(1);
        assert_eq!(
            (node.name.as_str(), node.rpc.as_str(), node.pid),
            ("node-1", "http://10.0.0.3:8008", None)
        );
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
        assert_eq!(hosts(&members), "b! c a", "and also afterward");
    }

    #[test]
    fn a_node_keeps_its_number_while_others_join_and_leave() {
        let [a, b, c, d] = [(1, "a"), (2, "b"), (3, "c"), (4, "d")].map(|(number, host)| member(number, host, true));
        let mut members = Members::default();
        let mut survey = |found: &[&Member]| {
            let has_any_left = members.update(found.iter().copied().cloned().collect(), false, 9);
            (hosts(&members), has_any_left)
        };

        assert_eq!(survey(&[&c, &b]), ("b c".into(), false));
        assert_eq!(survey(&[&a, &b, &c]), ("b c a".into(), false));
        assert_eq!(survey(&[&c]), ("b! c".into(), true));
        assert_eq!(
            survey(&[&c, &d]),
            ("b! c a! d".into(), false),
            "a new node takes nobody's number"
        );
        assert_eq!(survey(&[&a, &b, &c, &d]), ("b c a d".into(), false));
    }

    #[test]
    fn a_full_list_gives_a_new_node_the_number_of_one_that_has_left() {
        let [a, b, c] = [(1, "a"), (2, "b"), (3, "c")].map(|(number, host)| member(number, host, true));
        let mut members = Members::default();
        members.update(vec![a.clone(), b.clone()], false, 2);
        members.update(vec![a, b.clone(), c.clone()], false, 2);
        assert_eq!(hosts(&members), "a b");
        members.update(vec![b, c], false, 2);
        assert_eq!(hosts(&members), "c b");
    }

    #[test]
    fn the_first_numbers_wait_for_every_validators_host_but_not_forever() {
        let staked = Member {
            stake_sol: 1,
            ..member(1, "b", true)
        };
        let silent = Member {
            observation: None,
            stake_sol: 1,
            ..member(2, "a", true)
        };
        let (mut members, start) = (Members::default(), Instant::now());
        assert!(
            !members.can_number(&[member(1, "b", true)], start),
            "the stakes are unknown"
        );
        assert!(members.can_number(std::slice::from_ref(&staked), start));

        let found = [staked, silent];
        assert!(!members.can_number(&found, start));
        assert!(members.can_number(&found, start + FIRST_LISTING_TIMEOUT));
    }
}

//! Keeps each node's fault rules as the cluster's faults ask, over the nodes' operator ports.

use super::members::Member;
use crate::events::{Code, Problem};
use anyhow::bail;
use solana_keypair::Keypair;
use std::{
    collections::BTreeMap,
    net::SocketAddr,
    thread,
    time::{Duration, Instant},
};
use sundog_faults::{Endpoint, Network, Rules, Target, Verb};
use sundog_net::operator::{Accepted, Operator, OrderError, Request};
use sundog_types::Pubkey;

/// How long faults outlast the console. Several renewals may fail within it.
pub(super) const LEASE: Duration = Duration::from_secs(15);
const RENEW_EVERY: Duration = Duration::from_secs(3);

/// The rules that a node has accepted.
struct Applied {
    /// With the number 0, so that they compare equal to those that are wanted.
    rules: Rules,
    order: u64,
    renewed: Instant,
}

/// One request of a round.
struct Delivery {
    node: usize,
    identity: Pubkey,
    address: SocketAddr,
    request: Request,
}

pub(super) struct Dispatch {
    operator: Option<Operator>,
    /// Tells this console from another with the same key.
    console: u64,
    /// The number of the latest rules.
    order: u64,
    /// For the members that have faults.
    applied: BTreeMap<Pubkey, Applied>,
}

impl Dispatch {
    pub(super) fn new(operator: Option<Operator>) -> Self {
        let random = Keypair::new().to_bytes()[..8].try_into().expect("8 of 64 bytes");
        Self { operator, console: u64::from_le_bytes(random), order: 0, applied: BTreeMap::new() }
    }

    /// Gives new rules to the nodes that lack them, and renews the others' leases. With `to_all`, even a node that should
    /// have no faults is told so. Returns a line for each node that failed; it is tried again at the next call.
    pub(super) fn sync(&mut self, network: &Network, members: &[Member], to_all: bool) -> Vec<String> {
        if network.is_whole() && self.applied.is_empty() && !to_all {
            return Vec::new();
        }
        let Some(operator) = self.operator.clone() else { return Vec::new() };

        let deliveries = self.plan(network, members, to_all);
        let outcomes: Vec<_> = thread::scope(|scope| {
            let send =
                |Delivery { identity, address, request, .. }: &Delivery| operator.send(*address, identity, request);
            let sending = Vec::from_iter(deliveries.iter().map(|delivery| scope.spawn(move || send(delivery))));
            sending.into_iter().map(|thread| thread.join().expect("sending does not panic")).collect()
        });

        let mut failures = Vec::new();
        for (delivery, outcome) in deliveries.into_iter().zip(outcomes) {
            if let Err(error) = &outcome {
                failures.push(format!("node-{} {error}", delivery.node));
            }
            self.record(delivery, &outcome);
        }
        failures
    }

    fn plan(&mut self, network: &Network, members: &[Member], to_all: bool) -> Vec<Delivery> {
        // A node that is down comes back without rules, or lets its lease expire.
        self.applied.retain(|identity, _| members.iter().any(|member| member.identity == *identity && member.is_up()));
        // An expiry raises a node's number by one, perhaps since its last report.
        let highest = members
            .iter()
            .filter(|member| member.operator().is_ok())
            .filter_map(|member| member.report()?.fault_order)
            .max();
        self.order = self.order.max(highest.unwrap_or_default()).saturating_add(2);

        let (console, lease_ms) = (self.console, LEASE.as_millis() as u32);
        let mut deliveries = Vec::new();
        for ((node, member), rules) in members.iter().enumerate().zip(rules_of(network, members)) {
            let (true, Ok(address)) = (member.is_up(), member.operator()) else { continue };
            let request = match self.applied.get(&member.identity) {
                None if rules == Rules::default() && !to_all => continue,
                Some(applied) if applied.rules == rules && applied.renewed.elapsed() < RENEW_EVERY => continue,
                Some(applied) if applied.rules == rules => Request::Renew { console, lease_ms },
                _ => Request::Apply { console, lease_ms, rules: Rules { order: self.order, ..rules } },
            };
            deliveries.push(Delivery { node, identity: member.identity, address, request });
        }
        deliveries
    }

    fn record(&mut self, Delivery { identity, request, .. }: Delivery, outcome: &Result<Accepted, OrderError>) {
        let renewed = Instant::now();
        match (request, outcome) {
            (Request::Apply { rules, .. }, Ok(_)) => {
                let (order, rules) = (rules.order, Rules { order: 0, ..rules });
                if rules == Rules::default() {
                    self.applied.remove(&identity);
                } else {
                    self.applied.insert(identity, Applied { rules, order, renewed });
                }
            }
            // Rules that were restarted away or have expired are sent again.
            (_, Ok(accepted)) => match self.applied.get_mut(&identity) {
                Some(applied) if accepted.order == Some(applied.order) => applied.renewed = renewed,
                _ => drop(self.applied.remove(&identity)),
            },
            (_, Err(_)) => {}
        }
    }
}

/// Each member's rules, with the number 0.
fn rules_of(network: &Network, members: &[Member]) -> Vec<Rules> {
    let mut endpoints = Vec::new();
    let mut targets = Vec::new();
    for member in members {
        let identity = member.identity.to_string();
        // Anybody can join gossip. Only a node that accepts this operator belongs to the cluster, and may be flooded.
        targets.push(
            member.operator().map(|address| Target::on_host(&identity, address.ip()).to_string()).unwrap_or_default(),
        );
        // The address of a node that is down may go to another one.
        let addresses = member.bound().filter(|_| member.is_up()).map(|bound| bound.between_nodes().to_vec());
        endpoints.push(Endpoint { identity, addresses: addresses.unwrap_or_default() });
    }

    let mut all = Vec::new();
    for node in 0..members.len() {
        let mut rules = network.rules(node, 0, &endpoints);
        if !rules.conduct.faults.is_empty() {
            rules.conduct.identities.clone_from(&targets);
        }
        all.push(rules);
    }
    all
}

/// Refuses a verb that would not take full effect, because a node that must enforce it takes no orders.
pub(super) fn check(verb: &Verb, members: &[Member]) -> anyhow::Result<()> {
    let enforcers = match verb {
        Verb::Link(order) => order.links(members.len()).map(|link| link.from).collect(),
        Verb::Fault(fault) => vec![fault.node],
        // The nodes in the groups also shut out those that are in none, but only if they know their ports.
        Verb::Partition(_) => {
            let unknown = (0..members.len()).filter(|node| members[*node].is_up() && members[*node].report().is_none());
            verb.nodes().into_iter().chain(unknown).collect()
        }
        _ if members.iter().any(|member| member.operator().is_ok()) => Vec::new(),
        _ => vec![0],
    };

    for node in enforcers {
        if let Some(Err(why)) = members.get(node).map(Member::operator) {
            bail!(Problem::new(Code::FaultsOff).text(format!("node-{node} {why}")));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{super::members::tests::member, *};
    use sundog_faults::Order;

    /// Node 2 has joined gossip, but does not accept the operator.
    fn members() -> Vec<Member> {
        let mut members = Vec::from([1, 2, 3].map(|number| member(number, "host", true)));
        members[2].observation.as_mut().unwrap().operator = Err("does not accept this key".into());
        members
    }

    fn verb(line: &str) -> Verb {
        line.parse::<Order>().unwrap().verb
    }

    #[test]
    fn a_flood_names_only_the_nodes_that_accept_the_operator_and_their_hosts() {
        let (members, mut network) = (members(), Network::default());
        network.apply(&verb("flood votes --from 0"), 3).unwrap();
        let on_host = |node: usize| format!("{}@10.0.0.{}", members[node].identity, node + 1);
        assert_eq!(rules_of(&network, &members)[0].conduct.identities, [on_host(0), on_host(1), String::new()]);
    }

    #[test]
    fn a_verb_is_refused_if_a_node_that_must_enforce_it_takes_no_orders() {
        for line in ["partition 0", "link 0 2 --one-way --loss 5", "skip 1", "heal"] {
            assert!(check(&verb(line), &members()).is_ok(), "{line}");
        }
        for line in ["partition 0 2", "link all all --loss 5", "skip 2"] {
            assert_eq!(check(&verb(line), &members()).unwrap_err().to_string(), "node-2 does not accept this key");
        }
    }

    #[test]
    fn rules_are_sent_again_when_a_peer_moves_or_a_node_has_lost_them() {
        let (mut members, mut network, mut dispatch) = (members(), Network::default(), Dispatch::new(None));
        network.apply(&verb("partition 0"), 3).unwrap();
        let mut round = |members: &[Member], has_lost_rules: bool| {
            dispatch.applied.values_mut().for_each(|applied| applied.renewed -= RENEW_EVERY);
            let mut kinds = String::new();
            for delivery in dispatch.plan(&network, members, false) {
                kinds.push(if matches!(delivery.request, Request::Apply { .. }) { 'A' } else { 'r' });
                let order =
                    dispatch.applied.get(&delivery.identity).map(|applied| applied.order).filter(|_| !has_lost_rules);
                dispatch.record(delivery, &Ok(serde_json::from_value(serde_json::json!({"order": order})).unwrap()));
            }
            kinds
        };
        assert_eq!([false, false, true, false].map(|lost| round(&members, lost)), ["AA", "rr", "rr", "AA"]);

        members[1].observation.as_mut().unwrap().contact.gossip = ([10, 0, 0, 9], 8_000).into();
        assert_eq!(round(&members, false), "Ar");
    }
}

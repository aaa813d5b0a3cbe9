//! Keeps each node's fault rules as the cluster's faults ask, over the nodes' operator ports.

use super::members::Member;
use solana_keypair::Keypair;
use std::{
    collections::BTreeMap,
    net::SocketAddr,
    thread,
    time::{Duration, Instant},
};
use sundog_client::operator::{Accepted, Operator, OrderError, Request};
use sundog_faults::{Endpoint, Network, Rules, Target};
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

/// The order with which a node's faults were cleared.
struct Cleared {
    order: u64,
    at: Instant,
}

/// Which nodes are sent their rules.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Audience {
    /// Those that have faults from this console, or are to get some.
    Affected,
    /// All, because a node may have another console's faults.
    All,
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
    /// The number of the latest rules that each member was sent, whether it accepted them or not.
    orders: BTreeMap<Pubkey, u64>,
    /// For the members that have faults.
    applied: BTreeMap<Pubkey, Applied>,
    /// For the members whose faults this console has cleared.
    cleared: BTreeMap<Pubkey, Cleared>,
}

impl Dispatch {
    pub(super) fn new(operator: Option<Operator>) -> Self {
        let random = Keypair::new().to_bytes()[..8].try_into().expect("8 of 64 bytes");
        Self {
            operator,
            console: u64::from_le_bytes(random),
            orders: BTreeMap::new(),
            applied: BTreeMap::new(),
            cleared: BTreeMap::new(),
        }
    }

    /// Gives new rules to the nodes that lack them, and renews the others' leases. Returns a line for each node that
    /// is up and failed; it is tried again at the next call.
    pub(super) fn sync(&mut self, network: &Network, members: &[Member], audience: Audience) -> Vec<String> {
        if network.is_whole() && self.applied.is_empty() && audience == Audience::Affected {
            return Vec::new();
        }
        let Some(operator) = self.operator.clone() else {
            return Vec::new();
        };

        let deliveries = self.plan(network, members, audience);
        let outcomes: Vec<_> = thread::scope(|scope| {
            let send = |Delivery {
                            identity,
                            address,
                            request,
                            ..
                        }: &Delivery| operator.send(*address, identity, request);
            let sending = Vec::from_iter(deliveries.iter().map(|delivery| scope.spawn(move || send(delivery))));
            sending
                .into_iter()
                .map(|thread| thread.join().expect("sending does not panic"))
                .collect()
        });

        let mut failures = Vec::new();
        for (delivery, outcome) in deliveries.into_iter().zip(outcomes) {
            if let Some(error) = outcome.as_ref().err().filter(|_| members[delivery.node].is_up()) {
                failures.push(format!("node-{} {error}", delivery.node));
            }
            self.record(delivery, &outcome);
        }
        failures
    }

    /// Whether the faults in a node's report are this console's: it has some in force, or the report is older than the
    /// order that cleared them.
    pub(super) fn has_given_faults(&self, member: &Member) -> bool {
        let reported = member.report().and_then(|report| report.fault_order);
        // A node that restarts counts from 0 again, so a lower number only means an older report for a short time.
        let is_report_outdated = self
            .cleared
            .get(&member.identity)
            .is_some_and(|cleared| reported < Some(cleared.order) && cleared.at.elapsed() < LEASE);
        self.applied.contains_key(&member.identity) || is_report_outdated
    }

    fn plan(&mut self, network: &Network, members: &[Member], audience: Audience) -> Vec<Delivery> {
        let is_member = |identity: &Pubkey| members.iter().any(|member| member.identity == *identity);
        self.orders.retain(|identity, _| is_member(identity));
        self.cleared.retain(|identity, _| is_member(identity));
        self.applied
            .retain(|identity, applied| is_member(identity) && applied.renewed.elapsed() < LEASE);

        let (console, lease_ms) = (self.console, LEASE.as_millis() as u32);
        let mut deliveries = Vec::new();
        for ((node, member), rules) in members.iter().enumerate().zip(rules_of(network, members)) {
            let Ok(address) = member.operator() else { continue };
            let request = match self.applied.get(&member.identity) {
                // A node that counts as down may only be slow, so it is tried for as long as its lease lasts.
                None if !member.is_up() => continue,
                None if rules == Rules::default() && audience == Audience::Affected => continue,
                Some(applied) if applied.rules == rules && applied.renewed.elapsed() < RENEW_EVERY => continue,
                Some(applied) if applied.rules == rules => Request::Renew { console, lease_ms },
                _ => Request::Apply {
                    console,
                    lease_ms,
                    rules: Rules {
                        order: self.next_order(member),
                        ..rules
                    },
                },
            };
            deliveries.push(Delivery {
                node,
                identity: member.identity,
                address,
                request,
            });
        }
        deliveries
    }

    /// An expiry raises a node's number by one, perhaps since its last report.
    fn next_order(&mut self, member: &Member) -> u64 {
        let reported = member
            .report()
            .and_then(|report| report.fault_order)
            .unwrap_or_default();
        let order = self.orders.entry(member.identity).or_default();
        *order = reported.max(*order).saturating_add(2);
        *order
    }

    fn record(&mut self, Delivery { identity, request, .. }: Delivery, outcome: &Result<Accepted, OrderError>) {
        let renewed = Instant::now();
        match (request, outcome) {
            (Request::Apply { rules, .. }, Ok(_)) => {
                let (order, rules) = (rules.order, Rules { order: 0, ..rules });
                if rules == Rules::default() {
                    self.applied.remove(&identity);
                    self.cleared.insert(identity, Cleared { order, at: renewed });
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
            member
                .operator()
                .map(|address| Target::on_host(&identity, address.ip()).to_string())
                .unwrap_or_default(),
        );
        // The address of a node that is down may have gone to another one.
        let gossip_of = |member: &Member| {
            member
                .observation
                .as_ref()
                .map(|observation| observation.contact.gossip)
        };
        let is_replaced = !member.is_up()
            && members
                .iter()
                .any(|other| other.is_up() && gossip_of(other) == gossip_of(member));
        let addresses = member
            .bound()
            .filter(|_| !is_replaced)
            .map(|bound| bound.between_nodes().to_vec());
        endpoints.push(Endpoint {
            identity,
            addresses: addresses.unwrap_or_default(),
            region: None,
        });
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

#[cfg(test)]
mod tests {
    use super::{super::members::tests::member, *};
    use sundog_faults::{FaultCommand, Order};

    /// Node 2 has joined gossip, but does not accept the operator.
    fn members() -> Vec<Member> {
        let mut members = Vec::from([1, 2, 3].map(|number| member(number, "host", true)));
        members[2].observation.as_mut().unwrap().operator = Err("does not accept this key".into());
        members
    }

    fn verb(line: &str) -> FaultCommand {
        line.parse::<Order>().unwrap().verb
    }

    #[test]
    fn a_flood_names_only_the_nodes_that_accept_the_operator_and_their_hosts() {
        let (members, mut network) = (members(), Network::default());
        network.apply(&verb("flood votes --from 0"), 3).unwrap();
        let on_host = |node: usize| format!("{}@10.0.0.{}", members[node].identity, node + 1);
        assert_eq!(
            rules_of(&network, &members)[0].conduct.identities,
            [on_host(0), on_host(1), String::new()]
        );
    }

    #[test]
    fn a_nodes_rules_are_numbered_from_its_own_report_alone() {
        let (mut members, mut dispatch) = (members(), Dispatch::new(None));
        members[1]
            .observation
            .as_mut()
            .unwrap()
            .report
            .as_mut()
            .unwrap()
            .fault_order = Some(u64::MAX);
        let order = |delivery: &Delivery| {
            if let Request::Apply { rules, .. } = &delivery.request {
                rules.order
            } else {
                0
            }
        };
        let mut orders = || {
            Vec::from_iter(
                dispatch
                    .plan(&Network::default(), &members, Audience::All)
                    .iter()
                    .map(order),
            )
        };
        assert_eq!([orders(), orders()], [[2, u64::MAX], [4, u64::MAX]]);
    }

    #[test]
    fn rules_are_sent_again_when_a_peer_moves_or_a_node_has_lost_them() {
        let (mut members, mut network, mut dispatch) = (members(), Network::default(), Dispatch::new(None));
        network.apply(&verb("partition 0"), 3).unwrap();
        let mut round = |members: &[Member], has_lost_rules: bool| {
            dispatch
                .applied
                .values_mut()
                .for_each(|applied| applied.renewed -= RENEW_EVERY);
            let mut kinds = String::new();
            for delivery in dispatch.plan(&network, members, Audience::Affected) {
                kinds.push(if matches!(delivery.request, Request::Apply { .. }) {
                    'A'
                } else {
                    'r'
                });
                let order = dispatch
                    .applied
                    .get(&delivery.identity)
                    .map(|applied| applied.order)
                    .filter(|_| !has_lost_rules);
                dispatch.record(
                    delivery,
                    &Ok(serde_json::from_value(serde_json::json!({"order": order})).unwrap()),
                );
            }
            kinds
        };
        assert_eq!(
            [false, false, true, false].map(|lost| round(&members, lost)),
            ["AA", "rr", "rr", "AA"]
        );

        members[1].observation.as_mut().unwrap().contact.gossip = ([10, 0, 0, 9], 8_000).into();
        assert_eq!(round(&members, false), "Ar");
    }

    #[test]
    fn only_an_order_that_a_node_accepts_makes_its_faults_the_consoles_own() {
        let (members, mut dispatch) = (members(), Dispatch::new(None));
        let mut heal = |outcome: Result<Accepted, OrderError>| {
            for delivery in dispatch.plan(&Network::default(), &members, Audience::All) {
                dispatch.record(delivery, &outcome);
            }
            dispatch.has_given_faults(&members[0])
        };

        assert!(!heal(Err(OrderError::Refused {
            reason: "held".to_owned(),
            explanation: String::new(),
        })));
        assert!(!heal(Err(OrderError::OtherIdentity(([10, 0, 0, 1], 8_000).into()))));
        assert!(heal(Ok(serde_json::from_str(r#"{"order": 6}"#).unwrap())));

        // The node has restarted, and its number stays low.
        dispatch.cleared.values_mut().for_each(|cleared| cleared.at -= LEASE);
        assert!(!dispatch.has_given_faults(&members[0]));
    }
}

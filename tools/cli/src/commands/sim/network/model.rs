//! Says what a report's runs computed with real code, what they modeled, and what they left out.

use super::{args::NetworkArgs, sweep::Sweep};
use crate::plural::counted;
use serde::Serialize;
use sundog_network::Protocol;

const NETWORK: &str = "A packet waits in its sender's upload queue, takes half a round trip, and is lost independently. \
                       Shreds have no payload, and any sufficient subset recovers an FEC set.";
const REPAIR: &str = "Repair asks stake-weighted peers after 250 ms, for up to 16 s.";
const VOTING: &str =
    "Leaders follow the validator's timing rules, replay takes a fixed time, and saving a vote takes 1 to 4 ms.";
const GOSSIP: &str = "Votes go to the next leaders, and take the fastest path over 9 gossip peers per node. Gossip counts \
                      as 2.5 copies of each vote, outside the upload queue.";
const POOLS: &str = "Above 200 validators, Towers count the small validators of a region in pools of up to 1% of the \
                     stake, each voting with its majority (--exact-votes turns this off).";
const BROADCAST: &str = "Votes and certificates go directly to every online validator.";
const PENDING: &str = "A Votor is given the votes of an uncontested slot when they complete a certificate.";
const OMITTED: &str = "signatures, transactions, CPU time, download limits, QUIC overhead, other gossip traffic, unstaked \
                       nodes and Byzantine behavior";

#[derive(Serialize)]
pub(super) struct Model {
    #[serde(skip)]
    pub(super) protocol: Protocol,
    pub(super) title: String,
    settings: String,
    stakes: String,
    latency: String,
    real: String,
    modeled: String,
    omitted: &'static str,
}

pub(super) fn describe(args: &NetworkArgs, sweep: &Sweep) -> Model {
    let plan = args.base_plan();
    let (name, machine, voting): (_, _, &[&str]) = match plan.protocol {
        Protocol::Tower => ("Tower BFT", "each validator's Tower, ", &[VOTING, GOSSIP]),
        Protocol::Alpenglow => ("Alpenglow", "each validator's Votor, ", &[VOTING, BROADCAST]),
        _ => ("Turbine only", "", &[]),
    };

    let mut modeled = vec![NETWORK];
    modeled.extend((!plan.relay_recovered).then_some("Recovered shreds are not retransmitted."));
    modeled.push(if plan.repair { REPAIR } else { "Repair is off." });
    modeled.extend(voting);
    modeled.extend(sweep.runs.iter().any(|run| plan.pools_votes(run.cluster.nodes())).then_some(POOLS));
    modeled.extend((plan.protocol == Protocol::Alpenglow && !plan.exact_votes).then_some(PENDING));

    let shard = args.shard.map(|shard| format!(", shard {shard}")).unwrap_or_default();
    Model {
        protocol: plan.protocol,
        title: format!("{name}, {}{shard}", counted(plan.slots, "slot")),
        settings: sweep.fixed.join(", "),
        stakes: sweep.stakes_source.clone(),
        latency: sweep.latency_source.clone(),
        real: format!("{machine}each shred's Turbine tree and the leader schedule"),
        modeled: modeled.join(" "),
        omitted: OMITTED,
    }
}

impl Model {
    pub(super) fn facts(&self) -> [(&'static str, &str); 6] {
        [
            ("Settings", &self.settings),
            ("Stakes", &self.stakes),
            ("Latency", &self.latency),
            ("Real code", &self.real),
            ("Modeled", &self.modeled),
            ("Omitted", self.omitted),
        ]
    }
}

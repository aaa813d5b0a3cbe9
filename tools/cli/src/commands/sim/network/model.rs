//! Says what a report's runs computed with real code, what they modeled, and what they left out.

use super::{args::NetworkArgs, sweep::Sweep};
use serde::{Deserialize, Serialize};
use sundog_network::Protocol;
use sundog_reports::queries::text::counted;

const NETWORK: &str = "A packet waits in its sender's upload queue, takes half a round trip, and is lost independently. \
                       Shreds have no payload, and any sufficient subset recovers an FEC set.";
const REPAIR: &str = "Repair asks stake-weighted peers after 250 ms, for up to 16 s.";
const VOTING: &str =
    "Leaders follow the validator's timing rules, replay takes a fixed time, and saving a vote takes 1 to 4 ms.";
const GOSSIP: &str = "Tower votes go to the next leaders, and take the fastest path over 9 gossip peers per node. Gossip counts \
                      as 2.5 copies of each vote, outside the upload queue.";
const POOLS: &str = "Above 200 validators, Towers count the small validators of a region in pools of up to 1% of the \
                     stake, each voting with its majority (--exact-votes turns this off).";
const BROADCAST: &str = "Alpenglow votes and certificates go directly to every online validator.";
const PENDING: &str = "A Votor is given the votes of an uncontested slot when they complete a certificate.";
const STRATIFIED: &str = "Leaders are spread over the regions and the offline validators in proportion to stake \
                          (--real-schedule turns this off).";
const INTERVALS: &str = "A leader counts as one sample for each of its four-slot windows. Intervals cover the choice of \
                         leaders, but not the choice of offline validators or the error of the model.";
const OMITTED: &str = "signatures, transactions, CPU time, download limits, QUIC overhead, other gossip traffic, unstaked \
                       nodes and Byzantine behavior";

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Model {
    pub(super) title: String,
    pub(super) version: String,
    /// The same for all shards of a sweep.
    pub(super) fingerprint: String,
    pub(super) settings: String,
    pub(super) stakes: String,
    pub(super) latency: String,
    real: String,
    modeled: String,
    omitted: String,
}

pub(super) fn describe(args: &NetworkArgs, sweep: &Sweep, version: &str) -> Model {
    let (plan, protocols) = (args.base_plan(), args.protocols());
    let (machine, voting): (_, &[&str]) = match protocols {
        [Protocol::Tower] => ("each validator's Tower", &[VOTING, GOSSIP]),
        [Protocol::Alpenglow] => ("each validator's Votor", &[VOTING, BROADCAST]),
        [_, _] => ("each validator's Tower or Votor", &[VOTING, GOSSIP, BROADCAST]),
        _ => ("", &[]),
    };
    let mut real = vec![machine, "each shred's Turbine tree"];
    real.extend((!plan.stratified_leaders).then_some("the leader schedule"));
    real.retain(|part| !part.is_empty());

    let mut modeled = vec![NETWORK];
    modeled.extend((!plan.relay_recovered).then_some("Recovered shreds are not retransmitted."));
    modeled.push(if plan.repair { REPAIR } else { "Repair is off." });
    modeled.extend(voting);
    modeled.extend(sweep.pools_votes.then_some(POOLS));
    modeled.extend((protocols.contains(&Protocol::Alpenglow) && !plan.exact_votes).then_some(PENDING));
    modeled.extend(plan.stratified_leaders.then_some(STRATIFIED));

    let names = Vec::from_iter(protocols.iter().map(Protocol::to_string)).join(" and ");
    let shard = args.shard.map(|shard| format!(", shard {shard}")).unwrap_or_default();
    Model {
        title: format!("{names}, {}{shard}", counted(plan.slots, "slot")),
        version: format!("sundog {version}"),
        fingerprint: format!("{:016x}", sweep.fingerprint),
        settings: sweep.fixed.join(", "),
        stakes: sweep.stakes_source.clone(),
        latency: sweep.latency_source.clone(),
        real: real.join(", "),
        modeled: modeled.join(" "),
        omitted: OMITTED.to_owned(),
    }
}

impl Model {
    /// How the results were computed.
    pub(super) fn method(&self) -> Vec<(&'static str, String)> {
        vec![
            ("Real code", self.real.clone()),
            ("Modeled", self.modeled.clone()),
            ("Omitted", self.omitted.clone()),
            ("Intervals", INTERVALS.to_owned()),
        ]
    }
}

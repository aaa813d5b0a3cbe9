//! The results of a run.

use super::{heavy::HeavyReport, load::Load, memory::PeakMemory, minutes::Minute, nodes::StageTime, sender::Taken};
use clap::ValueEnum;
use serde::Serialize;
use std::{collections::BTreeMap, fmt};

/// How transactions are sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum By {
    /// Over QUIC, directly to the leaders.
    #[default]
    Quic,
    /// Over JSON-RPC, batching transactions that are due together. The node retries the ones it accepts.
    Rpc,
    /// Over JSON-RPC as wallets do: with preflight, and one transaction per request.
    Preflight,
}

/// The results of a run.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Report {
    pub by: By,
    pub load: Load,
    pub rate_asked: u32,
    pub seconds: u64,
    pub sent: usize,
    #[serde(flatten)]
    pub taken: Option<Taken>,
    pub confirmed: usize,
    /// Transactions that landed with an error. They do not count as confirmed.
    pub failed: usize,
    /// Confirmed transactions, divided by the time from the first send to the last confirmation.
    pub confirmed_per_second: f64,
    /// Time from sending a transaction until it was seen confirmed, milliseconds.
    pub latency_ms_p50: u64,
    pub latency_ms_p90: u64,
    pub latency_ms_p99: u64,
    /// Slots that were confirmed during the run.
    pub slots: u64,
    /// How many of them have no block.
    pub slots_skipped: u64,
    pub slots_per_second: f64,
    /// All processor time of a node, divided by the confirmed transactions.
    pub node_us_per_transaction: Option<f64>,
    /// The same in units of `verification_us`, which compares across machines.
    pub node_verifications_per_transaction: Option<f64>,
    /// The part of that time which is on each thread that cannot share its work, in microseconds.
    pub serial_us_per_transaction: BTreeMap<&'static str, f64>,
    /// The time of one ed25519-dalek verification on this machine, measured right after the run.
    pub verification_us: f64,
    /// The share of this machine's cores that the benchmark's own client used, in percent.
    pub client_cpu_percent: Option<f64>,
    pub stages: Vec<StageTime>,
    /// Every send that was not confirmed, by outcome. `pending` ones were still valid when the wait ended.
    pub unconfirmed: BTreeMap<&'static str, usize>,
    /// What the nodes dropped, by reason. A transaction has several copies, so it may land all the same.
    pub node_drops: BTreeMap<&'static str, u64>,
    pub minutes: Vec<Minute>,
    #[serde(flatten)]
    pub heavy: Option<HeavyReport>,
    /// Sampled only under the heavy and large loads.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peak_memory: Option<PeakMemory>,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "sent {}", self.sent)?;
        if let Some(Taken {
            accepted,
            refused,
            unanswered,
            expired,
        }) = self.taken
        {
            write!(
                f,
                "  accepted {accepted}  refused {refused}  unanswered {unanswered}  expired {expired}"
            )?;
        }
        write!(
            f,
            "  confirmed {}  {:.1} confirmed/s",
            self.confirmed, self.confirmed_per_second
        )?;
        write!(
            f,
            "  latency p50 {} ms  p90 {} ms  p99 {} ms",
            self.latency_ms_p50, self.latency_ms_p90, self.latency_ms_p99
        )?;
        write!(
            f,
            "  slots {} (skipped {})  {:.2} slots/s",
            self.slots, self.slots_skipped, self.slots_per_second
        )?;
        if self.failed > 0 {
            write!(f, "  failed {}", self.failed)?;
        }
        if let Some(heavy) = &self.heavy {
            write!(f, "\n  {heavy}")?;
        }
        if let Some(memory) = &self.peak_memory {
            write!(f, "\n  {memory}")?;
        }
        if !self.unconfirmed.is_empty() {
            write!(f, "\n  not confirmed:")?;
            self.unconfirmed
                .iter()
                .try_for_each(|(outcome, count)| write!(f, "  {outcome} {count}"))?;
        }
        if !self.unconfirmed.is_empty() && !self.node_drops.is_empty() {
            write!(f, "\n  copies that the nodes dropped:")?;
            self.node_drops
                .iter()
                .try_for_each(|(reason, count)| write!(f, "  {reason} {count}"))?;
        }
        if !self.stages.is_empty() {
            write!(f, "\n  median time in each stage:")?;
            self.stages
                .iter()
                .try_for_each(|time| write!(f, "  {} {:.1} ms", time.stage, time.ms_p50))?;
        }
        if let Some(percent) = self.client_cpu_percent {
            write!(f, "\n  this client: {percent:.0} % of the machine")?;
        }
        if let Some(busiest_us) = self.serial_us_per_transaction.values().copied().reduce(f64::max) {
            write!(f, "\n  on single threads:")?;
            for (thread, us) in &self.serial_us_per_transaction {
                write!(f, "  {thread} {us:.1} µs")?;
            }
            write!(f, " per transaction, a ceiling of {:.0}/s", 1e6 / busiest_us)?;
        }
        if let Some(us) = self.node_us_per_transaction {
            write!(f, "\n  CPU time per node: {us:.0} µs per transaction")?;
        }
        if let Some(count) = self.node_verifications_per_transaction {
            write!(
                f,
                ", or {count:.1} ed25519-dalek verifications of {:.0} µs",
                self.verification_us
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_is_reported_in_microseconds_and_in_verifications() {
        let report = Report {
            node_us_per_transaction: Some(100.0),
            node_verifications_per_transaction: Some(2.5),
            verification_us: 40.0,
            serial_us_per_transaction: [("node", 10.0), ("storage", 5.0)].into(),
            ..Report::default()
        };
        assert!(
            report
                .to_string()
                .ends_with("100 µs per transaction, or 2.5 ed25519-dalek verifications of 40 µs")
        );
        let ceiling = "node 10.0 µs  storage 5.0 µs per transaction, a ceiling of 100000/s";
        assert!(report.to_string().contains(ceiling));
        let json = serde_json::to_value(&report).expect("a report serializes");
        assert_eq!(json["node_verifications_per_transaction"], 2.5);
        assert!(
            !Report::default().to_string().contains("CPU time"),
            "a remote cluster's CPU time is unknown"
        );
    }
}

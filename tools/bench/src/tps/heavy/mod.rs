//! `--load heavy`: calls that are limited by the CPU time of their programs, and so are measured in compute units.

mod bare;
mod bidder;
pub(super) mod calls;
pub(super) mod large;
mod program;

use bare::BareSvm;
use serde::Serialize;
use solana_keypair::Keypair;
use std::{fmt, time::Duration};
use sundog_client::Client;
use sundog_rpc::Commitment;
use sundog_types::compact::CompactSort;

/// The limit is the median of several rounds, since a shared machine changes its speed from second to second.
const BARE_ROUNDS: usize = 9;
const BARE_TIME: Duration = Duration::from_millis(500);

/// What the bare SVM showed.
pub(super) struct Limit {
    units_per_second: f64,
    /// The compute units that a call of each size uses.
    units: Vec<u64>,
}

impl Limit {
    pub(super) fn measure() -> anyhow::Result<Self> {
        let svm = BareSvm::new()?;
        let mut rates = [BARE_TIME; BARE_ROUNDS].map(|time| svm.rate(time));
        rates.compact_sort_by(f64::total_cmp);
        Ok(Self {
            units_per_second: rates[BARE_ROUNDS / 2],
            units: svm.units,
        })
    }

    /// The compute units of so many calls of each size.
    pub(super) fn units_of(&self, counts: &[u64]) -> u64 {
        counts.iter().zip(&self.units).map(|(count, units)| count * units).sum()
    }

    /// Watches the cluster while the load is sent. The caller adds the confirmed units.
    pub(super) fn observe(&self, client: &Client, payer: &Keypair, time: Duration) -> anyhow::Result<HeavyReport> {
        let validators = client.vote_accounts(Commitment::Confirmed, false)?.current.len().max(1);
        let finalized = client.rpc_slot(Commitment::Finalized)?.get();

        let transfers = bidder::run(client, payer, time)?;
        Ok(HeavyReport {
            confirmed_units_per_second: 0.0,
            limit_units_per_second: self.units_per_second / validators as f64,
            validators,
            slots_finalized: client.rpc_slot(Commitment::Finalized)?.get().saturating_sub(finalized),
            transfer_ms_p50: transfers.percentile_ms(50),
            transfer_ms_p99: transfers.percentile_ms(99),
        })
    }
}

/// The figures that a run of the heavy load adds.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct HeavyReport {
    /// The compute units that the confirmed calls used, divided by the time until the last of them.
    pub confirmed_units_per_second: f64,
    /// The bare SVM's rate on all cores of this machine, divided by the validators, since each executes every call.
    pub limit_units_per_second: f64,
    pub validators: usize,
    /// How far the finalized slot moved while the load was sent.
    pub slots_finalized: u64,
    /// The time until a better-paying transfer was confirmed.
    pub transfer_ms_p50: u64,
    pub transfer_ms_p99: u64,
}

impl fmt::Display for HeavyReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            validators,
            slots_finalized,
            transfer_ms_p50,
            transfer_ms_p99,
            ..
        } = self;
        let [confirmed, limit] = [self.confirmed_units_per_second, self.limit_units_per_second].map(|rate| rate / 1e6);
        let percent = 100.0 * confirmed / limit;
        write!(
            f,
            "compute units: {confirmed:.1} M/s confirmed, {percent:.0} % of the limit of {limit:.1} M/s"
        )?;
        write!(
            f,
            " (the bare SVM on all cores ÷ {validators})  finalized {slots_finalized} slots"
        )?;
        write!(
            f,
            "\n  better-paying transfers: p50 {transfer_ms_p50} ms  p99 {transfer_ms_p99} ms"
        )
    }
}

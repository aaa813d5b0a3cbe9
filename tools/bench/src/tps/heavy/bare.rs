//! What the SVM alone makes of the heavy load on this machine: no signatures, conflicts, commits, blocks or network.

use super::calls::{Calls, SIZES};
use crate::{
    execute::{Scene, child},
    tps::accounts::{Rounds, land_in_memory},
};
use anyhow::ensure;
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use std::time::{Duration, Instant};
use sundog_runtime::Bank;

/// The calls of the heavy load on a bank of their own.
pub(super) struct BareSvm {
    bank: Bank,
    /// One call of each size.
    calls: Vec<VersionedTransaction>,
    /// The compute units that each of them uses.
    pub(super) units: Vec<u64>,
}

impl BareSvm {
    pub(super) fn new() -> anyhow::Result<Self> {
        let scene = Scene::new(1)?;
        let mut rounds = Rounds::default();
        let load = Calls::new(scene.payers[0].pubkey(), &scene.payers, &mut rounds)?;
        let bank = child(&land_in_memory(&scene, &rounds)?);

        let sign = |number| load.sign(&scene.payers, number, bank.last_blockhash());
        let calls = Vec::from_iter((0..SIZES.len() as u64).map(sign));
        let mut units = Vec::new();
        for call in &calls {
            let meta = bank.simulate(call.clone(), None).outcome?;
            ensure!(meta.status.is_ok(), "a call of the heavy load fails: {:?}", meta.logs);
            units.extend(meta.compute_units);
        }
        Ok(Self { bank, calls, units })
    }

    /// Runs the calls on all cores for a while, and returns the compute units per second.
    pub(super) fn rate(&self, time: Duration) -> f64 {
        let rates = rayon::broadcast(|_| {
            let started = Instant::now();
            let mut units = 0;
            while started.elapsed() < time {
                units += self
                    .calls
                    .chunks(1)
                    .map(|call| self.bank.execute(call).units())
                    .sum::<u64>();
            }
            units as f64 / started.elapsed().as_secs_f64()
        });
        rates.into_iter().sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_call_uses_nearly_its_size_and_invokes_down_to_the_depth_limit() {
        let svm = BareSvm::new().expect("every call succeeds");
        for ((call, used), size) in svm.calls.iter().zip(&svm.units).zip(SIZES.map(u64::from)) {
            assert!((size - 12_000..=size).contains(used), "{used} of {size}");
            let logs = svm
                .bank
                .simulate(call.clone(), None)
                .outcome
                .expect("it is valid")
                .logs
                .expect("it logs");
            assert!(logs.iter().any(|line| line.ends_with("invoke [5]")), "{logs:?}");
        }
    }
}

//! Finds out what a node's timing depends on: the machine's PoH hash rate, and the clock that it shares with other nodes.

use crate::run::threads::shared_clock::SharedClock;
use std::{
    hint::black_box,
    num::NonZeroU64,
    time::{Duration, Instant},
};
use sundog_node::Timing;
use sundog_poh::Chain;
use sundog_runtime::{Bank, GenesisConfig, rules::SlotTime};
use sundog_startup::config::Settings;
use sundog_types::Hash;

/// A sample takes well under a millisecond, so most samples are not preempted.
const SAMPLE_HASHES: u32 = 2_000;
/// Only the fastest sample counts. Otherwise a node that started on a busy machine would lengthen its slots for good.
const SAMPLES: usize = 8;

pub(super) fn measure(settings: &Settings, genesis: &GenesisConfig) -> Timing {
    let mut timing = Timing {
        shares_machine: settings.shared_machine(),
        ..Timing::default()
    };
    if genesis.hashes_per_tick().is_some() && !genesis.consensus().has_certificates() {
        timing.hashes_per_second = hashes_per_second();
    }
    timing
}

/// The machine's clock, if the cluster shares this machine. Only timing depends on it, so a node can run without.
pub(super) fn shared_clock(settings: &Settings, genesis: &Hash) -> Option<SharedClock> {
    if !settings.shared_machine() {
        return None;
    }
    let joined = SharedClock::join(genesis);
    if let Err(error) = &joined {
        tracing::warn!(
            "cannot share a clock with the other nodes, so slow leaders are skipped as on separate hosts: {error}"
        );
    }
    joined.ok()
}

pub(super) fn warn_if_slow(timing: Timing, root: &Bank) {
    let ticks = root.ticks_per_slot();
    let current = shortfall("this chain asks", root.slot_time(root.slot().next()), ticks, timing);
    let coming = shortfall("a coming feature gate asks", root.final_slot_time(), ticks, timing);
    if let Some(warning) = current.or(coming) {
        tracing::warn!("{warning}");
    }
}

fn hashes_per_second() -> Option<NonZeroU64> {
    let mut chain = Chain::new(Hash::default(), None);
    let mut fastest = Duration::MAX;
    for _ in 0..SAMPLES {
        let started = Instant::now();
        black_box(&mut chain).advance(SAMPLE_HASHES.into());
        fastest = fastest.min(started.elapsed());
    }
    NonZeroU64::new((f64::from(SAMPLE_HASHES) / fastest.as_secs_f64()) as u64)
}

/// The warning for a slot time whose hashes take longer than the slot.
fn shortfall(who_asks: &str, slot: SlotTime, ticks_per_slot: u64, timing: Timing) -> Option<String> {
    let needed = timing.hash_time(slot, ticks_per_slot);
    if needed <= slot.duration {
        return None;
    }

    let asked = slot.hashes_per_tick? as f64 * ticks_per_slot as f64 / slot.duration.as_secs_f64() / 1e6;
    let managed = timing.hashes_per_second?.get() as f64 / 1e6;
    Some(format!(
        "{who_asks} for {asked:.1} million hashes a second, and this machine manages {managed:.1} million, so slots will \
         take {} ms instead of {}; use a faster machine, or a genesis from \
         `sundog genesis --hashes-per-tick 0`",
        needed.as_millis(),
        slot.duration.as_millis(),
    ))
}

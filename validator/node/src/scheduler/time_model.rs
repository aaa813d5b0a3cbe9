//! Learns how long transactions take on this machine.
//!
//! A transaction's time is the units that it will use, times the time of a unit. Both depend on its programs: most
//! transactions request far more than they use, and a unit of signature recovery takes longer than one of arithmetic.
//!
//! The model therefore keeps a [`Profile`] for each *kind* of transaction, which [`Work::of`] derives from its
//! programs.

use solana_message::VersionedMessage;
use std::time::Duration;
use sundog_types::{Now, bounded::Recent};

/// The most kinds that are remembered. When full, the one that ran longest ago is forgotten.
pub(crate) const KINDS_MAX: usize = 4_096;
/// The time of a unit of an unknown kind, unless this machine has been slower. It is a little more than a 2 GHz core needs.
const DEFAULT_UNIT_PS: u64 = 20_000;
/// What loading and committing any transaction counts as.
const OVERHEAD_UNITS: u64 = 5_000;
/// For how long a measurement is trusted. The machine's other load may have changed since an older one.
const TRUSTED_TIME: Duration = Duration::from_secs(1);
/// How many times its expected time a kind without a trusted measurement takes up in a batch. Its first batch is then
/// small, and measures it for the next.
const UNTRUSTED_FACTOR: u32 = 4;
/// The transactions that a batch may always have, if they fit its time: one entry.
const LENGTH_WITHOUT_PROOF: usize = 64;

/// What is known of a transaction before it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Work {
    /// Transactions of one kind are expected to take about equally long.
    pub kind: u64,
    /// The most cost units that it may use.
    pub requested_units: u64,
}

impl Work {
    /// The kind is a hash of the programs, the first byte of each instruction, and the magnitude of the request. A
    /// sender can make kinds collide, but gains only a wrong estimate, which a program's own branches can cause as
    /// well.
    #[must_use]
    pub(crate) fn of(message: &VersionedMessage, requested_units: u64) -> Self {
        let mix = |kind: u64, word: u64| (kind.rotate_left(5) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let mut kind = u64::from(requested_units.leading_zeros());
        for instruction in message.instructions() {
            if let Some(program) = message
                .static_account_keys()
                .get(usize::from(instruction.program_id_index))
            {
                kind = program
                    .as_array()
                    .as_chunks()
                    .0
                    .iter()
                    .copied()
                    .map(u64::from_le_bytes)
                    .fold(kind, mix);
            }
            kind = mix(kind, instruction.data.first().copied().unwrap_or_default().into());
        }
        Self { kind, requested_units }
    }
}

/// How long some work will take.
#[derive(Clone, Copy, Default)]
pub(crate) struct Estimate {
    pub(crate) expected: Duration,
    /// The expected time, with a margin if that is a guess.
    pub(crate) planned: Duration,
    /// The time if it uses all the units that it requests.
    pub(crate) worst: Duration,
}

/// What has been learned about one kind.
#[derive(Clone, Copy)]
struct Profile {
    /// The cost units that a transaction is expected to use.
    used_units: u64,
    /// The time of one unit, in picoseconds.
    unit_ps: u64,
}

impl Profile {
    fn time(self, units: u64) -> Duration {
        Duration::from_nanos(units.saturating_add(OVERHEAD_UNITS).saturating_mul(self.unit_ps) / 1_000)
    }
}

pub(crate) struct TimeModel {
    kinds: Recent<u64, Profile>,
    /// The time of a unit of any kind in recent batches, in picoseconds.
    machine_unit_ps: u64,
    /// When the last batch ended, and its transactions.
    last_batch: (Now, usize),
}

impl Default for TimeModel {
    fn default() -> Self {
        Self {
            kinds: Recent::new(KINDS_MAX),
            machine_unit_ps: DEFAULT_UNIT_PS,
            last_batch: (Now::default(), 0),
        }
    }
}

impl TimeModel {
    pub(crate) fn estimate(&self, now: Now, work: Work) -> Estimate {
        let profile = self.profile(work.kind, work.requested_units);
        let expected = profile.time(profile.used_units.min(work.requested_units));
        let measured = self.kinds.get(&work.kind);
        let is_trusted = measured.is_some_and(|(at, _)| now.since(at) < TRUSTED_TIME);
        Estimate {
            expected,
            planned: if is_trusted {
                expected
            } else {
                expected * UNTRUSTED_FACTOR
            },
            worst: profile.time(work.requested_units),
        }
    }

    /// The most transactions for the next batch. An estimate can be a hundred times too low, so a long batch is at most
    /// twice as long as one that has just been measured.
    pub(crate) fn length_max(&self, now: Now) -> usize {
        let (ended, length) = self.last_batch;
        if now.since(ended) < TRUSTED_TIME {
            LENGTH_WITHOUT_PROOF.max(2 * length)
        } else {
            LENGTH_WITHOUT_PROOF
        }
    }

    /// Learns from a batch, given the units that each of its transactions used. The time includes the wait for a thread,
    /// and reflects how many cores the batch could use, just as the next batch's will.
    pub(crate) fn learn(&mut self, now: Now, batch: &mut [(Work, u64)], took: Duration) {
        assert!(!batch.is_empty(), "an empty batch has no time per unit");
        self.last_batch = (now, batch.len());

        // Only the whole batch is timed, so all its kinds are corrected by the same factor. Their rates separate as
        // they appear in different mixes.
        let predicted: Duration = batch
            .iter()
            .map(|(work, used)| self.profile(work.kind, *used).time(*used))
            .sum();
        batch.sort_unstable_by_key(|(work, _)| work.kind);
        for same in batch.chunk_by(|(one, _), (next, _)| one.kind == next.kind) {
            let kind = same[0].0.kind;
            let used_units = same.iter().map(|(_, used)| used).sum::<u64>() / same.len() as u64;
            let before = self.profile(kind, used_units);
            let measured_ps = u128::from(before.unit_ps) * took.as_nanos() / predicted.as_nanos().max(1);
            let after = Profile {
                used_units: update_estimate(before.used_units, used_units.into()),
                unit_ps: update_estimate(before.unit_ps, measured_ps),
            };
            self.kinds.note(now, kind, after);
        }

        let units: u64 = batch.iter().map(|(_, used)| used + OVERHEAD_UNITS).sum();
        self.machine_unit_ps = update_estimate(self.machine_unit_ps, took.as_nanos() * 1_000 / u128::from(units));
    }

    /// The profile of a kind. An unknown kind is assumed to use `default_units`.
    fn profile(&self, kind: u64, default_units: u64) -> Profile {
        match self.kinds.get(&kind) {
            Some((_, profile)) => *profile,
            None => Profile {
                used_units: default_units,
                unit_ps: self.machine_unit_ps.max(DEFAULT_UNIT_PS),
            },
        }
    }
}

/// Updates an estimate with a measurement.
///
/// An estimate rises at once, because a batch that is too long delays the whole cluster. It falls to the geometric mean,
/// which forgets even a huge outlier, such as the compilation of a program, within a few batches.
fn update_estimate(estimate: u64, measured: u128) -> u64 {
    let measured = u64::try_from(measured).unwrap_or(u64::MAX).max(1);
    measured.max((u128::from(estimate) * u128::from(measured)).isqrt() as u64)
}

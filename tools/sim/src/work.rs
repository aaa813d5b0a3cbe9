//! Jobs that are done once for all nodes that ask for the same.

use std::collections::BTreeMap;
use sundog_turbine::{RecoverError, RecoverJob, VerifyItem};
use sundog_types::{
    Hash, Pubkey, Signature,
    alpenglow::Scheme,
    compact::CompactSort,
    shred::{Shred, Signed, seal::SHREDS_PER_SET},
    sign::Verifier,
};

/// The most checked signatures remembered. When full, all are forgotten.
const VERIFIED_MAX: usize = 262_144;
/// The most complete FEC sets remembered, about 160 kB each. When full, all are forgotten.
const SETS_MAX: usize = 256;

/// Does the jobs of [`Verify`](sundog_turbine::Effect::Verify) and [`Recover`](sundog_turbine::Effect::Recover).
///
/// A signature is valid or not, whoever asks. If a set decodes from some of its shreds, it decodes to the same from any
/// others, because one signed root covers them all (except for the retransmitter's signature, which every node
/// overwrites). So the shreds are kept and handed out again. A set that does not decode is tried again each time.
#[derive(Debug, Default)]
pub(super) struct Work {
    pub(crate) verified: BTreeMap<(Hash, Signature, Pubkey), bool>,
    pub(crate) sets: BTreeMap<(Hash, Signature), Vec<Shred<Signed>>>,
    pub(super) verifier: Verifier,
}

impl Work {
    pub(super) fn new(scheme: Scheme, cheat_authority: Option<Pubkey>) -> Self {
        Self {
            verifier: Verifier::default()
                .with_scheme(scheme)
                .with_cheat_authority(cheat_authority),
            ..Self::default()
        }
    }

    /// Whether each signature is valid. Forged ones are remembered too, since floods bring many.
    pub(super) fn verify(&mut self, items: &[VerifyItem]) -> Vec<bool> {
        let Self { verified, verifier, .. } = self;
        if verified.len() >= VERIFIED_MAX {
            verified.clear();
        }
        let key = |item: &VerifyItem| (item.root, item.signature, item.leader);
        items
            .iter()
            .map(|item| *verified.entry(key(item)).or_insert_with(|| item.check(verifier)))
            .collect()
    }

    /// Returns what [`RecoverJob::run`] would return.
    pub(super) fn recover(&mut self, job: RecoverJob) -> (u64, Result<Vec<Shred<Signed>>, RecoverError>) {
        let Some(key) = job.shreds.first().map(|shred| (shred.merkle_root(), shred.signature())) else {
            return job.run();
        };
        let known = job
            .shreds
            .iter()
            .fold(0_u64, |known, shred| known | 1 << shred.leaf_index());
        if let Some(set) = self.sets.get(&key) {
            let missing = set.iter().filter(|shred| known & 1 << shred.leaf_index() == 0);
            return (job.id, Ok(missing.cloned().collect()));
        }
        let mut set = job.shreds.clone();
        let (id, outcome) = job.run();
        set.extend(outcome.iter().flatten().cloned());
        set.compact_sort_by_key(Shred::leaf_index);
        set.dedup_by_key(|shred| shred.leaf_index());
        if outcome.is_ok() && set.len() == SHREDS_PER_SET {
            if self.sets.len() >= SETS_MAX {
                self.sets.clear();
            }
            self.sets.insert(key, set);
        }
        (id, outcome)
    }
}

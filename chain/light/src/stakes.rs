//! The trusted stakes by which votes count (protocol/snapshots.md#checkpoints).

use crate::{Checkpoint, Refusal, wire};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use sundog_types::{Epoch, Hash, Slot, schedule::EpochSchedule, stakes::EpochStakes};

/// The stakes that are fixed when an epoch begins: its own, and those of the epochs whose leaders are known by then.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stakes {
    pub genesis_hash: Hash,
    pub schedule: EpochSchedule,
    pub epochs: BTreeMap<u64, EpochStakes>,
}

impl Stakes {
    /// Those of an epoch, if `fixed` still knows them all.
    pub fn of(
        genesis_hash: Hash,
        schedule: &EpochSchedule,
        epoch: Epoch,
        fixed: impl Fn(Epoch) -> Option<EpochStakes>,
    ) -> Option<Self> {
        // Only then is it certain that the epoch has slots.
        fixed(epoch)?;
        let last = schedule.get_leader_schedule_epoch(schedule.get_first_slot_in_epoch(epoch.get()));
        let epochs = (epoch.get()..=last)
            .map(|epoch| Some((epoch, fixed(Epoch::new(epoch))?)))
            .collect::<Option<_>>()?;
        Some(Self {
            genesis_hash,
            schedule: schedule.clone(),
            epochs,
        })
    }

    /// The short value that stands for them.
    #[must_use]
    pub fn checkpoint(&self) -> Checkpoint {
        let epoch = self.epochs.keys().next().copied().unwrap_or_default();
        Checkpoint {
            epoch,
            hash: Hash::new_from_array(Sha256::digest(wire::encode(self)).into()),
        }
    }
}

/// The stakes that a wallet believes: no more than its user has given.
#[derive(Clone, Debug, Default)]
pub struct Trust(Option<Stakes>);

impl Trust {
    /// Believes stakes that the caller has computed itself, as from a genesis.
    #[must_use]
    pub const fn new(stakes: Stakes) -> Self {
        Self(Some(stakes))
    }

    /// Adds stakes that a node has sent.
    ///
    /// # Errors
    /// If none of the `given` checkpoints stands for them, or they are of another chain than the earlier ones.
    pub fn add(&mut self, stakes: &Stakes, given: &[Checkpoint]) -> Result<(), Refusal> {
        let is_foreign = self
            .0
            .as_ref()
            .is_some_and(|known| known.genesis_hash != stakes.genesis_hash);
        if is_foreign || !given.contains(&stakes.checkpoint()) {
            return Err(Refusal::Stakes(stakes.checkpoint()));
        }
        self.0
            .get_or_insert_with(|| stakes.clone())
            .epochs
            .extend(stakes.epochs.clone());
        Ok(())
    }

    /// The stakes by which votes for a slot count.
    ///
    /// # Errors
    /// If they are not known.
    pub fn at(&self, slot: Slot) -> Result<&EpochStakes, Refusal> {
        self.of(self.0.as_ref().ok_or(Refusal::NoStakes)?.schedule.get_epoch(slot.get()))
    }

    /// The stakes of an epoch.
    ///
    /// # Errors
    /// If they are not known.
    pub fn of(&self, epoch: u64) -> Result<&EpochStakes, Refusal> {
        self.0
            .as_ref()
            .and_then(|known| known.epochs.get(&epoch))
            .ok_or(Refusal::Epoch(epoch))
    }
}

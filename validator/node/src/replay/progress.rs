//! A block on its way from entry batches to a frozen bank.

use crate::job::replay::{BlockStats, PohProgress, Replay, Start};
use bytes::Bytes;
use std::{sync::Arc, time::Duration};
use sundog_runtime::Bank;
use sundog_types::{Hash, Now, Slot, block::EntryOutline, executed::ExecutedTransaction};

/// A block that is complete, executed and frozen.
#[derive(Clone)]
pub struct Frozen {
    pub bank: Arc<Bank>,
    /// Whether this node produced it.
    pub mine: bool,
    /// The Merkle root of its last FEC set, once known.
    pub block_id: Option<Hash>,
    pub transactions: u64,
}

/// What the ledger stores of a block besides its shreds.
#[derive(Default)]
pub(crate) struct Contents {
    pub(crate) transactions: Vec<ExecutedTransaction>,
    pub(crate) entries: Vec<EntryOutline>,
}

impl Contents {
    /// Reserves room for a block like its parent, because a growing list is copied on the node thread.
    pub(crate) fn after(parent: &Frozen) -> Self {
        let expected = usize::try_from(parent.transactions).expect("they were in memory");
        Self {
            transactions: Vec::with_capacity(expected + expected / 4),
            entries: Vec::new(),
        }
    }
}

/// A block that replay or block production has finished, and that is not in the forks yet.
pub(crate) struct NewBlock {
    pub(crate) frozen: Frozen,
    pub(crate) contents: Contents,
    pub(crate) stats: BlockStats,
    /// When its last shred arrived, or we recorded its last entry.
    pub(crate) ended: Now,
}

#[derive(Default)]
pub(super) enum Stage {
    #[default]
    AwaitingParent,
    /// A job has its bank.
    Running,
    AwaitingBatches(Box<Bank>, PohProgress),
    Executed(Box<Bank>),
}

/// Turbine's report that a block has all its shreds.
#[derive(Clone, Copy)]
pub(crate) struct Arrival {
    pub(crate) at: Now,
    pub(crate) stats: BlockStats,
    /// `None` if its last shreds are not one FEC set.
    pub(crate) block_id: Option<Hash>,
}

/// The progress of replay on one slot.
#[derive(Default)]
pub(crate) struct Replaying {
    /// Results of an earlier attempt at the slot are ignored.
    pub(super) attempt: u64,
    pub(crate) parent: Slot,
    pub(super) batches: Vec<Bytes>,
    pub(super) has_last_batch: bool,
    pub(super) stage: Stage,
    pub(crate) first_seen: Now,
    /// The node's running time when the block's last job began.
    pub(super) job_started: Duration,
    pub(super) arrival: Option<Arrival>,
    pub(super) contents: Contents,
}

impl Replaying {
    /// A block whose job has the bank.
    #[cfg(test)]
    pub(crate) fn running(parent: Slot) -> Self {
        Self {
            parent,
            stage: Stage::Running,
            ..Self::default()
        }
    }

    pub(crate) const fn is_running(&self) -> bool {
        matches!(self.stage, Stage::Running)
    }

    /// When its last shred arrived, if it has.
    pub(crate) fn arrived(&self) -> Option<Now> {
        self.arrival.map(|arrival| arrival.at)
    }

    pub(super) fn waiting_bytes(&self) -> usize {
        self.batches.iter().map(Bytes::len).sum()
    }

    /// The job for the waiting batches, unless another job has the bank. `first_start` starts the first job, and is
    /// `None` until the parent is frozen.
    pub(super) fn next_job(
        &mut self,
        slot: Slot,
        first_start: Option<Start>,
        running_time: Duration,
    ) -> Option<Replay> {
        if self.batches.is_empty() {
            return None;
        }
        let start = match (std::mem::replace(&mut self.stage, Stage::Running), first_start) {
            (Stage::AwaitingParent, Some(first_start)) => first_start,
            (Stage::AwaitingBatches(bank, chain), _) => Start::Bank { bank, chain },
            (stage, _) => {
                self.stage = stage;
                return None;
            }
        };

        self.job_started = running_time;
        let batches = std::mem::take(&mut self.batches);
        Some(Replay {
            slot,
            attempt: self.attempt,
            start,
            batches,
            last: self.has_last_batch,
        })
    }

    /// The finished block, once it is executed and has all its shreds.
    pub(super) fn take_block(&mut self, now: Now) -> Option<NewBlock> {
        let Arrival { at, stats, block_id } = self.arrival?;
        let bank = match std::mem::replace(&mut self.stage, Stage::Running) {
            Stage::Executed(bank) => bank.into(),
            stage => {
                self.stage = stage;
                return None;
            }
        };

        let contents = std::mem::take(&mut self.contents);
        let frozen = Frozen {
            bank,
            mine: false,
            block_id,
            transactions: contents.transactions.len() as u64,
        };
        let ms = u64::try_from(now.since(self.first_seen).as_millis()).unwrap_or(u64::MAX);
        Some(NewBlock {
            frozen,
            contents,
            stats: BlockStats { ms, ..stats },
            ended: at,
        })
    }
}

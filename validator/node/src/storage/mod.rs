//! The node's writes to the ledger and the tower file, and what waits for them.

pub(crate) mod retention;
mod shred_buffer;

use crate::{ports::Effect, replay::bank_forks::BankForks};
use retention::RetainedBlocks;
use shred_buffer::ShredBuffer;
use std::{collections::BTreeMap, sync::Arc};
use sundog_ledger::{FrozenBlock, Ledger, LedgerError};
use sundog_types::{
    Effects, Now, Slot,
    shred::{Shred, Signed},
    store::Batch,
};

/// The most rows removed from the ledger at each root: several blocks' worth, so that purging keeps up.
pub const PURGE_ROWS: usize = 4_096;

/// Numbers durable writes and replay attempts.
#[derive(Default)]
pub(crate) struct Ids(u64);

impl Ids {
    pub(crate) const fn take(&mut self) -> u64 {
        self.0 += 1;
        self.0
    }
}

/// The purpose of a durable write.
pub(crate) enum WritePurpose {
    /// Our saved votes, with the id that consensus gave them.
    Votes(u64),
    /// The blocks that those votes are for.
    Blocks,
    /// Our leader slots up to this one are marked as led.
    Led(Slot),
    /// The bank of this slot is the root on disk.
    Root(Slot),
}

pub(crate) struct Storage {
    pub(crate) ledger: Ledger,
    pub(crate) retention: RetainedBlocks,
    /// The newest mark that was sent to the ledger, which may not have stored it yet.
    available_from: Slot,
    purge_rows: usize,
    has_logged_purge: bool,
    pub(crate) ids: Ids,
    pub(crate) shred_buffer: ShredBuffer,
    /// The durable writes in flight: those of the votes, of one root, and of a few leader slots.
    pub(crate) awaited: BTreeMap<u64, WritePurpose>,
    /// Votes for [`Self::save_votes`]. Consensus saves no others until these are durable.
    pub(crate) unsaved_votes: Option<(u64, Vec<u8>)>,
    /// The blocks that the current input has frozen, for [`Self::write_transactions`].
    pub(crate) unwritten_blocks: Vec<Arc<FrozenBlock>>,
}

impl Storage {
    /// Cleans up what is beyond the retention at once, since the limits may be smaller than at the last start.
    pub(crate) fn new(retention: RetainedBlocks, purge_rows: usize, ledger: Ledger) -> Result<Self, LedgerError> {
        ledger.clean_up_below(retention.from())?;
        Ok(Self {
            available_from: ledger.available_from()?,
            ledger,
            retention,
            purge_rows,
            has_logged_purge: false,
            ids: Ids::default(),
            shred_buffer: ShredBuffer::default(),
            awaited: BTreeMap::new(),
            unsaved_votes: None,
            unwritten_blocks: Vec::new(),
        })
    }

    /// Writes the bank of a new root, and with it cleans up the blocks beyond the retention. So the first available
    /// slot rises durably without a flush of its own, and never passes the blocks that a restarted node replays.
    pub(crate) fn write_root(&mut self, root: Slot, mut batch: Batch, out: &mut Effects<Effect>) {
        let retained = self.retention.from().min(root);
        if retained > self.available_from {
            self.available_from = retained;
            sundog_ledger::put_available_from(&mut batch, retained);
        }
        self.write_durably(batch, WritePurpose::Root(root), out);
    }

    pub(crate) fn write_durably(&mut self, batch: Batch, purpose: WritePurpose, out: &mut Effects<Effect>) {
        out.push(Effect::Write {
            batch,
            durable: Some(self.register_write(purpose)),
        });
    }

    /// Stores shreds, so that the node can serve repair and replay its blocks after a restart.
    pub(crate) fn add_shreds(&mut self, now: Now, shreds: &[Shred<Signed>], out: &mut Effects<Effect>) {
        write_shreds(&self.shred_buffer.add(now, shreds), out);
    }

    /// Writes the buffered shreds of a block that is complete.
    pub(crate) fn flush_slot(&mut self, slot: Slot, out: &mut Effects<Effect>) {
        write_shreds(&self.shred_buffer.take_slot(slot), out);
    }

    pub(crate) fn handle_timeout(&mut self, now: Now, out: &mut Effects<Effect>) {
        write_shreds(&self.shred_buffer.take_due(now), out);
    }

    pub(crate) fn poll_timeout(&self) -> Option<Now> {
        self.shred_buffer.poll_timeout()
    }

    /// Removes a block with this many shreds. A crash may bring all of it back, but never a part, since writes keep
    /// their order. The node then dumps it again.
    pub(crate) fn dump(&mut self, slot: Slot, shreds: u32, out: &mut Effects<Effect>) {
        self.shred_buffer.take_slot(slot);
        match self.ledger.forget(slot, shreds) {
            Ok(batch) => out.push(Effect::Write { batch, durable: None }),
            Err(error) => tracing::error!(%error, %slot, "cannot remove the losing duplicate block"),
        }
    }

    /// Counts newly rooted blocks, and removes some rows of those that are cleaned up.
    pub(crate) fn purge(&mut self, rooted: &[Slot], out: &mut Effects<Effect>) {
        let counted = self.retention.root(rooted, &self.ledger);
        match counted.and_then(|()| self.ledger.purge(self.purge_rows)) {
            Ok(batch) if batch.is_empty() => {}
            Ok(batch) => {
                self.log_purge(self.available_from);
                out.push(Effect::Write { batch, durable: None });
            }
            Err(error) => tracing::error!(%error, "cannot purge old blocks"),
        }
    }

    /// Logs once why blocks are purged. The limits can alternate, so only the first one that is reached is named.
    fn log_purge(&mut self, below: Slot) {
        if !self.has_logged_purge
            && let Some(limit) = self.retention.reached()
        {
            tracing::info!(%below, "purging the oldest blocks from now on, because {limit}");
            self.has_logged_purge = true;
        }
    }

    /// Makes the blocks durable, then the votes for them. If a power cut took the block of the last vote from the
    /// ledger, the tower might leave its fork without a switch proof (protocol/tower.md#switching).
    pub(crate) fn save_votes(&mut self, out: &mut Effects<Effect>) {
        let Some((votes, bytes)) = self.unsaved_votes.take() else {
            return;
        };
        // Writes keep their order, so an empty durable write flushes all earlier ones.
        self.write_durably(Batch::default(), WritePurpose::Blocks, out);
        let id = self.register_write(WritePurpose::Votes(votes));
        out.push(Effect::SaveTower { id, bytes });
    }

    /// Writes the transactions of new blocks that have not been dumped since.
    pub(crate) fn write_transactions(&mut self, forks: &BankForks, out: &mut Effects<Effect>) {
        let blocks = self
            .unwritten_blocks
            .drain(..)
            .filter(|block| forks.get(block.slot).is_some());
        out.extend(blocks.map(Effect::WriteTransactions));
    }

    /// Remembers the purpose of a durable write. Returns the id that its acknowledgment will carry.
    fn register_write(&mut self, purpose: WritePurpose) -> u64 {
        let id = self.ids.take();
        self.awaited.insert(id, purpose);
        id
    }
}

fn write_shreds(shreds: &[Shred<Signed>], out: &mut Effects<Effect>) {
    out.extend(Effect::write(|batch| sundog_ledger::put_shreds(batch, shreds)));
}

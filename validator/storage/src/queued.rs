//! Lets readers wait for the writes that are queued. The others may confirm a block before this node has written it, and
//! a client that hears of that asks for its transaction at once.

use std::{
    collections::VecDeque,
    sync::{Arc, Condvar, Mutex, Weak},
    time::Duration,
};
use sundog_ledger::FrozenBlock;
use sundog_types::lock;

/// How long a reader waits for a disk that is stuck. Then it reads the queued blocks from memory.
const PATIENCE: Duration = Duration::from_secs(1);

/// Counts writes, which are done in the order in which they are queued.
#[derive(Default)]
pub struct Queued {
    counts: Mutex<Counts>,
    progress: Condvar,
}

#[derive(Default)]
struct Counts {
    queued: u64,
    done: u64,
    /// How many were done when a reader last waited in vain. Nobody waits again until there are more.
    stuck_at: Option<u64>,
    /// One entry for each ticket, so the storage thread's queue bounds it.
    blocks: VecDeque<Weak<FrozenBlock>>,
}

/// Stands for a write until it is dropped.
pub struct Ticket(Arc<Queued>);

impl Queued {
    /// Counts the write of a block, which readers can see meanwhile.
    pub fn ticket(self: &Arc<Self>, block: Weak<FrozenBlock>) -> Ticket {
        let mut counts = lock(&self.counts);
        counts.queued += 1;
        counts.blocks.push_back(block);
        Ticket(Arc::clone(self))
    }

    /// Waits as [`Self::wait`] does, and returns the blocks that a stalled disk has still not taken.
    pub fn stalled_blocks(&self) -> Vec<Arc<FrozenBlock>> {
        if self.wait_for(PATIENCE) {
            return Vec::new();
        }
        lock(&self.counts).blocks.iter().filter_map(Weak::upgrade).collect()
    }

    /// Waits for the writes that are queued now.
    pub fn wait(&self) {
        self.wait_for(PATIENCE);
    }

    fn wait_for(&self, patience: Duration) -> bool {
        let counts = lock(&self.counts);
        let queued = counts.queued;
        let waits = |counts: &mut Counts| counts.done < queued && counts.stuck_at != Some(counts.done);
        let Ok((mut counts, _)) = self.progress.wait_timeout_while(counts, patience, waits) else {
            return false;
        };
        if counts.done < queued {
            counts.stuck_at = Some(counts.done);
        }
        counts.done >= queued
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let mut counts = lock(&self.0.counts);
        counts.done += 1;
        counts.blocks.pop_front();
        self.0.progress.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::Slot;

    #[test]
    fn a_stalled_block_is_readable_until_it_is_written() {
        let queued = Arc::<Queued>::default();
        let blocks = [1, 2].map(|slot| {
            let block = sundog_ledger::Block {
                slot: Slot::new(slot),
                meta: Default::default(),
                transactions: vec![],
            };
            Arc::new(FrozenBlock::new(block, Default::default()))
        });
        let tickets = blocks.each_ref().map(|block| queued.ticket(Arc::downgrade(block)));

        for (written, ticket) in tickets.into_iter().enumerate() {
            assert!(!queued.wait_for(Duration::ZERO));
            assert_eq!(queued.stalled_blocks(), blocks[written..]);
            drop(ticket);
        }
        assert!(lock(&queued.counts).blocks.is_empty());
    }

    #[test]
    fn a_reader_waits_until_the_queued_writes_are_done() {
        let queued = Arc::<Queued>::default();
        assert!(queued.wait_for(Duration::ZERO));
        let ticket = queued.ticket(Weak::new());
        assert!(!queued.wait_for(Duration::ZERO));
        assert!(
            !queued.wait_for(Duration::from_secs(600)),
            "a disk that is stuck is waited for once"
        );
        drop(ticket);
        let ticket = queued.ticket(Weak::new());
        std::thread::spawn(|| drop(ticket));
        assert!(queued.wait_for(Duration::from_secs(600)));
    }
}

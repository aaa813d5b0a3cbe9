//! Lets readers wait for the writes that are queued. The others may confirm a block before this node has written it, and
//! a client that hears of that asks for its transaction at once.

use std::{
    sync::{Arc, Condvar, Mutex},
    time::Duration,
};
use sundog_platform::lock;

/// How long a reader waits for a disk that is stuck. Then it reads what is there.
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
}

/// Stands for a write until it is dropped.
pub struct Ticket(Arc<Queued>);

impl Queued {
    /// Counts one more write.
    pub fn ticket(self: &Arc<Self>) -> Ticket {
        lock(&self.counts).queued += 1;
        Ticket(Arc::clone(self))
    }

    /// Waits for the writes that are queued now.
    pub fn wait(&self) {
        self.wait_for(PATIENCE);
    }

    fn wait_for(&self, patience: Duration) -> bool {
        let counts = lock(&self.counts);
        let queued = counts.queued;
        let waits = |counts: &mut Counts| counts.done < queued && counts.stuck_at != Some(counts.done);
        let Ok((mut counts, _)) = self.progress.wait_timeout_while(counts, patience, waits) else { return false };
        if counts.done < queued {
            counts.stuck_at = Some(counts.done);
        }
        counts.done >= queued
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        lock(&self.0.counts).done += 1;
        self.0.progress.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_waits_until_the_queued_writes_are_done() {
        let queued = Arc::<Queued>::default();
        assert!(queued.wait_for(Duration::ZERO));
        let ticket = queued.ticket();
        assert!(!queued.wait_for(Duration::ZERO));
        assert!(!queued.wait_for(Duration::from_secs(600)), "a disk that is stuck is waited for once");
        drop(ticket);
        let ticket = queued.ticket();
        std::thread::spawn(|| drop(ticket));
        assert!(queued.wait_for(Duration::from_secs(600)));
    }
}

//! The memory that answers may take, and how much of it each reader has taken.
//!
//! Everything that is written for a reader counts, from before it is copied or encoded until its last byte has been
//! handed to the socket: answers, notifications, and what waits for slow readers.

use std::sync::{
    Arc,
    atomic::{AtomicU64, AtomicUsize, Ordering},
};

/// The memory of a node for answers, in bytes: enough for an answer with the accounts of the largest scan (64 MiB, a
/// third more in base64), and small ones beside it.
pub const BUDGET_BYTES: usize = 128 << 20;
/// One part in this many of the budget is reserved for readers that have taken little.
const PART_FOR_SMALL: usize = 8;
/// What counts as little, in bytes: any ordinary answer does, and the reserved part has room for one per connection.
const SMALL_BYTES: usize = 7 << 10;
/// A reader that takes more than little may hold at most this many times what it leaves free of the unreserved part:
/// six sevenths of that part if it is alone.
const TIMES_WHAT_IS_LEFT: usize = 6;

/// The memory that all answers of a node may take together.
#[derive(Debug)]
pub struct Budget {
    bytes: usize,
    taken: AtomicUsize,
    refused: AtomicU64,
}

impl Budget {
    /// A budget of `bytes` bytes.
    #[must_use]
    pub fn new(bytes: usize) -> Arc<Self> {
        Arc::new(Self {
            bytes,
            taken: AtomicUsize::new(0),
            refused: AtomicU64::new(0),
        })
    }

    /// Bytes that are currently taken.
    #[must_use]
    pub fn taken(&self) -> usize {
        self.taken.load(Ordering::Relaxed)
    }

    /// How often a reader was refused because it asked for more than it may take.
    #[must_use]
    pub fn refused(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }
}

/// What one reader has taken of the budget.
#[derive(Debug)]
pub struct Purse {
    budget: Arc<Budget>,
    taken: AtomicUsize,
}

impl Purse {
    /// A purse that has taken nothing yet.
    #[must_use]
    pub fn new(budget: &Arc<Budget>) -> Arc<Self> {
        Arc::new(Self {
            budget: Arc::clone(budget),
            taken: AtomicUsize::new(0),
        })
    }

    /// Takes bytes until the charge is dropped. `None` if that would leave too little for others.
    #[must_use]
    pub fn take(self: &Arc<Self>, bytes: usize) -> Option<Charge> {
        let mut charge = self.nothing();
        charge.grow(bytes).then_some(charge)
    }

    /// A charge of no bytes, which can grow.
    #[must_use]
    pub fn nothing(self: &Arc<Self>) -> Charge {
        Charge {
            purse: Arc::clone(self),
            bytes: 0,
        }
    }

    /// Bytes that this reader currently holds.
    #[must_use]
    pub fn taken(&self) -> usize {
        self.taken.load(Ordering::Relaxed)
    }
}

/// Bytes taken from the budget; they are freed when this is dropped.
#[derive(Debug)]
pub struct Charge {
    purse: Arc<Purse>,
    bytes: usize,
}

impl Charge {
    /// Takes more bytes. Returns `false` and takes nothing if that would leave too little for others.
    #[must_use]
    pub fn grow(&mut self, bytes: usize) -> bool {
        let budget = &*self.purse.budget;
        if bytes > budget.bytes {
            budget.refused.fetch_add(1, Ordering::Relaxed);
            return false;
        }
        let all = budget.taken.fetch_add(bytes, Ordering::Relaxed) + bytes;
        let own = self.purse.taken.fetch_add(bytes, Ordering::Relaxed) + bytes;
        let little = own <= SMALL_BYTES.min(budget.bytes / PART_FOR_SMALL);
        let kept = if little { 0 } else { budget.bytes / PART_FOR_SMALL };
        let left = budget.bytes.checked_sub(all).and_then(|left| left.checked_sub(kept));
        if left.is_some_and(|left| little || own <= left.saturating_mul(TIMES_WHAT_IS_LEFT)) {
            self.bytes += bytes;
            return true;
        }
        self.give_back(bytes);
        budget.refused.fetch_add(1, Ordering::Relaxed);
        false
    }

    /// Takes more bytes however little is left: for a few bytes that must be written.
    pub(crate) fn overdraw(&mut self, bytes: usize) {
        self.purse.budget.taken.fetch_add(bytes, Ordering::Relaxed);
        self.purse.taken.fetch_add(bytes, Ordering::Relaxed);
        self.bytes += bytes;
    }

    /// Gives back some of the bytes.
    pub fn shrink(&mut self, bytes: usize) {
        let bytes = bytes.min(self.bytes);
        self.bytes -= bytes;
        self.give_back(bytes);
    }

    fn give_back(&self, bytes: usize) {
        self.purse.taken.fetch_sub(bytes, Ordering::Relaxed);
        self.purse.budget.taken.fetch_sub(bytes, Ordering::Relaxed);
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.give_back(self.bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_reader_takes_most_of_it_and_gives_it_back() {
        let budget = Budget::new(1 << 20);
        let purse = Purse::new(&budget);
        let most = (1 << 20) / 8 * 6;
        let mut charge = purse.take(most - 100).expect("there is room");
        assert!(!charge.grow(200));
        assert!(charge.grow(50));
        assert_eq!(
            (budget.taken(), purse.taken(), budget.refused()),
            (most - 50, most - 50, 1)
        );
        drop(charge);
        assert_eq!((budget.taken(), purse.taken()), (0, 0));
        assert!(purse.take(usize::MAX).is_none());
        assert_eq!(budget.taken(), 0);
    }

    #[test]
    fn greedy_readers_leave_room_for_the_small_answers_of_everybody_else() {
        let budget = Budget::new(BUDGET_BYTES);
        let greedy = |_| {
            let mut charge = Purse::new(&budget).nothing();
            while charge.grow(1 << 20) || charge.grow(1 << 10) {}
            charge
        };
        let all: Vec<Charge> = (0..64).map(greedy).collect();
        assert!(budget.taken() <= BUDGET_BYTES);
        let small: Vec<Charge> = (0..2_048)
            .filter_map(|_| Purse::new(&budget).take(SMALL_BYTES))
            .collect();
        assert_eq!(small.len(), 2_048);
        assert!(budget.taken() <= BUDGET_BYTES);
        drop((all, small));
        assert_eq!(budget.taken(), 0);
    }
}

//! The one clock of the nodes that share a machine (protocol/poh.md#slow-blocks).
//!
//! The clock runs in real time, except while a node is overdue with its own work. Each node has an entry in a table, with
//! the *limit* that the clock must not pass without it. A node that gets no CPU time therefore stops the clock by doing
//! nothing. Whoever reads the clock at a limit adds the excess to the *stopped time*, which all nodes share.
//!
//! The table has no lock, because a node can be stalled or killed at any instruction. The shell maps it from a file, and the
//! simulator keeps it in memory. All times are microseconds of a monotonic clock that the whole machine shares.

use std::{
    num::NonZeroU64,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::SeqCst},
    },
    time::Duration,
};

/// The longest that one piece of overdue work keeps the other nodes waiting. After that, its node counts as hung.
pub const WAIT_MAX: Duration = Duration::from_secs(30);
/// The most nodes that can stop the clock: twice the largest localnet. Any others only read it.
const ENTRIES_MAX: usize = 128;
const HEADER_WORDS: usize = 2;
const ENTRY_WORDS: usize = 3;
/// The size of a table. A new one is all zeros.
pub const TABLE_WORDS: usize = HEADER_WORDS + ENTRIES_MAX * ENTRY_WORDS;

/// The owner of an entry that is not in use.
const FREE: u64 = 0;
/// The expiry of an entry whose node has ended or is paused.
const ABSENT: u64 = 0;
const NO_LIMIT: u64 = u64::MAX;

/// The memory of a table.
pub type Table = Arc<dyn AsRef<[AtomicU64]> + Send + Sync>;

/// One node's access to the clock. Dropping it frees the node's entry.
pub struct MachineClock {
    table: Table,
    /// The index of our entry. `None` if the table was full.
    index: Option<usize>,
    /// The stopped time that [`Self::take_stopped`] has returned so far.
    taken_us: u64,
}

#[derive(Clone, Copy)]
struct Entry<'a> {
    /// Identifies the node's process.
    owner: &'a AtomicU64,
    /// The limit, in the clock's own time, which is real time less the stopped time.
    limit: &'a AtomicU64,
    /// The real time from which nobody waits at that limit.
    expires: &'a AtomicU64,
}

impl MachineClock {
    /// Takes an entry that is free, or whose owner `has_ended`.
    ///
    /// # Panics
    /// If the table has fewer than [`TABLE_WORDS`] words.
    pub fn join(table: Table, owner: NonZeroU64, has_ended: impl Fn(u64) -> bool) -> Self {
        let mut clock = Self {
            table,
            index: None,
            taken_us: 0,
        };
        clock.taken_us = clock.stopped().load(SeqCst);

        for index in 0..ENTRIES_MAX {
            let entry = clock.entry(index);
            let previous = entry.owner.load(SeqCst);
            let is_available = previous == FREE || has_ended(previous);
            if is_available
                && entry
                    .owner
                    .compare_exchange(previous, owner.get(), SeqCst, SeqCst)
                    .is_ok()
            {
                entry.expires.store(ABSENT, SeqCst);
                clock.entries_used().fetch_max(index as u64 + 1, SeqCst);
                clock.index = Some(index);
                break;
            }
        }
        clock
    }

    /// How long the clock has been stopped since the last call. A node stops it only while its process `is_awake`, which
    /// is asked only about a node that is overdue.
    pub fn take_stopped(&mut self, now_us: u64, is_awake: impl FnMut(u64) -> bool) -> Duration {
        let stopped_us = self.update(now_us, is_awake);
        let taken_us = std::mem::replace(&mut self.taken_us, stopped_us);
        Duration::from_micros(stopped_us.saturating_sub(taken_us))
    }

    /// Makes the clock stop at the real time `from_us`, until the next call. With `None`, it does not stop for this node.
    pub fn stop_at(&self, now_us: u64, from_us: Option<u64>, is_awake: impl FnMut(u64) -> bool) {
        let Some(index) = self.index else { return };
        // The time that the clock has spent at our old limit must be counted before that limit goes.
        let stopped_us = self.update(now_us, is_awake);

        // A limit in the past would turn the clock back.
        let limit = from_us.map_or(NO_LIMIT, |from_us| from_us.max(now_us).saturating_sub(stopped_us));
        let expires = from_us.unwrap_or(now_us).saturating_add(WAIT_MAX.as_micros() as u64);

        // Readers load these in the opposite order, so none pairs an expired limit with the new expiry.
        let entry = self.entry(index);
        entry.limit.store(limit, SeqCst);
        entry.expires.store(expires, SeqCst);
    }

    /// Lets the clock run without this node, until the next [`Self::stop_at`].
    pub fn release(&self) {
        if let Some(index) = self.index {
            self.entry(index).expires.store(ABSENT, SeqCst);
        }
    }

    /// Adds the time by which the clock has passed any limit to the stopped time, and returns that.
    fn update(&self, now_us: u64, mut is_awake: impl FnMut(u64) -> bool) -> u64 {
        let last_expiry = self.entries().map(|entry| entry.expires.load(SeqCst)).max();
        for entry in self.entries() {
            let expires = entry.expires.load(SeqCst);
            if expires == ABSENT {
                continue;
            }

            // If every node is overdue for that long, the machine has slept or is very slow, and nobody is kept waiting.
            let until_us = if Some(expires) == last_expiry {
                now_us
            } else {
                now_us.min(expires)
            };
            let needed_us = until_us.saturating_sub(entry.limit.load(SeqCst));
            if needed_us <= self.stopped().load(SeqCst) {
                continue;
            }

            if is_awake(entry.owner.load(SeqCst)) {
                self.stopped().fetch_max(needed_us, SeqCst);
            } else {
                // This fails if the node has just resumed, and set a new limit.
                let _ = entry.expires.compare_exchange(expires, ABSENT, SeqCst, SeqCst);
            }
        }
        self.stopped().load(SeqCst)
    }

    fn words(&self) -> &[AtomicU64] {
        (*self.table).as_ref()
    }

    fn stopped(&self) -> &AtomicU64 {
        &self.words()[0]
    }

    /// No entry from this index on has ever had an owner.
    fn entries_used(&self) -> &AtomicU64 {
        &self.words()[1]
    }

    fn entries(&self) -> impl Iterator<Item = Entry<'_>> {
        let used = self.entries_used().load(SeqCst) as usize;
        let (entries, _) = self.words()[HEADER_WORDS..TABLE_WORDS].as_chunks::<ENTRY_WORDS>();
        entries.iter().take(used).map(Entry::of)
    }

    fn entry(&self, index: usize) -> Entry<'_> {
        let (entries, _) = self.words()[HEADER_WORDS..TABLE_WORDS].as_chunks::<ENTRY_WORDS>();
        Entry::of(&entries[index])
    }
}

impl<'a> Entry<'a> {
    const fn of([owner, limit, expires]: &'a [AtomicU64; ENTRY_WORDS]) -> Self {
        Self { owner, limit, expires }
    }
}

impl Drop for MachineClock {
    fn drop(&mut self) {
        self.release();
        if let Some(index) = self.index {
            self.entry(index).owner.store(FREE, SeqCst);
        }
    }
}

/// A table for nodes that run in one process.
#[must_use]
pub fn table_in_memory() -> Table {
    Arc::new(Vec::from_iter((0..TABLE_WORDS).map(|_| AtomicU64::new(0))))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn join(table: &Table, owner: u64) -> MachineClock {
        MachineClock::join(Arc::clone(table), NonZeroU64::new(owner).unwrap(), |_| false)
    }

    fn nodes<const N: usize>() -> [MachineClock; N] {
        let table = table_in_memory();
        std::array::from_fn(|index| join(&table, index as u64 + 1))
    }

    fn stop_at(node: &MachineClock, now_ms: u64, from_ms: u64) {
        node.stop_at(now_ms * 1_000, Some(from_ms * 1_000), |_| true);
    }

    /// A round of a node that is on time. Returns the milliseconds for which the clock was stopped since its last one.
    fn round(node: &mut MachineClock, now_ms: u64) -> u128 {
        let stopped = node.take_stopped(now_ms * 1_000, |_| true);
        node.stop_at(now_ms * 1_000, None, |_| true);
        stopped.as_millis()
    }

    #[test]
    fn the_clock_stops_for_every_node_from_a_limit_until_that_limit_is_lifted() {
        let [mut slow, mut eager, mut idle] = nodes();
        stop_at(&slow, 0, 100);
        assert_eq!([100, 150, 400].map(|now| round(&mut eager, now)), [0, 50, 250]);

        assert_eq!(round(&mut slow, 500), 400);
        assert_eq!([round(&mut eager, 900), round(&mut idle, 900)], [100, 400]);
    }

    #[test]
    fn nodes_that_are_overdue_together_stop_the_clock_once() {
        let [first, second, mut reader] = nodes();
        stop_at(&first, 0, 100);
        stop_at(&second, 0, 100);
        assert_eq!(round(&mut reader, 1_000), 900);
    }

    #[test]
    fn work_that_was_due_earlier_stops_the_clock_only_from_now_on() {
        let [slow, mut reader] = nodes();
        stop_at(&slow, 1_000, 200);
        stop_at(&slow, 1_100, 200);
        assert_eq!(round(&mut reader, 1_300), 300);
    }

    #[test]
    fn a_hung_node_stops_the_clock_for_thirty_seconds_even_if_it_repeats_its_limit() {
        for repeats in [false, true] {
            let [hung, mut reader] = nodes();
            stop_at(&hung, 0, 1_000);
            let mut stopped_ms = 0;
            for second in 1..=60 {
                stopped_ms += round(&mut reader, second * 1_000);
                if repeats {
                    stop_at(&hung, second * 1_000, 1_000);
                }
            }
            assert_eq!(stopped_ms, 30_000);
        }
    }

    #[test]
    fn the_clock_stays_stopped_for_as_long_as_the_whole_machine_sleeps() {
        let [first, mut second] = nodes();
        stop_at(&first, 0, 100);
        stop_at(&second, 0, 120);
        assert_eq!(round(&mut second, 3_600_120), 3_600_000);
    }

    #[test]
    fn a_paused_or_ended_node_does_not_stop_the_clock_even_afterward() {
        let [mut paused, ended, released, mut reader] = nodes();
        for node in [&paused, &ended, &released] {
            stop_at(node, 0, 100);
        }
        drop(ended);
        released.release();

        assert_eq!(reader.take_stopped(200_000, |owner| owner != 1), Duration::ZERO);
        assert_eq!(round(&mut paused, 5_000), 0);
    }

    #[test]
    fn a_node_that_finds_the_table_full_only_reads_it_unless_an_owner_has_ended() {
        let table = table_in_memory();
        let others = Vec::from_iter((1..=ENTRIES_MAX as u64).map(|owner| join(&table, owner)));
        let mut extra = join(&table, 999);
        stop_at(&extra, 0, 100);
        stop_at(&others[0], 0, 300);
        assert_eq!(round(&mut extra, 500), 200);

        let successor = MachineClock::join(table, NonZeroU64::MAX, |owner| owner == 7);
        assert_eq!([extra.index, successor.index], [None, Some(6)]);
    }
}

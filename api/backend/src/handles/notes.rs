//! Recent events and transaction steps, for the dashboard and `sundog trace`. The node writes them without ever blocking.

use crate::handles::recent_marks::RecentMarks;
use std::sync::{Arc, Mutex};
use sundog_node::{Effect, Observer};
use sundog_os::{clock::unix_ms, usage::Gauge};
use sundog_reports::telemetry::{About, Failures, Journal, Note};
use sundog_types::Pubkey;

/// The most events that are kept: about three minutes of a three-node cluster, in half a megabyte.
const NOTES_MAX: usize = 4_096;

/// A node's recent history.
pub struct Notes {
    /// Events, such as blocks and votes.
    pub journal: Journal,
    /// The steps of transactions through Gulf Stream.
    pub marks: RecentMarks,
    /// Transactions that were rejected, dropped, or failed in a block.
    pub failures: Failures,
    /// Measures the process's CPU and memory when the dashboard asks.
    pub gauge: Gauge,
}

impl Default for Notes {
    fn default() -> Self {
        let journal = Journal::new(
            About {
                began: unix_ms(),
                ..About::default()
            },
            NOTES_MAX,
        );
        Self {
            journal,
            marks: RecentMarks::default(),
            failures: Failures::default(),
            gauge: Gauge::default(),
        }
    }
}

/// Writes [`Notes`] on the node's thread. New entries wait here until the lock is free, and are dropped if too many wait.
pub struct NoteWriter {
    observer: Observer,
    notes: Vec<Note>,
    marks: RecentMarks,
    failures: Failures,
    kept: Arc<Mutex<Notes>>,
}

impl NoteWriter {
    /// A writer for the node with this identity.
    #[must_use]
    pub fn new(identity: &Pubkey, kept: Arc<Mutex<Notes>>) -> Self {
        Self {
            observer: Observer::new(identity),
            notes: Vec::new(),
            marks: RecentMarks::default(),
            failures: Failures::default(),
            kept,
        }
    }

    /// Records an effect. It becomes visible when the node publishes its next view.
    pub fn see(&mut self, unix_ms: u64, effect: &Effect) {
        self.notes
            .extend(self.observer.see(unix_ms, effect).take(NOTES_MAX - self.notes.len()));
        for record in Observer::failures(unix_ms, effect) {
            self.failures.record(record);
        }

        let Effect::Publish(view) = effect else { return };
        self.marks.extend(view.marks.iter().cloned());

        // If a request holds the lock, try again at the next view.
        let Ok(mut kept) = self.kept.try_lock() else { return };
        kept.failures.append(&mut self.failures);
        for note in self.notes.drain(..) {
            kept.journal.push(note);
        }
        kept.marks.extend(self.marks.take());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_gulfstream::{Step, TransactionTracer};
    use sundog_node::{Event, View};
    use sundog_sim::{World, WorldConfig};
    use sundog_types::{Signature, Slot, lock};

    #[test]
    fn a_reader_never_holds_up_the_node_and_nothing_grows_beyond_its_capacity() {
        let (mut tracer, kept) = (TransactionTracer::default(), Arc::<Mutex<Notes>>::default());
        (0..100).for_each(|_| tracer.mark(Signature::default(), Step::Held));
        let view = World::new(WorldConfig::default()).hosts[0]
            .observed
            .view
            .clone()
            .expect("a view");
        let publish = Effect::Publish(Arc::new(View {
            marks: tracer.take(),
            ..(*view).clone()
        }));
        let (mut note_writer, reader) = (NoteWriter::new(&Pubkey::default(), Arc::clone(&kept)), lock(&kept));
        for _ in 0..=NOTES_MAX {
            note_writer.see(0, &Effect::Event(Event::CaughtUp { slot: Slot::ZERO }));
            note_writer.see(0, &publish);
        }
        assert_eq!(note_writer.notes.len(), NOTES_MAX);
        assert!(note_writer.marks.has_evicted());
        drop(reader);
        (0..2).for_each(|_| note_writer.see(0, &publish));
        let kept = lock(&kept);
        assert_eq!(kept.journal.since(0).notes.len(), NOTES_MAX);
        assert!(kept.marks.has_evicted() && note_writer.marks.bytes() == 0);
    }
}

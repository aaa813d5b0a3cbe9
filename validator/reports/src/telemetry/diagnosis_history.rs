//! The diagnosis at each moment of the past. A live dashboard and a saved one both show this, so they agree.

use crate::{
    queries::Numbering,
    telemetry::{Batch, Diagnosis, Glance, NoteKind},
};
use serde::Serialize;
use sundog_types::compact::CompactSort;

/// Each change of a cluster's diagnosis. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Serialize)]
pub struct DiagnosisHistory {
    changes: Vec<(u64, Diagnosis)>,
    /// The time of the last note.
    until: u64,
}

impl DiagnosisHistory {
    /// Replays the notes a second at a time. A change of the faults shows at once.
    #[must_use]
    pub fn of(batch: &Batch, numbering: &Numbering) -> Self {
        let mut notes: Vec<_> = batch.notes.iter().collect();
        notes.compact_sort_by_key(|note| note.at);
        let mut glance = Glance::default();
        glance.numbering.clone_from(numbering);

        let mut changes: Vec<(u64, Diagnosis)> = Vec::new();
        for second in notes.chunk_by(|a, b| a.at / 1_000 == b.at / 1_000 && !matches!(a.what, NoteKind::Network(_))) {
            let notes = second.iter().copied().cloned().collect();
            glance.take(Batch {
                about: batch.about.clone(),
                notes,
                ..Batch::default()
            });
            let diagnosis = glance.diagnosis();
            if changes.last().is_none_or(|(_, last)| *last != diagnosis) {
                changes.push((second[second.len() - 1].at, diagnosis));
            }
        }

        let until = notes.last().map_or(0, |note| note.at);
        Self { changes, until }
    }
}

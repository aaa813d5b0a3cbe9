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

            // The history begins with the first state. A full journal has some much older notes about lasting faults.
            let diagnosis = glance.diagnosis();
            match changes.last() {
                Some((_, last)) if *last == diagnosis => {}
                Some(_) => changes.push((second[second.len() - 1].at, diagnosis)),
                None => {
                    let first_state = second.iter().find(|note| matches!(note.what, NoteKind::State(_)));
                    changes.extend(first_state.map(|note| (note.at, diagnosis)));
                }
            }
        }

        let until = notes.last().map_or(0, |note| note.at);
        Self { changes, until }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::telemetry::{About, Condition, Member, Note, State};
    use sundog_faults::status::Network;

    #[test]
    fn it_begins_with_the_first_state_and_dates_a_halt_by_its_fault() {
        let member = Member::new(&[1; 32].into(), 1).numbered(0);
        let note = |at, what| Note {
            at,
            node: member.id,
            what,
        };
        let down = |down| {
            NoteKind::Network(Box::new(Network {
                down,
                ..Network::default()
            }))
        };
        let state = || NoteKind::State(State::default());
        let batch = Batch {
            notes: vec![
                note(5, down(Vec::new())),
                note(9_100, state()),
                note(10_200, down(vec![0])),
                note(10_900, state()),
            ],
            about: About {
                members: vec![member.clone()],
                ..About::default()
            },
            ..Batch::default()
        };

        let history = DiagnosisHistory::of(&batch, &Numbering::default());
        let states = Vec::from_iter(history.changes.iter().map(|(at, diagnosis)| (*at, diagnosis.state)));
        assert_eq!(states, [(9_100, Condition::Healthy), (10_200, Condition::Halted)]);
    }
}

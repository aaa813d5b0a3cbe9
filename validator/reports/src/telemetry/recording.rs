//! A history for the dashboard to show offline: the nodes' notes, and their answers to the questions that it may ask.

use crate::{
    queries::{Answer, Facts as _, Numbering, Question, Silence, failures::FailureReport, query::rank_poh},
    telemetry::{Batch, DiagnosisHistory, Note, NoteKind, event::Code, trace::Journey},
};
use serde::Serialize;
use serde_json::json;
use std::collections::BTreeMap;
use sundog_types::{
    Signature, Slot,
    compact::{CompactCollect, CompactSort},
};

/// The most bytes of answers in a recording, before it is packed. Transactions come before shreds, newer before older.
const ANSWER_BYTES_MAX: usize = 32 << 20;

/// The blocks whose entries a recording has. Their hashes do not compress, and take about 3 kB for each.
const POH_BLOCKS_MAX: usize = 256;

/// The newest gossip messages of each kind in a recording. The nodes share this equally.
const GOSSIP_MESSAGES_MAX: usize = 2_048;

/// All that the dashboard needs to show a history without a server.
#[derive(Debug, Serialize)]
pub struct Recording {
    pub batch: Batch,
    numbering: Numbering,
    /// By question, as JSON. The page decodes only what it shows.
    answers: BTreeMap<String, String>,
    diagnoses: DiagnosisHistory,
    /// The nodes whose answers are missing.
    pub silent: Vec<Silence>,
}

impl Recording {
    /// Notes, with what `ask` answers about their blocks, the last transaction of each, recent failures, and the `named`
    /// transactions.
    pub fn new(
        batch: Batch,
        numbering: Numbering,
        named: &[Signature],
        mut ask: impl FnMut(Question) -> Vec<Answer>,
    ) -> Self {
        // Space is limited, so failed and named transactions come first, and then the blocks from newest to oldest.
        let failures = ask(Question::Failures);
        let failed = failures
            .iter()
            .flat_map(|answer| Vec::<FailureReport>::from_json(&answer.facts))
            .flatten();
        let failed = failed.filter_map(|failure| failure.signature.parse().ok());
        let first = named.iter().copied().chain(failed).collect_set();
        let first = [Question::Failures]
            .into_iter()
            .chain(first.into_iter().map(Question::Transaction));

        let blocks = batch.notes.iter().rev().filter_map(|note| match &note.what {
            NoteKind::Block { key, last, .. } => Some((Slot::new(numbering.reachable(key.0)?), last)),
            _ => None,
        });
        let transactions = blocks
            .clone()
            .filter_map(|(_, last)| last.as_ref()?.parse().ok())
            .map(Question::Transaction);

        let mut answers = BTreeMap::new();
        let mut bytes = 0;
        for question in first
            .chain(transactions)
            .chain(blocks.map(|(slot, _)| Question::Shreds(slot)))
        {
            let answered = ask(question);
            let (path, answered) = match question {
                Question::Transaction(signature) => {
                    let journey = Journey::new(&answered, &batch.about.members);
                    (format!("trace/{signature}"), journey.for_dashboard())
                }
                _ => (question.to_string(), answered),
            };

            let json = serde_json::to_string(&answered).expect("facts serialise");
            bytes += json.len();
            answers.insert(path, json);
            if bytes >= ANSWER_BYTES_MAX {
                break;
            }
        }
        Self {
            diagnoses: DiagnosisHistory::of(&batch, &numbering),
            silent: Vec::new(),
            batch,
            numbering,
            answers,
        }
    }

    /// Adds what the PoH, Gulf Stream and Gossip views show. `explore` answers a path below `/watch/explore/`.
    pub fn add_mechanisms(&mut self, mut explore: impl FnMut(&str) -> Vec<Answer>) {
        self.answers.insert(
            "explore/gulfstream".to_owned(),
            json!(explore("gulfstream")).to_string(),
        );

        let limit = GOSSIP_MESSAGES_MAX.div_ceil(self.batch.about.members.len().max(1));
        self.answers.insert(
            "explore/gossip".to_owned(),
            json!(explore(&format!("gossip?limit={limit}"))).to_string(),
        );

        for slot in self.poh_slots() {
            let mut answers = explore(&format!("poh/{slot}"));
            rank_poh(&mut answers);
            answers.truncate(1);
            self.answers
                .insert(format!("explore/poh/{slot}"), json!(answers).to_string());
        }
    }

    /// The blocks that are closest in time to an incident or to the end.
    fn poh_slots(&self) -> Vec<u64> {
        let mut moments = Vec::from_iter(self.batch.notes.iter().map(|note| note.at).max());
        for Note { at, what, .. } in &self.batch.notes {
            let is_incident = match what {
                NoteKind::Network(_) | NoteKind::Broken(_) => true,
                NoteKind::Event(event) => matches!(event.code, Some(Code::DeadSlot | Code::DuplicateDetected)),
                _ => false,
            };
            if is_incident {
                moments.push(*at);
            }
        }

        let mut distances = BTreeMap::new();
        for Note { at, what, .. } in &self.batch.notes {
            if let NoteKind::Block { key, .. } = what
                && let Some(slot) = self.numbering.reachable(key.0)
            {
                distances.insert(slot, moments.iter().map(|moment| moment.abs_diff(*at)).min());
            }
        }

        let mut slots = Vec::from_iter(distances);
        slots.compact_sort_by_key(|(_, distance)| *distance);
        slots.into_iter().take(POH_BLOCKS_MAX).map(|(slot, _)| slot).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{queries::NodeId, telemetry::BlockKey};

    /// A block for each slot, at the time of its number.
    fn blocks(slots: std::ops::RangeInclusive<u64>) -> Batch {
        let block = |slot| Note {
            at: slot,
            node: NodeId(1),
            what: NoteKind::Block {
                key: BlockKey(slot, 1),
                parent: BlockKey(0, 1),
                transactions: 0,
                last: None,
            },
        };
        Batch {
            notes: slots.map(block).collect(),
            ..Batch::default()
        }
    }

    #[test]
    fn a_long_recording_has_the_entries_around_its_incident_and_at_its_end() {
        let mut batch = blocks(1..=2_000);
        batch.notes.push(Note {
            at: 500,
            node: NodeId::ALL,
            what: NoteKind::Network(Box::default()),
        });
        let slots = Recording::new(batch, Numbering::default(), &[], |_| Vec::new()).poh_slots();
        assert_eq!(slots.len(), POH_BLOCKS_MAX);
        assert!([420, 500, 580, 1_920, 2_000].iter().all(|slot| slots.contains(slot)));
    }

    #[test]
    fn a_question_is_read_from_its_path() {
        for question in [
            Question::Shreds(Slot::new(7)),
            Question::Transaction([9; 64].into()),
            Question::Failures,
        ] {
            assert_eq!(question.to_string().parse(), Ok(question));
        }
        assert!(
            ["", "shreds/-1", "transaction/0", "other/1"]
                .iter()
                .all(|path| path.parse::<Question>().is_err())
        );
    }

    #[test]
    fn a_full_recording_has_the_answers_about_the_newest_blocks() {
        let half = |question| match question {
            Question::Failures => Vec::new(),
            _ => vec![Answer {
                node: NodeId(1),
                facts: "x".repeat(ANSWER_BYTES_MAX / 2).into(),
            }],
        };
        let recording = Recording::new(blocks(1..=5), Numbering::default(), &[], half);
        assert_eq!(
            recording.answers.keys().collect::<Vec<_>>(),
            ["failures", "shreds/4", "shreds/5"]
        );
    }
}

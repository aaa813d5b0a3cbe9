//! A history for the dashboard to show offline: the nodes' notes, and their answers to the questions that it may ask.

use crate::{
    queries::{Answer, Facts as _, Numbering, Question, failures::FailureReport, query::rank_poh},
    telemetry::{Batch, Diagnosis, Glance, NoteKind, trace::Journey},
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

/// The newest blocks whose entries a recording has. Their hashes do not compress.
const POH_BLOCKS_MAX: usize = 64;

/// The newest gossip messages of each kind in a recording. The nodes share this equally.
const GOSSIP_MESSAGES_MAX: usize = 2_048;

/// All that the dashboard needs to show a history without a server.
#[derive(Debug, Serialize)]
pub struct Recording {
    pub batch: Batch,
    numbering: Numbering,
    /// By question, as JSON. The page decodes only what it shows.
    answers: BTreeMap<String, String>,
    /// Each change of the cluster's diagnosis, with its time.
    diagnoses: Vec<(u64, Diagnosis)>,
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
            if let Question::Transaction(signature) = question {
                let journey = json!(Journey::new(&answered, &batch.about.members).for_dashboard()).to_string();
                bytes += journey.len();
                answers.insert(format!("trace/{signature}"), journey);
            }

            let json = serde_json::to_string(&answered).expect("facts serialise");
            bytes += json.len();
            answers.insert(question.to_string(), json);
            if bytes >= ANSWER_BYTES_MAX {
                break;
            }
        }
        Self {
            diagnoses: diagnoses(&batch, &numbering),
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

        let slots = self.batch.notes.iter().filter_map(|note| match note.what {
            NoteKind::Block { key, .. } => self.numbering.reachable(key.0),
            _ => None,
        });
        for slot in slots.into_iter().collect_set().into_iter().rev().take(POH_BLOCKS_MAX) {
            let mut answers = explore(&format!("poh/{slot}"));
            rank_poh(&mut answers);
            answers.truncate(1);
            self.answers
                .insert(format!("explore/poh/{slot}"), json!(answers).to_string());
        }
    }
}

/// Replays the notes a second at a time, and returns each change of the diagnosis with its time.
fn diagnoses(batch: &Batch, numbering: &Numbering) -> Vec<(u64, Diagnosis)> {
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
    changes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        queries::NodeId,
        telemetry::{BlockKey, Note},
    };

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
        let block = |slot| NoteKind::Block {
            key: BlockKey(slot, 1),
            parent: BlockKey(0, 1),
            transactions: 0,
            last: None,
        };
        let notes = (1..=5)
            .map(|slot| Note {
                at: slot,
                node: NodeId(1),
                what: block(slot),
            })
            .collect();
        let half = |question| match question {
            Question::Failures => Vec::new(),
            _ => vec![Answer {
                node: NodeId(1),
                facts: "x".repeat(ANSWER_BYTES_MAX / 2).into(),
            }],
        };
        let recording = Recording::new(
            Batch {
                notes,
                ..Batch::default()
            },
            Numbering::default(),
            &[],
            half,
        );
        assert_eq!(
            recording.answers.keys().collect::<Vec<_>>(),
            ["failures", "shreds/4", "shreds/5"]
        );
    }
}

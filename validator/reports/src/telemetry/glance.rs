//! The cluster as it is now, from its notes.

use crate::{
    queries::{NodeId, Numbering},
    telemetry::{About, Batch, Note, NoteKind, Pace, State, Vote, diagnosis::Progress, overload},
};
use std::collections::{BTreeMap, VecDeque};
use sundog_faults::status::Network;
use sundog_types::{
    ConsensusKind,
    compact::{CompactCollect, CompactSort},
    usage::Usage,
};

/// Events that are kept: more than a tall terminal shows.
const EVENTS_MAX: usize = 200;
/// Slots whose leaders are kept, the newest.
const LEADERS_MAX: usize = 1_024;

/// What was last noted of a node.
#[derive(Clone, Debug, Default)]
pub struct Row {
    pub state: Option<State>,
    pub vote: Option<Vote>,
    pub pace: Option<Pace>,
    pub usage: Option<Usage>,
}

/// The cluster as it is now.
#[derive(Clone, Debug, Default)]
pub struct Glance {
    pub about: About,
    /// For members only.
    rows: BTreeMap<NodeId, Row>,
    pub network: Network,
    pub leaders: BTreeMap<u64, NodeId>,
    /// Times and sentences, oldest first.
    pub events: VecDeque<(u64, String)>,
    /// How slots are shown. The other fields hold ledger slots.
    pub numbering: Numbering,
    /// For members that have reported their state.
    pub(crate) progress: BTreeMap<NodeId, Progress>,
    pub(crate) unhealthy_since: Option<u64>,
    /// Whether the cluster was ever healthy after all its members had reported.
    pub(crate) has_started: bool,
    /// Set by the first note that only one protocol makes.
    pub(crate) protocol: Option<ConsensusKind>,
    /// How the machine is overloaded, while it is.
    pub(crate) overload: Option<String>,
}

impl Glance {
    /// Takes the next notes.
    pub fn take(&mut self, batch: Batch) {
        if batch.about.began != self.about.began {
            *self = Self {
                numbering: std::mem::take(&mut self.numbering),
                ..Self::default()
            };
        }
        self.about = batch.about;
        let ids = self.about.members.iter().map(|member| member.id);
        self.rows = ids
            .map(|id| (id, self.rows.remove(&id).unwrap_or_default()))
            .collect_map();
        self.progress.retain(|id, _| self.rows.contains_key(id));
        batch.notes.into_iter().for_each(|note| self.note(note));
        self.events.make_contiguous().compact_sort_by_key(|(at, _)| *at);
        self.events.drain(..self.events.len().saturating_sub(EVENTS_MAX));
        while self.leaders.len() > LEADERS_MAX {
            self.leaders.pop_first();
        }
    }

    fn note(&mut self, Note { at, node, what }: Note) {
        let of = if let NoteKind::Vote(vote) = &what {
            vote.voter
        } else {
            node
        };
        match &what {
            NoteKind::Round(_) => self.protocol = Some(ConsensusKind::Alpenglow),
            NoteKind::Vote(vote) if !vote.tower.is_empty() => self.protocol = Some(ConsensusKind::Tower),
            NoteKind::Event(event) if node == NodeId::ALL => overload::follow(&mut self.overload, event),
            _ => {}
        }
        match (what, self.rows.get_mut(&of)) {
            (NoteKind::Leaders { from, leaders }, _) => self.leaders.extend((from..=u64::MAX).zip(leaders)),
            (NoteKind::Network(network), _) => {
                if self.network != *network {
                    self.progress.values_mut().for_each(|progress| progress.calm_slots = 0);
                }
                self.network = *network;
                self.progress.values_mut().for_each(|progress| progress.idle_slots = 0);
                self.track_health();
            }
            (NoteKind::Event(event), Some(_)) => {
                self.events
                    .push_back((at, format!("{} {}", self.name(node), event.text)));
            }
            (NoteKind::Event(event), None) => self.events.push_back((at, event.text)),
            (NoteKind::Broken(words), _) => self.events.push_back((at, words)),
            (NoteKind::State(state), Some(row)) => {
                let is_new_slot = self.progress.values().all(|progress| progress.clock != state.clock);
                self.progress
                    .entry(node)
                    .or_insert_with(|| Progress::starting_at(at, &state))
                    .update(at, &state);
                row.state = Some(state);
                if is_new_slot {
                    self.track_health();
                }
            }
            (NoteKind::Pace(pace), Some(row)) => row.pace = Some(pace),
            (NoteKind::Usage(usage), Some(row)) => row.usage = Some(usage),
            // An older vote may arrive late.
            (NoteKind::Vote(vote), Some(row))
                if of == node || row.vote.as_ref().is_none_or(|last| last.block < vote.block) =>
            {
                row.vote = Some(vote);
            }
            _ => {}
        }
    }

    /// What a node is called.
    #[must_use]
    pub fn name(&self, node: NodeId) -> &str {
        self.about
            .members
            .iter()
            .find(|member| member.id == node)
            .map_or("?", |member| &member.name)
    }

    /// The row of the member at this place.
    #[must_use]
    pub fn row(&self, place: usize) -> &Row {
        &self.rows[&self.about.members[place].id]
    }

    /// Whether the member at this place is neither down nor paused.
    #[must_use]
    pub fn runs(&self, place: usize) -> bool {
        !self.network.down.contains(&place) && !self.network.paused.contains(&place)
    }

    /// The row that speaks for the cluster: of the nodes that run, the one that has got furthest.
    #[must_use]
    pub fn foremost(&self) -> Option<&Row> {
        let reached = |place: &usize| {
            Some((
                self.runs(*place),
                self.row(*place).state.as_ref().map(|s| (s.confirmed, s.tip))?,
            ))
        };
        (0..self.about.members.len())
            .max_by_key(reached)
            .map(|place| self.row(place))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::telemetry::event::Event;

    #[test]
    fn only_the_newest_events_and_leaders_and_no_strangers_are_kept_until_another_run_begins() {
        let notes = |at| {
            let kinds = [
                NoteKind::Event(Event::plain("")),
                NoteKind::Leaders {
                    from: at,
                    leaders: vec![NodeId(1)],
                },
                NoteKind::Pace(Pace::default()),
            ];
            kinds.map(|what| Note {
                at,
                node: NodeId(at),
                what,
            })
        };
        let mut glance = Glance::default();
        glance.take(Batch {
            notes: (0..2_000).rev().flat_map(notes).collect(),
            ..Batch::default()
        });
        assert_eq!(
            (glance.events.len(), glance.leaders.len(), glance.rows.len()),
            (EVENTS_MAX, LEADERS_MAX, 0)
        );
        assert!(glance.events[EVENTS_MAX - 1].0 == 1_999 && glance.leaders.contains_key(&1_999));
        glance.take(Batch {
            about: About {
                began: 1,
                ..About::default()
            },
            ..Batch::default()
        });
        assert!(glance.events.is_empty());
    }
}

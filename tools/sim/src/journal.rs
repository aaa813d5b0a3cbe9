//! What the simulations share to write a run's journal: the notes that the dashboard plays back.

use crate::cuts::Cuts;
use sundog_faults::status::{Link, Network};
use sundog_reports::{
    queries::NodeId,
    telemetry::{About, Batch, Journal, Member, Note, NoteKind},
};

/// About what 200 nodes produce in 1,500 slots, which a browser can still open. When full, the oldest notes are dropped.
const NOTES_MAX: usize = 1 << 20;

/// An empty journal for a run that `began` at this Unix time, in milliseconds.
pub(super) fn start(seed: u64, began: u64, members: Vec<Member>) -> Journal {
    Journal::new(
        About {
            title: format!("simulation of seed {seed}"),
            began,
            members,
            ..About::default()
        },
        NOTES_MAX,
    )
}

/// All notes of a run, ending with the `broken` rule if there is one.
pub(super) fn end(mut journal: Journal, at: u64, broken: Option<String>) -> Batch {
    if let Some(rule) = broken {
        journal.push(Note {
            at,
            node: NodeId::ALL,
            what: NoteKind::Broken(rule),
        });
    }
    journal.into_batch()
}

impl Cuts {
    /// The cuts among this many hosts, as the dashboard shows them.
    pub(super) fn shown(&self, hosts: usize) -> Network {
        let group = |host| self.groups.get(&host).map_or(0, |group| group + 1);
        let cut = self.one_way.iter().filter(|(from, to)| from != to);
        Network {
            groups: if self.groups.is_empty() {
                Vec::new()
            } else {
                (0..hosts).map(group).collect()
            },
            links: cut
                .map(|&(from, to)| Link {
                    from,
                    to,
                    blocked: true,
                    fault: "blocked".to_owned(),
                })
                .collect(),
            ..Network::default()
        }
    }
}

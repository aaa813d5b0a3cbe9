//! Notes which rare paths of the node a run has reached. It reads only what the nodes publish.

use crate::{Host, World};
use std::collections::BTreeMap;
use sundog_node::View;
use sundog_reports::telemetry::Cause;

type Probe = fn(&Host, &View) -> bool;

/// The paths of both protocols, of Tower BFT alone, and of Alpenglow alone.
const COMMON: [(&str, Probe); 9] = [
    ("dead block", |host, _| !host.observed.dead.is_empty()),
    ("duplicate proof", |host, _| !host.observed.duplicates.is_empty()),
    ("dumped block", |host, _| !host.observed.lost.is_empty()),
    ("bulk sync", |_, view| view.catching_up.is_some()),
    ("stranded", |_, view| view.stranded.is_some()),
    ("no leader schedule", |_, view| view.leaderless.is_some()),
    ("slow slots", |_, view| {
        view.holds.iter().any(|hold| hold.cause == Cause::SlowSlots)
    }),
    ("lost tower", |_, view| {
        view.holds.iter().any(|hold| hold.cause == Cause::LostTower)
    }),
    ("node exited", |host, _| host.has_failed()),
];
const TOWER: [(&str, Probe); 4] = [
    ("dumped by ancestor hashes", |_, view| {
        view.counters.lost_by_ancestors > 0
    }),
    ("version given up", |_, view| view.counters.versions_given_up > 0),
    ("unpropagated block", |_, view| view.counters.unpropagated > 0),
    ("stale vote", |_, view| view.counters.stale_votes > 0),
];
const ALPENGLOW: [(&str, Probe); 2] = [
    ("fast finalization", |_, view| view.counters.finalized_fast > 0),
    ("slow finalization", |_, view| view.counters.finalized_slow > 0),
];

/// Every path of a run's protocol, and whether it was reached.
pub(super) struct Reached {
    is_tower: bool,
    paths: BTreeMap<&'static str, bool>,
}

impl Reached {
    pub(super) const fn new(is_tower: bool) -> Self {
        Self {
            is_tower,
            paths: BTreeMap::new(),
        }
    }

    pub(super) fn note(&mut self, path: &'static str, is_reached: bool) {
        *self.paths.entry(path).or_default() |= is_reached;
    }

    /// Call this all through a run, because a restart clears a node's counters.
    pub(super) fn look(&mut self, world: &World) {
        let own: &[(&str, Probe)] = if self.is_tower { &TOWER } else { &ALPENGLOW };
        for (path, probe) in COMMON.iter().chain(own) {
            self.note(
                path,
                world
                    .hosts
                    .iter()
                    .any(|host| host.observed.view.as_ref().is_some_and(|view| probe(host, view))),
            );
        }
    }

    /// The paths, with the branches of the tower's decisions.
    pub(super) fn finish(mut self, world: &World) -> BTreeMap<String, bool> {
        let mut all = BTreeMap::new();
        if self.is_tower {
            self.note("confirmed block abandoned", world.checkers.tower.abandoned > 0);
            self.note("permitted halt", world.checkers.permitted_halt.is_some());
            all = world.coverage.branches();
        }
        all.extend(
            self.paths
                .into_iter()
                .map(|(path, is_reached)| (path.to_owned(), is_reached)),
        );
        all
    }
}

//! Which branches of the tower and of fork choice a run has reached. It is read from outside, from their decisions.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use sundog_tower::{Abstain, Consensus, Decision, Reset, Verdict, switch::Switch};
use sundog_types::compact::CompactCollect;

/// How the heaviest block has moved.
const MOVES: [&str; 5] = ["same", "descendant", "ancestor", "other_fork", "other_version"];
const SWITCHES: [&str; 4] = ["same_fork", "proven", "failed", "rollback"];
const VERDICTS: [&str; 3] = ["cast", "saving", "nothing"];
/// What the tower counts beside its decisions.
const RARE: [&str; 5] = [
    "vote_sent_again",
    "vote_replaced",
    "tower_adopted",
    "confirmed_left",
    "tree_full",
];
/// The four questions of a decision.
const PARTS: [&str; 4] = ["heaviest", "switch", "build_on", "vote"];

/// A decision: the branch taken at each of the [`PARTS`].
type Branches = [&'static str; 4];

/// What runs have reached. It is bounded by the number of branches. It is stored by their names.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(into = "Vec<String>", try_from = "Vec<String>")]
pub struct Coverage {
    /// Two decisions of a node in a row.
    paths: BTreeSet<[Branches; 2]>,
    rare: [bool; RARE.len()],
    /// By host.
    last: BTreeMap<usize, (Decision, Branches)>,
}

impl Coverage {
    /// Looks at a host's machine after it has done something.
    pub(crate) fn see(&mut self, host: usize, machine: &Consensus) {
        let counted = machine.metrics();
        let counts = [
            counted.refreshed,
            counted.super_refreshed,
            counted.adopted,
            counted.abandoned,
            counted.evicted,
        ];
        self.rare
            .iter_mut()
            .zip(counts)
            .for_each(|(seen, count)| *seen |= count > 0);
        let last = self.last.get(&host).copied();
        let Some(new) = machine
            .decision()
            .filter(|new| last.is_none_or(|(old, _)| old != **new))
        else {
            return;
        };
        let old = last.map_or(new.best, |(old, _)| old.best);
        let (lower, higher) = (old.min(new.best), old.max(new.best));
        let is_one_line =
            lower == higher || machine.fork_choice().line(&higher).find(|key| *key <= lower) == Some(lower);
        let [same, descendant, ancestor, other_fork, other_version] = MOVES;
        let moved = match (is_one_line, old.0 == new.best.0) {
            (true, true) => same,
            (true, false) if old < new.best => descendant,
            (true, false) => ancestor,
            (false, false) => other_fork,
            (false, true) => other_version,
        };
        let ([same_fork, proven, failed, rollback], [cast, saving, nothing]) = (SWITCHES, VERDICTS);
        let switch = match new.switch {
            Switch::SameFork => same_fork,
            Switch::Proven => proven,
            Switch::Failed { .. } => failed,
            Switch::Rollback { .. } => rollback,
        };
        let vote = match new.vote {
            Verdict::Vote(_) => cast,
            Verdict::Saving => saving,
            Verdict::Nothing => nothing,
            Verdict::Abstain(why) => why.name(),
        };
        let branches = [moved, switch, new.reset.name(), vote];
        self.paths
            .insert([last.map_or(branches, |(_, before)| before), branches]);
        self.last.insert(host, (*new, branches));
    }

    /// Adds what another run has reached. Returns whether any of it is new.
    pub fn add(&mut self, other: Self) -> bool {
        let before = (self.paths.len(), self.rare);
        self.paths.extend(other.paths);
        self.rare
            .iter_mut()
            .zip(other.rare)
            .for_each(|(seen, there)| *seen |= there);
        before != (self.paths.len(), self.rare)
    }

    /// How many different pairs of decisions in a row were seen.
    #[must_use]
    pub fn paths(&self) -> usize {
        self.paths.len()
    }

    /// Every branch, and whether it was reached.
    #[must_use]
    pub fn branches(&self) -> BTreeMap<String, bool> {
        let all = PARTS
            .iter()
            .zip(names())
            .flat_map(|(part, names)| names.into_iter().map(move |name| (format!("{part}.{name}"), false)));
        let reached = self
            .paths
            .iter()
            .flat_map(|[_, last]| PARTS.iter().zip(last))
            .map(|(part, name)| (format!("{part}.{name}"), true));
        all.chain(reached)
            .chain(RARE.map(str::to_owned).into_iter().zip(self.rare))
            .collect_map()
    }
}

/// The branches of each of the [`PARTS`].
fn names() -> [Vec<&'static str>; 4] {
    [
        MOVES.into(),
        SWITCHES.into(),
        Reset::ALL.map(Reset::name).into(),
        [&VERDICTS[..], &Abstain::NAMES].concat(),
    ]
}

impl From<Coverage> for Vec<String> {
    fn from(coverage: Coverage) -> Self {
        let rare = RARE
            .into_iter()
            .zip(coverage.rare)
            .filter(|(_, is_seen)| *is_seen)
            .map(|(name, _)| name.to_owned());
        rare.chain(coverage.paths.iter().map(|path| path.as_flattened().join(" ")))
            .collect()
    }
}

impl TryFrom<Vec<String>> for Coverage {
    type Error = String;

    fn try_from(lines: Vec<String>) -> Result<Self, String> {
        let (mut this, names) = (Self::default(), names());
        for line in lines {
            if let Some(rare) = RARE.iter().position(|name| *name == line) {
                this.rare[rare] = true;
                continue;
            }
            let (mut path, mut words) = ([[""; 4]; 2], line.split(' '));
            for (branch, names) in path.as_flattened_mut().iter_mut().zip(names.iter().cycle()) {
                let known = words.next().and_then(|word| names.iter().find(|name| **name == word));
                *branch = known.ok_or_else(|| format!("unknown decision path {line:?}"))?;
            }
            this.paths.insert(path);
        }
        Ok(this)
    }
}

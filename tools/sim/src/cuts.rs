//! Which machines can reach each other: network partitions, and links cut in one direction.

use std::collections::{BTreeMap, BTreeSet};

/// The cuts of a network.
#[derive(Clone, Debug, Default)]
pub(super) struct Cuts {
    /// The group of each machine; only those of the same can reach each other. Machines without an entry form one more.
    pub(super) groups: BTreeMap<usize, usize>,
    /// Links cut in this direction. The opposite one still works.
    pub(super) one_way: BTreeSet<(usize, usize)>,
}

impl Cuts {
    /// Whether what `from` sends reaches `to`.
    pub(super) fn reaches(&self, from: usize, to: usize) -> bool {
        self.groups.get(&from) == self.groups.get(&to) && !self.one_way.contains(&(from, to))
    }

    /// Whether two machines reach each other in both directions, as a connection requires.
    pub(super) fn connects(&self, one: usize, other: usize) -> bool {
        self.reaches(one, other) && self.reaches(other, one)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitioned_groups_cannot_reach_each_other_and_a_cut_is_one_way() {
        let mut cuts = Cuts {
            groups: [(0, 1), (1, 1), (2, 2)].into(),
            ..Cuts::default()
        };
        assert!(cuts.reaches(0, 1) && cuts.reaches(3, 4), "the others are a group");
        assert!(!cuts.reaches(1, 2) && !cuts.reaches(2, 3) && !cuts.reaches(3, 0));
        cuts.one_way.insert((0, 1));
        assert!(!cuts.reaches(0, 1) && cuts.reaches(1, 0) && !cuts.connects(1, 0));
    }
}

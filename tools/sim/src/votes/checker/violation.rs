//! The rules that can be broken.

use sundog_scenario::{Broken, NO_BROKEN_LOCKOUT, NO_TWO_ROOTS, RECOVERS};
use sundog_types::{Hash, Slot};

/// A broken rule, with the facts. `node` is the one that broke it, as an index into the list of voters. Stakes are in
/// lamports.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Violation {
    /// One of Alpenglow's invariants, by name, does not hold.
    #[error("{why}")]
    Alpenglow { rule: &'static str, why: String },
    /// Two honest nodes, or one node before and after a restart, rooted blocks on different forks.
    #[error("node-{} rooted slot {} and node-{} slot {}, which is on another fork", roots[0].0, roots[0].1, roots[1].0, roots[1].1)]
    RootConflict { roots: [(usize, Slot); 2] },
    /// A root does not descend from the same node's previous root.
    #[error("node-{node} moved its root from {from} to {to}, which does not descend from it")]
    RootWentBack { node: usize, from: Slot, to: Slot },
    /// Two blocks on different forks are optimistically confirmed: these, in the order in which they were.
    #[error("node-{node} saw slot {} confirmed, but slot {} on another fork was already confirmed", slots[1], slots[0])]
    ConfirmedConflict { node: usize, slots: [Slot; 2] },
    /// A confirmed block is not on the rooted fork.
    #[error("node-{node} rooted slot {root}, which abandons the confirmed slot {confirmed}")]
    Abandoned { node: usize, confirmed: Slot, root: Slot },
    /// A node reports a block as confirmed although too little stake voted for exactly this block.
    #[error("node-{node} considers slot {slot} confirmed with only {stake} of {total} stake")]
    Unconfirmed {
        node: usize,
        slot: Slot,
        stake: u64,
        total: u64,
    },
    /// An honest node voted for, rooted or confirmed a block that no node executed.
    #[error("node-{node} refers to a block in slot {slot} that no node replayed: {hash}")]
    UnknownBlock { node: usize, slot: Slot, hash: Hash },
    /// A vote for an older slot than the previous vote, or with an older root.
    #[error("node-{node} voted for slot {slot} on root {root} after slot {before} on root {root_before}")]
    WentBack {
        node: usize,
        before: Slot,
        root_before: Slot,
        slot: Slot,
        root: Slot,
    },
    /// Two votes for different versions of the same slot's block.
    #[error("node-{node} voted for two different blocks in slot {slot}")]
    VotedTwice { node: usize, slot: Slot },
    /// A vote whose lockout still holds, through slot `until`, is missing from the tower of a later vote, or is not on
    /// that vote's fork.
    #[error(
        "node-{node} voted for slot {voted} while its vote for slot {promise} on another fork locked it out until \
         {until}"
    )]
    PromiseBroken {
        node: usize,
        promise: Slot,
        until: Slot,
        voted: Slot,
    },
    /// A tower, as slots and confirmation counts, shows a weaker lockout for a vote than an earlier tower did, or is
    /// not valid.
    #[error(
        "node-{node} voted for slot {voted} with the tower {slots:?}, which does not follow from its earlier votes"
    )]
    NoTower {
        node: usize,
        voted: Slot,
        slots: Vec<(u64, u32)>,
    },
    /// A vote on another fork than the previous vote, when too little stake was visibly locked out on other forks.
    #[error(
        "node-{node} switched from slot {from} to slot {to} with only {stake} of {total} stake locked out on other \
         forks"
    )]
    NoSwitchProof {
        node: usize,
        from: Slot,
        to: Slot,
        stake: u64,
        total: u64,
    },
    /// A vote buries an earlier one eight deep in the tower although too little stake voted for that one or above it.
    #[error(
        "node-{node} voted for slot {voted} although slot {buried}, at the threshold depth, has only {stake} of \
         {total} stake"
    )]
    Buried {
        node: usize,
        voted: Slot,
        buried: Slot,
        stake: u64,
        total: u64,
    },
    /// The same content resulted in two bank hashes: the one that was reported first, and this node's.
    #[error("node-{node} replayed slot {slot} and got {}, but others got {}", hashes[1], hashes[0])]
    HashesDiffer { node: usize, slot: Slot, hashes: [Hash; 2] },
    /// Two different parents were reported for one block.
    #[error("slot {slot} {hash} is built on slots {} and {}", parents[0], parents[1])]
    TwoParents { slot: Slot, hash: Hash, parents: [Slot; 2] },
    /// A node stopped voting because it believes that its state has diverged, although all nodes computed the same.
    #[error("node-{node} stopped voting at slot {slot}: it reports a bank hash mismatch with the cluster")]
    FalseAlarm { node: usize, slot: Slot },
    /// Some honest node had no new root in time after all faults had healed: 64 slots after the longest remaining
    /// lockout ends.
    #[error(
        "no common new root by slot {by}: healed at {healed}, roots {}, highest root at that time {root}",
        sundog_faults::notation::listed(roots)
    )]
    Stuck {
        healed: Slot,
        by: Slot,
        /// The newest root when everything had healed.
        root: Slot,
        /// The roots of the honest nodes since.
        roots: Vec<Slot>,
    },
}

impl From<&Violation> for Broken {
    fn from(violation: &Violation) -> Self {
        use Violation as V;
        let rule = match violation {
            V::RootConflict { .. } | V::RootWentBack { .. } => NO_TWO_ROOTS,
            V::ConfirmedConflict { .. } | V::Abandoned { .. } => "no confirmed block is left",
            V::Unconfirmed { .. } => "no confirmation without two thirds",
            V::WentBack { .. } | V::VotedTwice { .. } | V::PromiseBroken { .. } | V::NoTower { .. } => {
                NO_BROKEN_LOCKOUT
            }
            V::NoSwitchProof { .. } => "no switch without proof",
            V::Buried { .. } => "no deep vote without two thirds",
            V::UnknownBlock { .. } | V::HashesDiffer { .. } | V::TwoParents { .. } | V::FalseAlarm { .. } => {
                "one result for a block"
            }
            V::Stuck { .. } => RECOVERS,
            V::Alpenglow { rule, .. } => rule,
        };
        Self::new(rule, violation)
    }
}

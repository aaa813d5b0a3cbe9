//! Whether enough stake supports a vote before it is buried deep.
//!
//! A vote with eight on top of it binds for 512 slots. It goes that deep only if more than two thirds of the stake
//! voted for the same slot or above it, so that a voter alone on its fork stays free to leave it.

use crate::lockouts::Lockouts;
use sundog_types::Slot;

/// Depth at which a failed check forbids the vote, counted from the newest vote at depth 0.
pub const DEPTH: usize = 8;

/// Share of stake that must be behind the vote at [`DEPTH`], exclusive.
pub const SIZE: f64 = 2.0 / 3.0;

/// The checks that are made: depth and share. Only [`DEPTH`] forbids; the shallow ones are for information.
const CHECKS: [(usize, f64); 3] = [(4, 0.38), (5, 0.38), (DEPTH, SIZE)];

/// A stricter check for a cluster that cannot wait out long lockouts: an unsupported vote binds for at most 32 slots.
pub(crate) const SHORT_CHECK: (usize, f64) = (5, SIZE);

/// A check that did not pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Failed {
    /// How deep in the stack it was made.
    pub depth: usize,
    /// The vote at that depth.
    pub slot: Slot,
    /// Stake behind that vote, in lamports.
    pub stake: u64,
}

impl Failed {
    /// Whether the vote must not be cast.
    #[must_use]
    pub fn forbids(&self) -> bool {
        self.depth >= DEPTH
    }
}

/// The checks that would fail if `candidate` were voted for on top of `stack`. `voted` returns how much stake voted for
/// a slot or above it according to the candidate's bank; `None` if the bank has no such vote.
pub fn failures(
    stack: &Lockouts,
    candidate: Slot,
    voted: impl Fn(Slot) -> Option<u64>,
    total_stake: u64,
) -> Vec<Failed> {
    failures_of(&CHECKS, stack, candidate, voted, total_stake)
}

pub(crate) fn failures_of(
    checks: &[(usize, f64)],
    stack: &Lockouts,
    candidate: Slot,
    voted: impl Fn(Slot) -> Option<u64>,
    total_stake: u64,
) -> Vec<Failed> {
    let mut after = stack.clone();
    after.vote(candidate);
    let failed = |(depth, size)| {
        let vote = after.nth_recent(depth)?;
        let stake = voted(vote.slot);
        // A vote that gets no deeper commits to nothing new.
        let unchanged = stack.votes().contains(&vote);
        let fails = stake.is_none_or(|stake| !unchanged && stake as f64 / total_stake as f64 <= size);
        fails.then_some(Failed {
            depth,
            slot: vote.slot,
            stake: stake.unwrap_or(0),
        })
    };
    checks.iter().copied().filter_map(failed).collect()
}

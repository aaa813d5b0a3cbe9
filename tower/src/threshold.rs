//! The vote threshold: whether enough stake supports a vote before it goes deep into the tower.
//!
//! A vote with eight on top of it has a lockout of 512 slots. It goes that deep only if more than two thirds of the
//! stake voted for its block or a descendant, so that a validator that is alone on its fork can still leave it.

use crate::lockouts::Lockouts;
use sundog_types::Slot;

/// Depth at which a failed check forbids the vote, counted from the newest vote at depth 0.
pub const DEPTH: usize = 8;

/// Share of stake that must be behind the vote at [`DEPTH`], exclusive.
pub const SIZE: f64 = 2.0 / 3.0;

/// The depth and the share of stake of each check. Only [`DEPTH`] forbids a vote; the shallow ones are informational.
const CHECKS: [(usize, f64); 3] = [(4, 0.38), (5, 0.38), (DEPTH, SIZE)];

/// A stricter check for a cluster that cannot wait out long lockouts. An unsupported vote locks out at most 32 slots.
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

/// The checks that would fail if we voted for `candidate` on top of `stack`. `voted` returns the stake that voted for a
/// slot or its descendants according to the candidate's bank, or `None` if the bank has no such vote.
pub fn failures(
    stack: &Lockouts,
    candidate: Slot,
    voted: impl Fn(Slot) -> Option<u64>,
    total_stake: u64,
) -> Vec<Failed> {
    failures_of(&CHECKS, stack, candidate, voted, total_stake)
}

/// Like [`failures`], for any list of checks. Each is a depth and the share of stake that it requires.
pub(crate) fn failures_of(
    checks: &[(usize, f64)],
    stack: &Lockouts,
    candidate: Slot,
    voted: impl Fn(Slot) -> Option<u64>,
    total_stake: u64,
) -> Vec<Failed> {
    let mut after = stack.clone();
    after.vote(candidate);

    let mut failures = Vec::new();
    for &(depth, size) in checks {
        let Some(vote) = after.nth_recent(depth) else { continue };
        let stake = voted(vote.slot);

        // A lockout that does not grow commits us to nothing new.
        let is_unchanged = stack.votes().contains(&vote);
        let fails = match stake {
            Some(stake) => !is_unchanged && stake as f64 / total_stake as f64 <= size,
            None => true,
        };
        if fails {
            failures.push(Failed {
                depth,
                slot: vote.slot,
                stake: stake.unwrap_or(0),
            });
        }
    }
    failures
}

//! The released result type of `Commitment::count`.

/// The result of counting a vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Counted {
    New,
    Known,
    Unstaked,
    Stale,
}

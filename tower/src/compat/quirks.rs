//! Behavior of earlier releases that their recordings need in order to replay.

/// Liveness bugs that [`Consensus`](crate::Consensus) can reproduce. A live node has none of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Quirks {
    /// A gossip vote replaces its voter's switch evidence on arrival, instead of when its block is replayed.
    pub(crate) records_votes_before_replay: bool,
    /// A last vote that is too old to land is never replaced while its fork has an unconfirmed duplicate block.
    pub(crate) keeps_expired_vote_on_duplicate_fork: bool,
    /// A vote for another bank hash counts against this node forever, even after its voter agrees with us again.
    pub(crate) ignores_retractions: bool,
}

impl Quirks {
    /// The release that wrote version 2 recordings.
    pub(crate) const V2_RECORDING: Self = Self {
        records_votes_before_replay: true,
        keeps_expired_vote_on_duplicate_fork: true,
        ignores_retractions: true,
    };
}

//! Gulf Stream's counters, and the reasons for which transactions are dropped.

use sundog_types::metrics::Tally;

sundog_types::reasons! {
    /// Why a transaction was dropped, or not kept. Every reason is a normal outcome and counted.
    pub enum DropReason {
        /// Larger than one packet can carry (protocol/banks.md#size).
        TooLarge = "too_large",
        /// The bytes do not decode to a transaction.
        Malformed = "malformed",
        /// An unknown message version (protocol/banks.md#layout).
        Version = "version",
        /// The number of signatures is zero, more than twelve, or not what the message requires.
        SignatureCount = "signature_count",
        /// An index or a count in the message is out of range (protocol/banks.md#sanity).
        Unsanitary = "unsanitary",
        /// A legacy message without instructions.
        NoInstructions = "no_instructions",
        /// More instructions than allowed.
        TooManyInstructions = "too_many_instructions",
        /// An account is named twice.
        AccountTwice = "account_twice",
        /// More accounts than one transaction may lock.
        TooManyLocks = "too_many_locks",
        /// A signature is invalid.
        BadSignature = "bad_signature",
        /// The peer sends more than its share.
        RateLimited = "rate_limited",
        /// The same transaction was seen a moment ago.
        Duplicate = "duplicate",
        /// The queue for signature checks is full.
        LaneFull = "lane_full",
        /// Sent as a vote, but is not one.
        NotAVote = "not_a_vote",
        /// Older than the vote that is held for the same voter.
        OldVote = "old_vote",
        /// All votes held are from voters with more stake.
        VotesFull = "votes_full",
        /// This node does not lead soon, and may not relay it.
        NotLeadingSoon = "not_leading_soon",
        /// The buffer is full of better paying transactions.
        Outbid = "outbid",
        /// Held for too long.
        Stale = "stale",
        /// The budget for relaying clients' transactions is used up.
        RelayBudget = "relay_budget",
        /// No upcoming leader has a known address.
        NoLeader = "no_leader",
        /// The retry pool is full.
        RetriesFull = "retries_full",
        /// Accepted by RPC, but expired before it landed.
        Expired = "expired",
    }
}

sundog_types::metrics! {
    /// What Gulf Stream counted since the start.
    pub struct Metrics {
        /// Transactions dropped, by reason
        gulfstream_dropped by reason { dropped: Tally<DropReason> }
        /// Transactions accepted over RPC; each one has landed, is lost or is still pending
        gulfstream_submitted { submitted }
        /// Transactions accepted over RPC that landed in confirmed blocks
        gulfstream_landed { landed }
        /// Retries of transactions accepted over RPC
        gulfstream_retried { retried }
        /// Transactions accepted over RPC that did not land, by reason
        gulfstream_lost by reason { lost: Tally<DropReason> }
    }
}

impl DropReason {
    /// The reason, for the transaction's sender.
    #[must_use]
    pub const fn words(self) -> &'static str {
        match self {
            Self::TooLarge => "it is larger than 1,232 bytes, or 4,096 for version 1",
            Self::Malformed | Self::Unsanitary => "it is not a well-formed transaction",
            Self::Version => "its version is not supported",
            Self::SignatureCount => "it has the wrong number of signatures",
            Self::NoInstructions => "it has no instructions",
            Self::TooManyInstructions => "it has too many instructions",
            Self::AccountTwice => "it lists an account twice",
            Self::TooManyLocks => "it lists too many accounts",
            Self::BadSignature => "signature verification failed",
            Self::RateLimited => "its sender exceeded its rate limit",
            Self::Duplicate => "the node has already seen it",
            Self::LaneFull | Self::VotesFull | Self::RelayBudget | Self::RetriesFull => "the node is overloaded",
            Self::NotAVote => "it was sent as a vote but is not one",
            Self::OldVote => "its voter has a newer vote",
            Self::NotLeadingSoon => "the node is not an upcoming leader",
            Self::Outbid => "the queue is full of transactions that pay at least as much",
            Self::Stale => "it waited for 300 slots",
            Self::NoLeader => "no upcoming leader is reachable",
            Self::Expired => "its blockhash expired before it landed",
        }
    }
}
